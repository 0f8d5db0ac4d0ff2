package changes

import (
	"bufio"
	"maps"
	"strconv"
	"strings"
	"testing"

	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/endpoint"
	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/job"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/resp/decode"
)

// hear returns what a subscription makes of the bytes from a server.
func hear(received string) Batch {
	s := &subscription{reader: decode.Reader{In: bufio.NewReader(strings.NewReader(received))}, ended: make(chan struct{})}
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

func TestSilentCommandsAreCounted(t *testing.T) {
	t.Parallel()
	before := countCalls(endpoint.ParseInfo("cmdstat_info:calls=9,usec=1\ncmdstat_xgroup|create:calls=2,usec=1\n" +
		"cmdstat_xgroup:calls=1,usec=1\ncmdstat_xack:calls=5,usec=1\ncmdstat_cluster|slots:calls=7,usec=1\n"))
	if want := (calls{group: 5, stream: 3, info: 9}); before != want {
		t.Errorf("got %+v, want %+v", before, want)
	}
	for now, changed := range map[calls]bool{{info: 10, group: 6}: false, {info: 10, database: 1}: true, {info: 1}: true} {
		if reason := now.wholesaleChange(before); (reason != "") != changed {
			t.Errorf("%+v: %q", now, reason)
		}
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
