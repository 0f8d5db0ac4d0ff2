package changes

import (
	"bufio"
	"maps"
	"strconv"
	"strings"
	"testing"

	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/job"
	"github.com/dynaring/dynaring/resp/proto"
)

// hear returns what a subscription makes of the bytes from a server.
func hear(received string) Batch {
	s := &subscription{reader: bufio.NewReader(strings.NewReader(received)), ended: make(chan struct{})}
	changed := &set{limit: maxSetBytes}
	s.listen(changed)
	return changed.take()
}

func encode(message ...any) string { return string(proto.AppendValue(nil, message, proto.RESP2)) }

func TestMessagesNameKeys(t *testing.T) {
	t.Parallel()
	got := hear(encode("pmessage", eventPattern, "__keyevent@12__:set", "a\r\n__:b") +
		encode("pmessage", eventPattern, "__keyevent@0__:keymiss", "only read") +
		encode("pmessage", eventPattern, "__keyevent@0__:set", job.LeaseKey) +
		encode("pong", "") +
		encode("message", invalidationChannel, []string{"c", ""}))
	want := map[Key]bool{{12, "a\r\n__:b"}: true, {AnyDatabase, "c"}: true, {AnyDatabase, ""}: true}
	if !maps.Equal(got.Keys, want) || got.All != "" {
		t.Errorf("got %+v, want %v", got, want)
	}
	if got := hear(encode("message", invalidationChannel, nil)); got.All == "" {
		t.Error("the invalidation of all keys is ignored")
	}
}

func TestOverflowChangesAllKeys(t *testing.T) {
	t.Parallel()
	const fitting = 10
	s := &set{limit: fitting * (keyOverhead + 1)}
	for i := range 3 * fitting {
		s.add(Key{0, strconv.Itoa(i % fitting)})
	}
	if len(s.batch.Keys) != fitting || !s.isUrgent() {
		t.Fatalf("a full set: %+v, urgent: %v", s.batch, s.isUrgent())
	}
	s.add(Key{1, "0"})
	if got := s.take(); got.All == "" || len(got.Keys) > 0 {
		t.Errorf("beyond the limit: %+v", got)
	}
	s.add(Key{1, "0"})
	if got := s.take(); got.All != "" || len(got.Keys) != 1 {
		t.Errorf("after the overflow was taken: %+v", got)
	}
}

// A group may return to the state of the last poll after its stream was copied in another state.
func TestCopiedStreamsArePolledAnew(t *testing.T) {
	t.Parallel()
	announced, invalidated, polled := Key{0, "announced"}, Key{1, "invalidated"}, Key{0, "polled"}
	g := &groups{hashes: map[Key]uint64{announced: 1, invalidated: 2, polled: 3}, changed: []Key{polled}}
	batch := Batch{Keys: map[Key]bool{announced: true, {AnyDatabase, invalidated.Name}: true}}
	g.mergeInto(&batch)
	if want := (map[Key]uint64{announced: 0, invalidated: 0, polled: 3}); !maps.Equal(g.hashes, want) || !batch.Keys[polled] {
		t.Errorf("hashes %v, batch %v", g.hashes, batch.Keys)
	}
}

func FuzzSubscription(f *testing.F) {
	f.Add(encode("pmessage", eventPattern, "__keyevent@0__:del", "k"))
	f.Add(encode("pmessage", eventPattern, "__keyevent@-2__:del", "k"))
	f.Add("*3\r\n*0\r\n*1\r\n*99999999999\r\n$-1\r\n")
	f.Add("\n")
	f.Fuzz(func(t *testing.T, received string) {
		for key := range hear(received).Keys {
			if key.DB < AnyDatabase || !strings.Contains(received, key.Name) {
				t.Errorf("%+v was not in a message", key)
			}
		}
	})
}
