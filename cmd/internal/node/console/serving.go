package console

import (
	"context"
	"sync"
)

// servingPeriod is the time in which pages may run commands. The HTTP port is open for longer: before
// the node has recovered its transactions, and after it has closed its data directory. The zero
// value has not begun.
type servingPeriod struct {
	loads sync.WaitGroup

	mu  sync.Mutex
	ctx context.Context // of Run; nil: it does not run
}

// Run lets pages run commands until ctx ends. Then it cancels the pages that are loading, and waits
// for them. At other times the console only says why the node does not serve.
func (c *Console) Run(ctx context.Context) error {
	c.serving.begin(ctx)
	<-ctx.Done()
	c.serving.end()
	return nil
}

func (p *servingPeriod) begin(ctx context.Context) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ctx = ctx
}

func (p *servingPeriod) end() {
	p.mu.Lock()
	p.ctx = nil
	p.mu.Unlock()
	p.loads.Wait()
}

// beginLoad admits the load of a page, unless the period has not begun or has ended. The period
// calls cancel when it ends, and lasts until the caller has called done.
func (p *servingPeriod) beginLoad(cancel func()) (done func(), ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ctx == nil {
		return nil, false
	}
	p.loads.Add(1)
	stop := context.AfterFunc(p.ctx, cancel)
	return func() {
		stop()
		p.loads.Done()
	}, true
}
