package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

// stack runs a node's parts. Each part depends on those started before it, so stop ends them in
// reverse order, and waits for each before it ends the next.
type stack struct {
	parts  []part
	failed chan error // has room for every part
}

type part struct {
	stop context.CancelFunc
	done chan struct{}
}

// maxParts bounds the number of parts, so that reporting a failure never blocks.
const maxParts = 32

func newStack() *stack { return &stack{failed: make(chan error, maxParts)} }

// start runs a part until the stack is stopped. A part may end earlier. If it ends with an
// error, the error is sent to failed. cancel ends the part out of turn, without waiting for it.
func (s *stack) start(name string, run func(context.Context) error) (cancel context.CancelFunc) {
	ctx, cancel := context.WithCancel(context.Background())
	p := part{stop: cancel, done: make(chan struct{})}
	s.parts = append(s.parts, p)
	go func() {
		defer close(p.done)
		if err := run(ctx); err != nil && !errors.Is(err, context.Canceled) {
			s.failed <- fmt.Errorf("%s: %w", name, err)
		}
	}()
	return cancel
}

// stop ends every part, the newest first, and returns what went wrong.
func (s *stack) stop() error {
	for _, part := range slices.Backward(s.parts) {
		part.stop()
		<-part.done
	}
	close(s.failed)
	var errs []error
	for err := range s.failed {
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}
