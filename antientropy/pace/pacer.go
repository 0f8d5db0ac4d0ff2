package pace

import (
	"context"
	"sync"
	"time"

	"github.com/dynaring/dynaring/storage/wakeup"
)

// Limiter is what background work asks before each piece of work, so that it yields to client
// requests. *Pacer implements it.
type Limiter interface {
	// Wait returns when work that moves the given number of bytes may proceed, or with ctx's
	// error if ctx ends first. Client requests cannot starve it: some progress is always
	// granted.
	Wait(ctx context.Context, bytes int) error
}

// DefaultThreshold is the 99th percentile of local storage reads above which background work
// slows down.
const DefaultThreshold = 10 * time.Millisecond

// DefaultMaxRate is the default upper limit of background work, in bytes a second.
const DefaultMaxRate = 256 << 20

// The granted rate, in bytes a second, follows AIMD with a slow start. It doubles until reads
// are slow. From then on it grows in steps, and is halved whenever reads are slow.
const (
	MinRate     = floorRate
	floorRate   = 256 << 10
	startRate   = 8 << 20
	stepRate    = 1 << 20
	stepShare   = 32      // steps are at least this part of the rate
	boundless   = 1 << 40 // more than any node moves
	decideEvery = 200 * time.Millisecond
	// burst bounds unused budget: at most what the rate grants in this time is kept.
	burst = 100 * time.Millisecond
)

const probeSlack = 10

// Options configure a Pacer.
type Options struct {
	// Threshold is compared with P99; 0: DefaultThreshold.
	Threshold time.Duration
	// Steady always grants MaxRate, however long reads take.
	Steady bool
	// MaxRate is the highest rate that is granted, in bytes a second; 0: unlimited.
	MaxRate int64
	// P99 returns the 99th percentile of recent local storage reads, 0 if there were none.
	// Replica.ReadP99 fits.
	P99 func() time.Duration
	// Probe reads from the storage. If there is background work but no client reads, its
	// duration is used instead of P99, so that the pacer notices a machine that is busy with
	// something else. It may take probeSlack times Threshold: no client waits for it, and
	// background work alone slows it down. nil: none.
	Probe func(ctx context.Context)
}

// Pacer is the admission controller for background work (Dynamo, SOSP 2007, section 6.5). It
// watches the latency of local storage reads, and adapts the rate of a token bucket. Client
// requests never wait for it.
type Pacer struct {
	opts  Options
	epoch time.Time

	mu     sync.Mutex
	budget budget
	used   bool // Wait was called since the last probe
}

// New returns a pacer that grants at a fixed rate until Run adapts it.
func New(o Options) *Pacer {
	if o.Threshold == 0 {
		o.Threshold = DefaultThreshold
	}
	most := float64(o.MaxRate)
	if o.MaxRate == 0 {
		most = boundless
	}
	b := budget{rate: min(startRate, most), maxRate: most, knee: most}
	if o.Steady {
		b.rate = most
	}
	return &Pacer{opts: o, epoch: time.Now(), budget: b}
}

// Run adapts the rate until ctx ends.
func (p *Pacer) Run(ctx context.Context) error {
	tick := time.NewTicker(decideEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
		if !p.opts.Steady {
			p.adaptRate(p.readLatency(ctx) > p.opts.Threshold)
		}
	}
}

// readLatency returns how long local reads take now.
func (p *Pacer) readLatency(ctx context.Context) time.Duration {
	if p.opts.P99 != nil {
		if d := p.opts.P99(); d > 0 {
			return d
		}
	}
	if p.opts.Probe == nil || !p.wasUsed() {
		return 0
	}
	began := time.Now()
	p.opts.Probe(ctx)
	return time.Since(began) / probeSlack
}

// wasUsed reports whether there was background work since its last call.
func (p *Pacer) wasUsed() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	asked := p.used
	p.used = false
	return asked
}

func (p *Pacer) adaptRate(busy bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.budget.adaptRate(time.Since(p.epoch), busy)
}

// Wait admits work that moves the given number of bytes, at once unless the budget is
// overdrawn. The work itself may overdraw the budget: then the next call waits.
func (p *Pacer) Wait(ctx context.Context, bytes int) error {
	for !p.opts.Steady || p.opts.MaxRate > 0 {
		delay := p.spend(bytes)
		if delay == 0 {
			break
		}
		if err := wakeup.Sleep(ctx, delay); err != nil {
			return err
		}
	}
	return ctx.Err()
}

func (p *Pacer) spend(bytes int) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.used = true
	return p.budget.spend(time.Since(p.epoch), bytes)
}

// Granted returns the share of the highest rate that background work is granted now, above 0
// and up to 1.
func (p *Pacer) Granted() float64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.budget.rate / p.budget.maxRate
}

// Rate returns how many bytes a second background work is granted now.
func (p *Pacer) Rate() float64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.budget.rate
}

// budget is the pure token bucket and its rate control. Times count from an arbitrary epoch.
type budget struct {
	rate    float64       // bytes a second
	maxRate float64       // the highest rate
	knee    float64       // half of the rate at which reads were slow the last time
	credit  float64       // bytes; below 0: overdrawn
	at      time.Duration // when credit was last updated
}

func (b *budget) refill(now time.Duration) {
	b.credit = min(b.credit+b.rate*(now-b.at).Seconds(), b.rate*burst.Seconds())
	b.at = now
}

// adaptRate halves the rate if reads are slow. Otherwise it doubles the rate up to knee, and
// from there raises it by a step.
func (b *budget) adaptRate(now time.Duration, busy bool) {
	b.refill(now)
	switch {
	case busy:
		b.rate = max(b.rate/2, floorRate)
		b.knee = b.rate
	case b.rate < b.knee:
		b.rate = min(2*b.rate, b.knee)
	default:
		b.rate = min(b.rate+max(stepRate, b.rate/stepShare), b.maxRate)
	}
}

// spend takes bytes off the budget, or returns how long to wait before asking again. The wait
// is short enough to notice a change of the rate.
func (b *budget) spend(now time.Duration, bytes int) time.Duration {
	b.refill(now)
	if b.credit < 0 {
		return min(time.Duration(-b.credit/b.rate*float64(time.Second))+time.Millisecond, decideEvery)
	}
	b.credit -= float64(bytes)
	return 0
}

// Unlimited is a Limiter that never waits.
type Unlimited struct{}

func (Unlimited) Wait(ctx context.Context, _ int) error { return ctx.Err() }
