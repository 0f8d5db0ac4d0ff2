package progress

import (
	"context"
	"fmt"
	"io"
	"sync"
	"time"
)

// lineInterval is the time between two lines of progress where there is no terminal.
const lineInterval = 5 * time.Second

// lines is the display for a log file or a pipe.
type lines struct {
	stop    context.CancelFunc
	printer sync.WaitGroup

	mu sync.Mutex // keeps lines whole
	w  io.Writer
}

func startLines(w io.Writer, read func() reading) *lines {
	ctx, stop := context.WithCancel(context.Background())
	l := &lines{stop: stop, w: w}
	l.printer.Go(func() {
		for ticks := time.Tick(lineInterval); ; {
			select {
			case <-ctx.Done():
				return
			case <-ticks:
				r := read()
				fmt.Fprintf(l, "%s: %s\n", r.title, r.figures())
			}
		}
	})
	return l
}

func (l *lines) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.w.Write(line)
}

func (l *lines) close() {
	l.stop()
	l.printer.Wait()
}
