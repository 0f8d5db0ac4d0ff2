package outlier

import (
	"context"
	"math/rand/v2"
	"runtime"
	"time"

	"github.com/dynaring/dynaring/storage/wakeup"
)

const (
	// slowIO is far above what a working disk takes. A leader that took so long would cost its peers most of their rate.
	slowIO = 100 * time.Millisecond

	// A node is starved if its timers are late although it uses few cores. One that uses most of them is overloaded.
	lateTimer      = 25 * time.Millisecond
	starvedCores   = 0.15
	saturatedShare = 0.6
)

// selfCheck is how a node has fared in a round.
type selfCheck struct {
	diskTrouble string // "": none
	starved     bool
	saturated   bool
}

// selfObserver watches this node's disk and CPU.
type selfObserver struct {
	Options
	writes uint64        // at the last call of isIdle
	late   time.Duration // the end of the last round
}

// isIdle reports whether the node has stored nothing since the last call.
func (o *selfObserver) isIdle() bool {
	earlier := o.writes
	o.writes = o.Writes()
	return o.writes == earlier
}

// observe waits until a round is over. Rounds differ in length, or they could keep step with the periods in which a
// kernel throttles the process.
func (o *selfObserver) observe(ctx context.Context, round time.Duration) (own selfCheck, err error) {
	began, used := time.Now(), time.Duration(0)
	if o.CPUTime != nil {
		used = o.CPUTime()
	}
	round += rand.N(round/2) - round/4
	if err := wakeup.Sleep(ctx, round); err != nil {
		return own, err
	}
	took, earlier := time.Since(began), o.late
	if o.late = took - round; o.CPUTime != nil {
		cores := float64(o.CPUTime()-used) / float64(took)
		own.saturated = cores >= saturatedShare*float64(runtime.GOMAXPROCS(0))
		own.starved = o.late >= lateTimer && cores < starvedCores
	}
	paused := max(o.late, earlier)
	if paused < lateTimer {
		paused = 0
	}
	if slowest, cause := o.SlowestIO(); slowest >= slowIO+2*paused { // a pause of the process prolongs its I/O too
		own.diskTrouble = cause
	}
	return own, nil
}
