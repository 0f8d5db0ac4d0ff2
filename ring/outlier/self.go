package outlier

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/dynaring/dynaring/storage/wakeup"
)

const (
	// slowIO is far above what a working disk takes. A leader that took so long would cost its peers most of their rate.
	slowIO = 100 * time.Millisecond

	// hungIO is the wait from which a disk counts as unable to store, even if all disks are slow.
	hungIO = time.Second

	// A node is starved if its timers are late although it uses few cores. One that uses most of them is overloaded.
	lateTimer      = 25 * time.Millisecond
	starvedCores   = 0.15
	saturatedShare = 0.6
	// minPause is the delay of a round that is reported as a pause of the process.
	minPause = time.Second
	// minCores is the least quota that a node can work with.
	minCores = 0.1
)

// selfCheck is how a node has fared in a round.
type selfCheck struct {
	diskTrouble string // "": none
	cannotStore bool
	starved     bool
	saturated   bool
	delay       time.Duration // of the whole round, and not only of its timer
}

// selfObserver watches this node's disk and CPU.
type selfObserver struct {
	Options
	ended time.Time     // the last round
	late  time.Duration // that end
}

// observe waits until a round is over. Rounds differ in length, or they could keep step with the periods in which a
// kernel throttles the process.
func (o *selfObserver) observe(ctx context.Context) (own selfCheck, err error) {
	began, used := time.Now(), time.Duration(0)
	if o.CPUTime != nil {
		used = o.CPUTime()
	}
	length := round + rand.N(round/4) - round/8
	if err := wakeup.Sleep(ctx, length); err != nil {
		return own, err
	}
	own.delay, o.ended = time.Since(o.ended)-length, time.Now()
	took, earlier := o.ended.Sub(began), o.late
	if o.late = took - length; o.CPUTime != nil {
		cores := float64(o.CPUTime()-used) / float64(took)
		own.saturated = cores >= saturatedShare*max(o.Cores, minCores)
		own.starved = o.late >= lateTimer && cores < starvedCores && !own.saturated
	}
	paused := max(o.late, earlier)
	if paused < lateTimer {
		paused = 0
	}
	slowest, cause := o.SlowestIO()
	own.cannotStore = o.WriteError() != nil || slowest >= hungIO+2*paused
	if slowest >= slowIO+2*paused { // a pause of the process prolongs its I/O too
		own.diskTrouble = cause
	}
	return own, nil
}
