package pace

import (
	"context"
	"sync"
	"time"
)

// Limiter is what background work asks before each piece that it does, so that
// it yields to requests. *Pacer is one.
type Limiter interface {
	// Wait returns when the node has room for work that moves so many bytes, or with ctx's
	// error when that ends first. Requests cannot make it wait for ever: some progress is
	// always granted.
	Wait(ctx context.Context, bytes int) error
}

// DefaultThreshold is the 99th percentile of local storage reads above which background work
// slows down.
const DefaultThreshold = 10 * time.Millisecond

// DefaultMaxRate is the most that background work may move, in bytes a second.
const DefaultMaxRate = 256 << 20

// What background work may move, in bytes a second. At the start the rate doubles until reads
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
	// Steady grants Most all the time, however long reads take.
	Steady bool
	// MaxRate is the most that is granted, in bytes a second; 0: no bound.
	MaxRate int64
	// P99 is the 99th percentile of local storage reads of late; 0: there were
	// none. replica.ReadP99 is one.
	P99 func() time.Duration
	// Probe reads from the storage. If there is background work but no client reads, its
	// duration is used instead of P99, so that the pacer notices a machine that is busy with
	// something else. It may take probeSlack times Threshold: no client waits for it, and
	// background work alone slows it down. nil: none.
	Probe func(ctx context.Context) error
}

// Pacer is the background controller (Dynamo, SOSP 2007, section 6.5): it
// watches how long local storage reads take, and grants background work more
// or less of the node. Requests never wait for it.
type Pacer struct {
	opts  Options
	epoch time.Time

	mu     sync.Mutex
	budget budget
	used   bool // since the last decision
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

// Run adapts what is granted until ctx ends.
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
	_ = p.opts.Probe(ctx) // a failing disk is a matter for those who need its data
	return time.Since(began) / probeSlack
}

// wasUsed reports whether there was background work since it was last asked.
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

// Wait grants work that moves so many bytes. It does so at once unless the budget is overdrawn.
// The work itself may overdraw the budget: then the next call waits.
func (p *Pacer) Wait(ctx context.Context, bytes int) error {
	for !p.opts.Steady || p.opts.MaxRate > 0 {
		delay := p.spend(bytes)
		if delay == 0 {
			break
		}
		if err := Sleep(ctx, delay); err != nil {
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

// budget is the controller's arithmetic. Times count from any one moment.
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

// adaptRate changes the rate. If reads are slow it halves the rate; else it doubles it as far as
// knee, and from there on raises it by a step.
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

// spend takes bytes off the budget, or says how long to wait before asking
// again: never so long that a change of the rate goes unnoticed.
func (b *budget) spend(now time.Duration, bytes int) time.Duration {
	b.refill(now)
	if b.credit < 0 {
		return min(time.Duration(-b.credit/b.rate*float64(time.Second))+time.Millisecond, decideEvery)
	}
	b.credit -= float64(bytes)
	return 0
}

// Unlimited is the Pace that is used where none is given.
type Unlimited struct{}

func (Unlimited) Wait(ctx context.Context, _ int) error { return ctx.Err() }

// Sleep waits for d, or until ctx ends.
func Sleep(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-timer.C:
		return nil
	}
}
