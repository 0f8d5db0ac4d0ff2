package pin

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// The table knows every pin and every recent touch, and forgets a touch after a while, whatever
// happens to other keys.
func TestTableAgainstExactModel(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		var table Table
		keys := []Key{KeyOf(0, []byte("a")), KeyOf(1, []byte("a")), KeyOf(0, []byte("b"))}
		for i := range keys {
			keys[i] -= keys[i] % shards // in one shard
		}
		pins, touched, now := map[Key][]time.Duration{}, map[Key]time.Duration{}, time.Duration(0)
		for range 100 {
			now += time.Duration(rapid.IntRange(0, 6).Draw(t, "seconds")) * time.Second
			k := rapid.SampledFrom(keys).Draw(t, "key")
			switch step := rapid.IntRange(0, 3).Draw(t, "step"); {
			case step == 0:
				table.Pin([]Key{k}, now)
				pins[k] = append(pins[k], now)
			case step == 1 && len(pins[k]) > 0:
				i := rapid.IntRange(0, len(pins[k])-1).Draw(t, "pin")
				table.Unpin([]Key{k}, pins[k][i], now)
				pins[k], touched[k] = slices.Delete(pins[k], i, i+1), now
			case step == 2:
				table.Touch(k, now)
				touched[k] = now
			}
			for _, k := range keys {
				pinned, recent := table.Inspect(k, now)
				if ago := now - touched[k]; pinned != (len(pins[k]) > 0) || ago < QuietPeriod && !recent {
					t.Fatalf("%d pins, touched %v ago: pinned %v, recent %v", len(pins[k]), ago, pinned, recent)
				}
				age, isOld := now-slices.Min(append(pins[k], now)), table.HasOldPin(k, now)
				if age > QuietPeriod && !isOld || age < QuietPeriod/2 && now > 2*QuietPeriod && isOld {
					t.Fatalf("the oldest pin began %v ago, and is old: %v", age, isOld)
				}
			}
		}
		for _, k := range keys {
			if _, recent := table.Inspect(k, now+QuietPeriod); recent {
				t.Fatal("a key is recent in a table that has been quiet")
			}
		}
	})
}

// Beside a million keys that are touched in every period, each other key soon counts as quiet.
func TestBusyKeysDoNotHideOthers(t *testing.T) {
	t.Parallel()
	const busy, others, periods = 1_000_000 / shards, 1000, 12
	inFirstShard := func(name string, i int) Key { return KeyOf(0, fmt.Append(nil, name, i)) / shards * shards }
	var table Table
	waiting := map[Key]bool{}
	for i := range others {
		waiting[inFirstShard("dead", i)] = true
		table.Touch(inFirstShard("dead", i), 0)
	}
	for period := range time.Duration(periods) {
		now := (period + 1) * QuietPeriod
		for i := range busy {
			table.Touch(inFirstShard("busy", i), now)
		}
		for k := range waiting {
			if _, recent := table.Inspect(k, now); !recent {
				delete(waiting, k)
			}
		}
		if period == 0 && len(waiting) > others/5 {
			t.Errorf("%d of %d keys count as touched a period later", len(waiting), others)
		}
	}
	if len(waiting) > 0 {
		t.Errorf("%d keys have never counted as quiet", len(waiting))
	}
}
