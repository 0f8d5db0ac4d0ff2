package cli

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"
)

// exitForced is the exit code after a second signal.
const exitForced = 130

// duplicateSignalWindow is how long after the first signal another one counts as a duplicate:
// `timeout` and terminals signal both a process and its group, so the process gets it twice.
const duplicateSignalWindow = time.Second

// ParentGone is the signal that the kernel sends a child of `local` when its parent is gone.
// It comes once for each thread of the parent that ends, so it must not be a signal that
// ends the child at once when it is repeated.
const ParentGone = syscall.SIGUSR1

// UntilSignal returns a context that the first SIGTERM, SIGINT or ParentGone ends. A further SIGTERM
// or SIGINT ends the process. stop ends the handling of signals.
func UntilSignal(ctx context.Context, say func(string)) (_ context.Context, stop func()) {
	// Without this, a log line after the reader of our stderr is gone would
	// end the process in the middle of its clean stop.
	signal.Ignore(syscall.SIGPIPE)
	ctx, cancel := context.WithCancel(ctx)
	signals := make(chan os.Signal, 4)
	signal.Notify(signals, syscall.SIGTERM, os.Interrupt, ParentGone)
	stopped, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		var asked time.Time
		for {
			select {
			case <-stopped:
				return
			case sig := <-signals:
				if ctx.Err() != nil && (sig == syscall.SIGTERM || sig == os.Interrupt) && time.Since(asked) > duplicateSignalWindow {
					say(fmt.Sprintf("stopping at once, as asked by a second signal (%v)", sig))
					os.Exit(exitForced)
				}
				if ctx.Err() == nil {
					asked = time.Now()
					cancel() // first, because say may block
					say(fmt.Sprintf("stopping, as asked by a signal (%v)", sig))
				}
			}
		}
	}()
	return ctx, func() {
		signal.Stop(signals)
		close(stopped)
		<-done
		cancel()
	}
}
