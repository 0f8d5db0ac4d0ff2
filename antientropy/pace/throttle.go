package pace

import (
	"context"
	"sync"
	"time"

	"github.com/dynaring/dynaring/storage/wakeup"
)

const (
	// throttleEvery is how often a Throttle adapts its rate.
	throttleEvery = 500 * time.Millisecond
	// throttleFloor is the rate that a Throttle always grants, in bytes a second.
	throttleFloor = 128 << 10
	// Writes are slow if they take slowFactor times as long as usual, and at least slowMargin longer.
	slowFactor = 1.5
	slowMargin = 2 * time.Millisecond
	// The usual wait is a moving average over so many decisions: lightMemory while there is little work, and
	// heavyMemory while the work may be the cause. So writes that stay slow cannot hold the work up for ever.
	lightMemory, heavyMemory = 16, 512
)

// Throttle is a Limiter for work that is made of writes, such as a site's catch-up. That slows clients' writes
// long before it slows the reads that a Pacer watches. How long a write takes depends on the disks, so
// a Throttle has no threshold, but compares writes with those at times of little work.
type Throttle struct {
	next  Limiter
	waits func() (total time.Duration, writes int64)
	epoch time.Time

	mu      sync.Mutex
	budget  budget
	granted int  // bytes since the last decision
	foreign int  // the same, of other nodes' work at this node
	asked   bool // to slow down, since then
	usual   time.Duration
	slow    bool
}

// NewThrottle returns a Throttle in front of another Limiter. waits returns how long clients' writes have taken
// since its last call, and how many there were. Nothing is throttled before Run.
func NewThrottle(next Limiter, waits func() (total time.Duration, writes int64)) *Throttle {
	return &Throttle{next: next, waits: waits, epoch: time.Now(), budget: budget{rate: boundless}}
}

// Run adapts the rate until ctx ends.
func (t *Throttle) Run(ctx context.Context) error {
	for wakeup.Sleep(ctx, throttleEvery) == nil {
		t.adaptRate(t.waits())
	}
	return nil
}

// adaptRate halves the rate if writes are slow, and else raises it.
func (t *Throttle) adaptRate(total time.Duration, writes int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	b, used := &t.budget, float64(t.granted)/throttleEvery.Seconds()
	if b.refill(time.Since(t.epoch)); b.credit < 0 {
		used = b.rate
	}
	t.slow = writes > 0 && t.observeWait(total/time.Duration(writes), used+float64(t.foreign)/throttleEvery.Seconds())
	switch {
	case t.slow || t.asked:
		b.rate = max(min(b.rate, used)/2, throttleFloor)
	case writes > 0: // a rate that was not used says nothing of what the writes can bear
		b.rate = min(b.rate*1.25, max(2*used, startRate))
	default:
		b.rate = min(b.rate*2, boundless)
	}
	t.granted, t.foreign, t.asked = 0, 0, false
}

// observeWait reports whether writes that take so long are slow. work is in bytes a second.
func (t *Throttle) observeWait(wait time.Duration, work float64) (slow bool) {
	switch light := work <= 3*throttleFloor; {
	case t.usual == 0 && !light && !t.slow: // the work has to slow down before the usual wait can be learnt
		return true
	case t.usual == 0:
		t.usual = wait
	case light || wait < t.usual:
		t.usual += (wait - t.usual) / lightMemory
	default:
		t.usual += (wait - t.usual) / heavyMemory
	}
	return wait > max(time.Duration(float64(t.usual)*slowFactor), t.usual+slowMargin)
}

// Wait implements [Limiter].
func (t *Throttle) Wait(ctx context.Context, bytes int) error {
	for delay := t.spend(bytes); delay > 0; delay = t.spend(bytes) {
		if err := wakeup.Sleep(ctx, delay); err != nil {
			return err
		}
	}
	return t.next.Wait(ctx, bytes)
}

func (t *Throttle) spend(bytes int) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	delay := t.budget.spend(time.Since(t.epoch), bytes)
	if delay == 0 {
		t.granted += bytes
	}
	return delay
}

// Rate returns how many bytes a second the Throttle itself grants now.
func (t *Throttle) Rate() float64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.budget.rate
}

// Receive counts work that another node has sent, and reports whether that node should [Throttle.SlowDown].
func (t *Throttle) Receive(bytes int) (slow bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.foreign += bytes
	return t.slow
}

// SlowDown says that the work slows the writes of another node.
func (t *Throttle) SlowDown() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.asked = true
}
