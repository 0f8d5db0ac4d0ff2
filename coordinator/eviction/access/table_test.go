package access

import (
	"errors"
	"slices"
	"strconv"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/coordinator/eviction/maxdata"
	"github.com/dynaring/dynaring/replica/wire"
)

// start is a whole minute, in Unix ms.
var start = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC).UnixMilli()

const minute = 60_000

func touchOf(key string, kind Kind) Touch { return NewTouch(0, []byte(key), kind) }

func TestUsageOfOneKey(t *testing.T) {
	t.Parallel()
	read, write, del := touchOf("k", Read), touchOf("k", Write), touchOf("k", Delete)
	for _, c := range []struct {
		name    string
		touches []Touch // one each second
		later   int64   // ms from the write to the question
		want    Usage
	}{
		{"untracked", nil, 1000, Usage{start, 5}},
		{"untracked for long", nil, 3 * minute, Usage{start, 2}},
		{"written", []Touch{write}, 1000, Usage{start, 5}},
		{"missed and written", []Touch{read, write}, 2000, Usage{start + 1000, 5}},
		{"read", []Touch{write, read}, 2000, Usage{start + 1000, 6}},
		{"read after a restart", []Touch{read}, 2000, Usage{start, 6}},
		{"decayed", []Touch{write, read}, 60 * minute, Usage{start + 1000, 0}},
		{"deleted", []Touch{write, read, del, write}, 4000, Usage{start + 3000, 5}},
		{"restored with FREQ", []Touch{write.Setting(SetFrequency, 100)}, 1000, Usage{start, 100}},
		{"restored with IDLETIME", []Touch{write.Setting(SetIdleTime, 60)}, 1000, Usage{start - minute, 4}},
		{"idle for too long", []Touch{write.Setting(SetIdleTime, 1<<62)}, 1000, Usage{start - maxIdleMillis, 0}},
		{"read after IDLETIME", []Touch{write.Setting(SetIdleTime, 60), read}, 2000, Usage{start + 1000, 5}},
		{"clock set back", []Touch{write, read}, -minute, Usage{start + 1000, 6}},
	} {
		table, s := NewTable(0), maxdata.Defaults()
		for i, touch := range c.touches {
			table.Add(touch, start+int64(i)*1000, s)
		}
		if got := table.Usage(read.id, start, start+c.later, s); got != c.want {
			t.Errorf("%s: got %+v, want %+v", c.name, got, c.want)
		}
	}
}

// Redis's manual gives 10 after 100 hits, 18 after 1,000, and 142 after 100,000.
func TestFrequencyIsLogarithmic(t *testing.T) {
	t.Parallel()
	table, s := NewTable(0), maxdata.Defaults()
	for range 100_000 {
		table.Add(touchOf("k", Read), start, s)
	}
	if got := table.Usage(touchOf("k", Read).id, start, start, s).Frequency; got < 100 || got > 200 {
		t.Errorf("the counter is %d, want about 142", got)
	}
}

func TestHotKeySurvivesFloodOfColdOnes(t *testing.T) {
	t.Parallel()
	for _, p := range []maxdata.Policy{maxdata.AllKeysLRU, maxdata.AllKeysLFU} {
		table, s, hot := NewTable(1024), maxdata.Defaults(), touchOf("hot", Read)
		s.Policy = p
		table.Add(hot.Setting(SetFrequency, 50), start, s)
		now := start
		for i := range 5000 {
			if now += tickMillis; p.IsLRU() && i%4 == 0 {
				table.Add(hot, now, s)
			}
			table.Add(touchOf(strconv.Itoa(i), Write), now, s)
		}
		if got := table.Usage(hot.id, 0, now, s); got.Frequency < 50 {
			t.Errorf("%v: the hot key was forgotten: %+v", p, got)
		}
	}
}

func TestTouchesSurviveEncoding(t *testing.T) {
	t.Parallel()
	anyTouch := rapid.Custom(func(t *rapid.T) Touch {
		kind := Kind(rapid.Uint8Max(uint8(numKinds-1)).Draw(t, "kind"))
		return Touch{id: rapid.Uint64().Draw(t, "id"), kind: kind, arg: rapid.Uint32().Draw(t, "arg")}
	})
	rapid.Check(t, func(t *rapid.T) {
		sent := rapid.SliceOfN(anyTouch, 1, 8).Draw(t, "touches")
		var body []byte
		for i := range sent {
			body = sent[i].appendTo(body)
		}
		var got []Touch
		if err := decodeTouches(body, func(touch Touch) { got = append(got, touch) }); err != nil || !slices.Equal(got, sent) {
			t.Fatalf("decoded %v, %v", got, err)
		}
		if err := decodeTouches(body[:len(body)-1], func(Touch) {}); !errors.Is(err, wire.ErrMalformed) {
			t.Fatalf("a truncated request gives %v", err)
		}
	})
}
