package serve

import (
	"context"
	"testing"
	"testing/synctest"
)

// TestPool: jobs beyond the bound are refused, and all queued ones are done.
func TestPool(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p pool
		p.init()
		done := 0
		for i := range MaxJobs + 1 {
			if ok := p.trySubmit(func(context.Context) { done++ }); ok != (i < MaxJobs) {
				t.Errorf("job %d: %v", i, ok)
			}
		}
		go p.runJobs(t.Context())
		synctest.Wait()
		if done != MaxJobs || len(p.jobs) != 0 {
			t.Errorf("%d jobs done, %d left", done, len(p.jobs))
		}
		p.close()
		if p.trySubmit(func(context.Context) {}) {
			t.Error("a closed pool takes jobs")
		}
	})
}
