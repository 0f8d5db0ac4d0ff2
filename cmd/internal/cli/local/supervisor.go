package local

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/cli/serve"
	"github.com/dynaring/dynaring/ring/gossip"
)

const (
	// restartMin is the pause before a node that died is started again; it doubles
	// each time that the node dies within stableAfter of its start.
	restartMin  = 250 * time.Millisecond
	stableAfter = 10 * time.Second
	// restartLimit is how often in a row a node may die before it is not started again.
	restartLimit = 5
)

// supervisor starts, restarts and stops the child processes. Only the goroutine that starts
// them may use it. Once all are started, other goroutines may call supervised, alive and
// started.
type supervisor struct {
	exe          string
	say          func(format string, args ...any)
	pause        time.Duration // before the first restart
	children     []*child
	ended        chan *child // has room for all, as a child has one process at a time
	waits        sync.WaitGroup
	hangups      <-chan os.Signal // nil: none
	terminalGone func() bool      // whether a SIGHUP means that the terminal was closed
}

// child is one node, and what it takes to start it again.
type child struct {
	name          string
	args, env     []string
	firstArgs     []string // added to args for the first start
	log           string   // the file that its process prints to
	manualCommand string   // the command line that starts it without `local`

	cmd     *exec.Cmd
	began   time.Time
	crashes int       // in a row, each soon after a start
	why     string    // the reason of its last crash
	due     time.Time // when to start it again; zero: not at all

	starts  atomic.Int64 // how often it was started
	alive   atomic.Bool  // it runs
	givenUp atomic.Bool  // it will not be restarted
}

func newSupervisor(exe string, say func(format string, args ...any)) *supervisor {
	return &supervisor{exe: exe, say: say, pause: restartMin, ended: make(chan *child, maxNodes)}
}

// start runs one more node. Like supervise, it must be called on a goroutine that is locked to
// its thread: on Linux, the child ends when that thread ends.
func (f *supervisor) start(c *child) error {
	f.children = append(f.children, c)
	return f.launch(c)
}

func (f *supervisor) launch(c *child) error {
	log, err := openLog(c.log)
	if err != nil {
		return err
	}
	defer log.Close()
	c.cmd = exec.Command(f.exe, slices.Concat(c.args, c.firstArgs)...)
	c.cmd.Env = c.env
	c.cmd.Stdout, c.cmd.Stderr = log, log
	c.cmd.SysProcAttr = childAttr()
	if err := c.cmd.Start(); err != nil {
		return fmt.Errorf("cannot start %s: %w", c.name, err)
	}
	c.began, c.due, c.firstArgs = time.Now(), time.Time{}, nil
	c.starts.Add(1)
	c.alive.Store(true)
	f.waits.Go(func() {
		_ = c.cmd.Wait() // its outcome is in cmd.ProcessState
		f.ended <- c
	})
	return nil
}

// supervise restarts nodes that die, until ctx ends, and then stops all. It fails once there
// is no node left.
func (f *supervisor) supervise(ctx context.Context) error {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		next, left := f.restartDue(time.Now())
		if !left {
			return errors.New("no node is left running")
		}
		if next.IsZero() {
			timer.Stop()
		} else {
			timer.Reset(time.Until(next))
		}
		select {
		case <-ctx.Done():
			return f.stop(stopTimeout)
		case <-f.hangups:
			if f.terminalGone() {
				return f.stop(stopTimeout)
			}
			f.signal(syscall.SIGHUP)
		case c := <-f.ended:
			f.handleExit(c, time.Now())
		case <-timer.C:
		}
	}
}

// restartDue starts the nodes that are due. It returns when the next one is due, and whether
// any node runs or will be started again.
func (f *supervisor) restartDue(now time.Time) (next time.Time, left bool) {
	for _, c := range f.children {
		if !c.due.IsZero() && !c.due.After(now) {
			if err := f.launch(c); err != nil {
				f.say("%v", err)
				f.scheduleRestart(c, now)
			}
		}
		left = left || c.alive.Load() || !c.due.IsZero()
		if !c.due.IsZero() && (next.IsZero() || c.due.Before(next)) {
			next = c.due
		}
	}
	return next, left
}

// handleExit reports a node that has ended, and schedules its restart. A node that exited
// cleanly is not restarted: something other than `local` has asked it to stop.
func (f *supervisor) handleExit(c *child, now time.Time) {
	c.alive.Store(false)
	state := c.cmd.ProcessState
	if state.Success() {
		c.givenUp.Store(true)
		if strings.Contains(lastLines(c.log, 1), c.name+gossip.HasLeft) {
			f.say("%s has left the cluster", c.name)
			return
		}
		f.say("%s has stopped, as it was asked to. To restart it, run this in another terminal (then stop it with SHUTDOWN):\n  %s", c.name, c.manualCommand)
		return
	}
	if state.ExitCode() == serve.ExitDataGone { // a restart would create an empty directory
		c.givenUp.Store(true)
		f.say("%s has stopped, as its data directory is gone. Put it back if you can. This starts %[1]s again, if need be with an empty one:\n  %s", c.name, c.manualCommand)
		return
	}
	// After ExitCopy, a restart would take over when the other process stops.
	if state.ExitCode() == serve.ExitCopy || strings.Contains(lastLines(c.log, 1), c.name+gossip.WasRemoved) {
		c.givenUp.Store(true)
		f.say("%s has stopped, and is not restarted. Its log ends:\n%s", c.name, lastLines(c.log, 1))
		return
	}
	if now.Sub(c.began) >= stableAfter {
		c.crashes, c.why = 0, ""
	}
	why := state.String()
	if last := lastLines(c.log, 1); last != "" && state.Exited() {
		why += ": " + last
	}
	isNewReason := why != c.why
	c.why = why
	switch again := f.scheduleRestart(c, now); {
	case again && isNewReason:
		f.say("%s has died (%s) and is started again", c.name, why)
		return
	case again:
		f.say("%s has died again, for the same reason", c.name)
		return
	}
	f.say("%s has died %d times in a row, soon after its start, and is not restarted. Its log, %s, ends:\n%s\nWhen the reason is gone, this starts it again:\n  %s",
		c.name, c.crashes, c.log, lastLines(c.log, shownLines), c.manualCommand)
}

// scheduleRestart schedules a restart with exponential backoff, unless the node has crashed too
// often.
func (f *supervisor) scheduleRestart(c *child, now time.Time) bool {
	c.due = time.Time{}
	if c.crashes++; c.crashes > restartLimit {
		c.givenUp.Store(true)
		return false
	}
	c.due = now.Add(f.pause << (c.crashes - 1))
	return true
}

// child returns the child of that name.
func (f *supervisor) child(name string) *child {
	i := slices.IndexFunc(f.children, func(c *child) bool { return c.name == name })
	return f.children[i]
}

// supervised reports whether the node of that name runs, or will be started again.
func (f *supervisor) supervised(name string) bool { return !f.child(name).givenUp.Load() }

// alive reports whether the node of that name runs.
func (f *supervisor) alive(name string) bool { return f.child(name).alive.Load() }

// started returns how often the node of that name was started.
func (f *supervisor) started(name string) int64 { return f.child(name).starts.Load() }

// signal sends a signal to the children, and returns how many there are.
func (f *supervisor) signal(s syscall.Signal) (alive int) {
	for _, c := range f.children {
		if c.alive.Load() {
			alive++
			c.cmd.Process.Signal(s)
		}
	}
	return alive
}

// stop ends the children cleanly, or by force after the timeout, and waits for
// them. It returns an error for each that did not stop cleanly now.
func (f *supervisor) stop(timeout time.Duration) error {
	left := f.signal(syscall.SIGTERM)
	deadline := time.NewTimer(timeout)
	defer deadline.Stop()
	var errs []error
	for left > 0 {
		select {
		case c := <-f.ended:
			c.alive.Store(false)
			left--
			if state := c.cmd.ProcessState; !state.Success() && !killedDuringStartup(state) {
				errs = append(errs, fmt.Errorf("%s did not stop cleanly (%v): see %s", c.name, state, c.log))
			}
		case <-deadline.C:
			for _, c := range f.children {
				if c.alive.Load() {
					c.cmd.Process.Kill()
				}
			}
		}
	}
	f.waits.Wait()
	return errors.Join(errs...)
}

// killedDuringStartup reports whether SIGTERM killed a child. This happens only before the child
// catches signals. It has opened nothing by then, so no harm is done.
func killedDuringStartup(p *os.ProcessState) bool {
	status, ok := p.Sys().(syscall.WaitStatus)
	return ok && status.Signaled() && status.Signal() == syscall.SIGTERM
}
