package pace

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/storage/wakeup"
)

// Over any interval, the token bucket grants what the rate allows, give or take one request and
// the burst. It never stops granting.
func TestBudgetGrantsItsRate(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		const ceilingRate = 64 << 20
		b := budget{rate: startRate, maxRate: ceilingRate, knee: ceilingRate}
		most, least := 0.0, 0.0
		var now time.Duration
		granted, largest := 0, 0
		for range rapid.IntRange(1, 200).Draw(t, "steps") {
			piece := rapid.IntRange(0, 4<<20).Draw(t, "bytes")
			largest = max(largest, piece)
			for d := b.spend(now, piece); d > 0; d = b.spend(now, piece) {
				if d > decideEvery {
					t.Fatalf("asked to wait %v", d)
				}
				now += d
				most += ceilingRate * d.Seconds()
				least += floorRate * d.Seconds()
			}
			granted += piece
			if rapid.Bool().Draw(t, "decide") {
				b.adaptRate(now, rapid.Bool().Draw(t, "busy"))
			}
			if b.rate < floorRate || b.rate > ceilingRate {
				t.Fatalf("rate %v", b.rate)
			}
		}
		if g := float64(granted); g > most+ceilingRate*burst.Seconds()+float64(largest) || g < least-ceilingRate*0.001*200-float64(largest) {
			t.Fatalf("granted %d bytes in %v", granted, now)
		}
	})
}

// Slow reads halve the rate of background work, down to the minimum. Fast reads raise it again
// step by step.
func TestPacerFollowsReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p99, probe atomic.Int64
		const ceilingRate = 64 << 20
		p := New(Options{
			MaxRate: ceilingRate,
			P99:     func() time.Duration { return time.Duration(p99.Load()) },
			Probe:   func(ctx context.Context) { _ = wakeup.Sleep(ctx, time.Duration(probe.Load())) },
		})
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- p.Run(ctx) }()

		time.Sleep(time.Minute + decideEvery/2) // between two decisions
		if p.Granted() != 1 {
			t.Errorf("an idle node grants %v", p.Granted())
		}
		p99.Store(int64(11 * time.Millisecond))
		time.Sleep(decideEvery)
		if g := p.Granted(); g != 0.5 {
			t.Errorf("one slow look grants %v", g)
		}
		time.Sleep(time.Minute)
		if g := p.Granted(); g != float64(floorRate)/ceilingRate {
			t.Errorf("a busy node grants %v", g)
		}
		p99.Store(int64(time.Millisecond))
		probe.Store(int64(time.Second)) // the probe is unused while clients read
		time.Sleep(2 * decideEvery)
		if g := p.Granted(); g != float64(floorRate+2*stepRate)/ceilingRate {
			t.Errorf("two quick looks grant %v", g)
		}
		p99.Store(0)
		time.Sleep(time.Minute)
		if g := p.Granted(); g != 1 {
			t.Errorf("a node without any work grants %v", g)
		}
		work := func() { // only background work, no reads
			for range 200 {
				if err := p.Wait(ctx, 1); err != nil {
					t.Fatal(err)
				}
				time.Sleep(decideEvery / 2)
			}
		}
		probe.Store(int64(50 * time.Millisecond))
		if work(); p.Granted() != 1 {
			t.Errorf("a node that is busy with this work alone grants %v", p.Granted())
		}
		probe.Store(int64(time.Second))
		work()
		if g := p.Granted(); g != float64(floorRate)/ceilingRate {
			t.Errorf("a node whose own reads are slow grants %v", g)
		}
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

func TestPacerWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := New(Options{})
		began := time.Now()
		for range 8 {
			if err := p.Wait(t.Context(), startRate); err != nil {
				t.Fatal(err)
			}
		}
		if d := time.Since(began); d < 6900*time.Millisecond || d > 7500*time.Millisecond {
			t.Errorf("8 seconds' worth was granted within %v", d)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
		defer cancel()
		if err := p.Wait(ctx, 1); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("an overdrawn budget answers %v", err)
		}
		bounded := New(Options{Steady: true, MaxRate: 1 << 20})
		began = time.Now()
		for range 9 {
			if err := bounded.Wait(t.Context(), 1<<20); err != nil {
				t.Fatal(err)
			}
		}
		if d := time.Since(began); d < 7900*time.Millisecond || d > 8100*time.Millisecond {
			t.Errorf("9 MB at 1 MB a second within %v", d)
		}
		free := New(Options{Steady: true})
		began = time.Now()
		for range 100 {
			if err := free.Wait(t.Context(), 1<<30); err != nil {
				t.Fatal(err)
			}
		}
		if time.Since(began) != 0 || free.Granted() != 1 {
			t.Error("a pacer without limits waits")
		}
	})
}
