package panics

import (
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cespare/xxhash/v2"
)

// ErrContained is wrapped by the error that [Guard.Catch] returns for a panic.
var ErrContained = errors.New("internal error")

// logInterval is how often the same panic is logged: a client may repeat its command in a loop.
const logInterval = time.Minute

// Guard contains, logs and counts the panics of one node. It may be used concurrently. A nil
// Guard contains nothing, so that a panic still fails the unit test that causes it.
type Guard struct {
	log   *slog.Logger
	err   error
	count atomic.Uint64

	mu     sync.Mutex
	logged map[uint64]time.Time // by origin
}

// NewGuard returns the guard of the named node.
func NewGuard(node string, log *slog.Logger) *Guard {
	return &Guard{
		log:    log,
		err:    fmt.Errorf("%w on node %s (a bug in dynaring: please report it, with the stack in that node's log)", ErrContained, node),
		logged: map[uint64]time.Time{},
	}
}

// Count returns how many panics the guard has contained.
func (g *Guard) Count() uint64 {
	if g == nil {
		return 0
	}
	return g.count.Load()
}

// Catch calls f. If f panics, Catch returns an error that wraps [ErrContained] and may be shown
// to clients. The caller must discard whatever f was changing.
func (g *Guard) Catch(f func()) (err error) {
	if g != nil {
		defer func() {
			if value := recover(); value != nil {
				g.report(capture(value))
				err = g.err
			}
		}()
	}
	f()
	return nil
}

func (g *Guard) report(p *captured) {
	g.count.Add(1)
	g.mu.Lock()
	last, known := g.logged[p.origin]
	due := !known || time.Since(last) >= logInterval
	if due {
		g.logged[p.origin] = time.Now()
	}
	g.mu.Unlock()
	if due {
		g.log.Error("contained a panic: one client's command has failed, and the node keeps serving. This is a bug in dynaring, please report it",
			"panic", fmt.Sprint(p.value), "stack", string(p.stack))
	}
}

// Escalate makes a panic of the function that defers it fatal: no guard contains it.
func Escalate() {
	switch value := recover().(type) {
	case nil:
	case fatal:
		panic(value)
	default:
		panic(fatal{value})
	}
}

type fatal struct{ value any }

func (f fatal) Error() string {
	return fmt.Sprintf("the node stops, as a write may be half done; start it again: %v", f.value)
}

// captured is a recovered panic, with the stack of the goroutine that raised it.
type captured struct {
	value  any
	stack  []byte
	origin uint64 // a hash of the innermost frames: equal for repeats of one bug
}

func (p *captured) Error() string { return fmt.Sprintf("%v\n\n%s", p.value, p.stack) }

// capture must be called by the deferred function that has recovered value, while the stack of
// the panic is still there. It raises a fatal panic again.
func capture(value any) *captured {
	switch value := value.(type) {
	case fatal:
		panic(value)
	case *captured:
		return value
	}
	var frames [16]uintptr
	n := runtime.Callers(0, frames[:])
	return &captured{value: value, stack: debug.Stack(), origin: xxhash.Sum64(fmt.Append(nil, frames[:n]))}
}

// Group is a sync.WaitGroup whose Wait raises the first panic of its goroutines again.
type Group struct {
	wg    sync.WaitGroup
	first atomic.Pointer[captured]
}

// Go calls f in a new goroutine.
func (g *Group) Go(f func()) {
	g.wg.Go(func() {
		defer func() {
			if value := recover(); value != nil {
				g.first.CompareAndSwap(nil, capture(value))
			}
		}()
		f()
	})
}

// Wait waits for all goroutines. A caller that works beside them defers Wait, so that its own
// panic leaves none running.
func (g *Group) Wait() {
	g.wg.Wait()
	if p := g.first.Swap(nil); p != nil {
		panic(p)
	}
}
