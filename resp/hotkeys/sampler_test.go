package hotkeys

import (
	"bytes"
	"fmt"
	"math"
	"strconv"
	"testing"

	"github.com/dynaring/dynaring/replica/wire"
)

// rig is a sampler with a clock. It draws every n-th use of a key instead of a random one, so that
// results do not depend on luck.
type rig struct {
	Sampler
	now     int64
	samples int
}

// use offers the n-th use of a key.
func (r *rig) use(n int, use Use) {
	if interval := r.Interval(r.now); n%int(interval) == 0 {
		r.samples++
		r.Add(r.now, interval, use)
	}
}

func wantRate(t *testing.T, what string, got, want float64) {
	t.Helper()
	if math.Abs(got-want) > want/10 {
		t.Errorf("%s: %.1f a second, want %.1f", what, got, want)
	}
}

func TestHotKeysStandOutFromColdOnes(t *testing.T) {
	t.Parallel()
	const seconds, coldPerMilli = 40, 50
	r, cold := new(rig), 0
	for ms := range seconds * 1000 {
		r.now++
		for i := range 5 {
			r.use(5*ms+i, Use{Key: []byte("hot")})
		}
		r.use(ms, Use{Key: []byte("hot"), Write: true})
		r.use(ms, Use{DB: 3, Key: []byte("hot"), Write: true})
		for range coldPerMilli {
			cold++
			r.use(cold, Use{Key: strconv.AppendInt(nil, int64(cold), 10)})
		}
	}
	keys := r.Hottest(r.now, 10)
	if len(keys) != 2 || string(keys[0].Prefix) != "hot" || keys[0].DB != 0 || keys[1].DB != 3 {
		t.Fatalf("%+v", keys)
	}
	wantRate(t, "reads", keys[0].Reads, 5000)
	wantRate(t, "writes", keys[0].Writes, 1000)
	wantRate(t, "the other database", keys[1].Rate(), 1000)
	if most := seconds * maxSamples * 1000 / windowMillis; r.samples > most {
		t.Errorf("%d samples, want at most %d", r.samples, most)
	}

	r.now += decaySeconds * 1000
	wantRate(t, "later", r.Hottest(r.now, 1)[0].Rate(), 6000/math.E)
	if got := r.Interval(r.now); got != 1 {
		t.Errorf("an idle node samples one use in %d", got)
	}
}

func TestOneHugeCommandDoesNotStopSampling(t *testing.T) {
	t.Parallel()
	var s Sampler
	for i := range 10_000 {
		s.Add(1, 1, Use{Key: fmt.Append(nil, i)})
	}
	if got := s.Interval(1); got != 2 {
		t.Errorf("interval %d", got)
	}
}

func TestLongKeysAreCutButToldApart(t *testing.T) {
	t.Parallel()
	var s Sampler
	prefix := bytes.Repeat([]byte("k"), 1<<16)
	for range minSamples {
		s.Add(1, 1, Use{Key: append(prefix, 'a')})
		s.Add(1, 1, Use{Key: append(prefix, 'b')})
	}
	keys := s.Hottest(1, 10)
	if len(keys) != 2 || len(keys[0].Prefix) != wire.MaxLabelBytes || keys[0].Length != len(prefix)+1 || keys[0].IsWhole() {
		t.Errorf("%d keys", len(keys))
	}
}

func TestDraw(t *testing.T) {
	t.Parallel()
	for _, interval := range []Interval{1, 8} {
		drawn := 0
		for range 400_000 {
			if interval.Draw() {
				drawn++
			}
		}
		wantRate(t, fmt.Sprint("one in ", interval), float64(drawn), 400_000/float64(interval))
	}
}

// BenchmarkUse measures a use of a key at a million uses a second, its share of the samples included.
func BenchmarkUse(b *testing.B) {
	var s Sampler
	key, uses := []byte("key:000000000000"), int64(0)
	b.ReportAllocs()
	for b.Loop() {
		uses++
		if interval := s.Interval(uses / 1000); interval.Draw() {
			s.Add(uses/1000, interval, Use{Key: strconv.AppendInt(key[:4], uses, 10)})
		}
	}
}
