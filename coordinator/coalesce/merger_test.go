package coalesce

import (
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/replica"
)

type op struct {
	name   string
	result string
	err    error
}

// runThree has three clients share a batch. It returns each client's outcomes, or its panic.
func runThree(t *testing.T, afterPanic error, run runFunc[op]) (outcomes [3]string) {
	synctest.Test(t, func(t *testing.T) {
		var m merger[op]
		m.init(func(o *op) *error { return &o.err })
		m.batcher.MaxWait = time.Hour // so that the scheduler has no say
		var clients sync.WaitGroup
		clients.Go(func() { m.run(&needs{}, nil, nil, func([]op, bool) { time.Sleep(time.Second) }) })
		for i, name := range []string{"a", "b", "c"} {
			synctest.Wait()
			clients.Go(func() {
				defer func() {
					if recover() != nil {
						outcomes[i] = "panic"
					}
				}()
				ops := []op{{name: name + "1"}, {name: name + "2"}}
				m.run(&needs{size: len(ops)}, ops, afterPanic, run)
				for _, o := range ops {
					outcomes[i] += fmt.Sprintf("[%s %v]", o.result, o.err)
				}
			})
		}
		clients.Wait()
	})
	return outcomes
}

func succeed(ops []op, shared bool) {
	for i := range ops {
		ops[i].result, ops[i].err = fmt.Sprintf("%s of %d", ops[i].name, len(ops)), nil
	}
}

func TestRefusedOperationsAreRepeatedAlone(t *testing.T) {
	t.Parallel()
	got := runThree(t, nil, func(ops []op, shared bool) {
		if succeed(ops, shared); shared {
			ops[3].err = replica.ErrNotShared
		}
	})
	if want := [3]string{"[a1 of 6 <nil>][a2 of 6 <nil>]", "[b1 of 6 <nil>][b2 of 1 <nil>]", "[c1 of 6 <nil>][c2 of 6 <nil>]"}; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestPanicStrandsNobody(t *testing.T) {
	t.Parallel()
	for afterPanic, want := range map[error]string{
		replica.ErrNotShared:    "[b1 of 2 <nil>][b2 of 2 <nil>]",
		errors.New("uncertain"): "[ uncertain][ uncertain]",
	} {
		got := runThree(t, afterPanic, func(ops []op, shared bool) {
			if shared {
				panic("a bug")
			}
			succeed(ops, shared)
		})
		if got[0] != "panic" || got[1] != want {
			t.Errorf("got %q, want a panic and %q", got, want)
		}
	}
}
