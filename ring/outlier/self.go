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
	// contendedTimer is how late the timers of a node that is not starved are, if its machine is overloaded.
	contendedTimer = 10 * time.Millisecond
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
	contended   bool
	saturated   bool
	length      time.Duration // of the round, without its delay
	delay       time.Duration // of the whole round, and not only of its timer
}

// selfObserver watches this node's disk and CPU.
type selfObserver struct {
	Options
	ended time.Time     // the last round
	late  time.Duration // that end
}

// longestRound bounds [roundLength].
const longestRound = round * 5 / 4

// roundLength returns the length of the next round. A throttled process begins each round just as it gets its turn. So the
// lengths have to cover a whole period of the kernel's throttling, 100 ms, or most rounds would end shortly before a turn.
func roundLength() time.Duration { return round*3/4 + rand.N(round/2) }

// observe waits until a round is over.
func (o *selfObserver) observe(ctx context.Context) (own selfCheck, err error) {
	began, used := time.Now(), time.Duration(0)
	if o.CPUTime != nil {
		used = o.CPUTime()
	}
	own.length = roundLength()
	if err := wakeup.Sleep(ctx, own.length); err != nil {
		return own, err
	}
	own.delay, o.ended = time.Since(o.ended)-own.length, time.Now()
	took, earlier := o.ended.Sub(began), o.late
	if o.late = took - own.length; o.CPUTime != nil {
		o.judgeCPU(&own, float64(o.CPUTime()-used)/float64(took))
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

// judgeCPU judges a round in which the node has used so many cores.
func (o *selfObserver) judgeCPU(own *selfCheck, cores float64) {
	own.saturated = cores >= saturatedShare*minCores && cores >= saturatedShare*o.Cores() // an idle node reads no quota
	own.starved = o.late >= lateTimer && cores < starvedCores && !own.saturated
	own.contended = o.late >= contendedTimer && cores >= starvedCores
}
