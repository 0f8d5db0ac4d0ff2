package pace

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// Work yields to the writes that it slows, here or at its receiver, and not to those that are slow anyway.
func TestThrottle(t *testing.T) {
	const (
		piece, fullRate = 64 << 10, 32.0 // bytes; MiB a second
		length          = 30 * time.Second
	)
	for _, c := range []struct {
		name          string
		usual, perMiB time.Duration // of a write; what each MiB a second adds
		asked         bool
		least, most   float64 // MiB a second
	}{
		{name: "no writes", least: 30, most: 33},
		{name: "slow disks", usual: 40 * time.Millisecond, least: 28, most: 33},
		{name: "writes suffer", usual: 4 * time.Millisecond, perMiB: 2 * time.Millisecond, least: 0.5, most: 1.5},
		{name: "the receiver's writes suffer", asked: true, least: 0.125, most: 1.5},
	} {
		synctest.Test(t, func(t *testing.T) {
			var recent atomic.Int64
			throttle := NewThrottle(Unlimited{}, func() (time.Duration, int64) {
				rate := float64(recent.Swap(0)) / (1 << 20) / throttleEvery.Seconds()
				return c.usual + time.Duration(rate*float64(c.perMiB)), min(1, int64(c.usual))
			})
			ctx, cancel := context.WithTimeout(t.Context(), 2*length)
			defer cancel()
			go throttle.Run(ctx)
			time.Sleep(length)
			moved := 0
			for ; throttle.Wait(ctx, piece) == nil; moved += piece {
				if recent.Add(piece); c.asked {
					throttle.SlowDown()
				}
				time.Sleep(time.Second * piece / (fullRate << 20))
			}
			if rate := float64(moved) / (1 << 20) / length.Seconds(); rate < c.least || rate > c.most {
				t.Errorf("%s: %.2f MiB a second, want %v to %v", c.name, rate, c.least, c.most)
			}
		})
	}
}
