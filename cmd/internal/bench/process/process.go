package process

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"sync"
	"syscall"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/netlab"
)

const (
	// stopLimit is how long a program may take to end cleanly.
	stopLimit = 10 * time.Second
	// logTail is how many bytes of its log are shown when a program has ended by itself.
	logTail = 2 << 10
)

// Process is a program that was started.
type Process struct {
	host  *netlab.Host
	log   string
	cmd   *exec.Cmd
	ended chan struct{}
}

// Start starts a program that is killed when this process ends. Its output is appended to the
// file log.
func Start(log, program string, args ...string) (*Process, error) {
	return StartOn(nil, log, program, args...)
}

// StartOn is Start on a host of a lab, or on this machine if host is nil.
func StartOn(host *netlab.Host, log, program string, args ...string) (*Process, error) {
	f, err := os.OpenFile(log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	cmd := exec.Command(program, args...)
	DieWithParent(cmd)
	cmd.Stdout, cmd.Stderr = f, f
	started, ended := make(chan error, 2), make(chan struct{})
	go func() {
		defer close(ended)
		if host != nil {
			started <- host.Run(cmd, func(err error) { started <- err })
			return
		}
		started <- cmd.Start()
		cmd.Wait()
	}()
	if err := <-started; err != nil {
		return nil, err
	}
	return &Process{host: host, log: log, cmd: cmd, ended: ended}, nil
}

// PID returns the process's ID.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// Stop ends the process cleanly, unless it has ended already.
func (p *Process) Stop() {
	p.cmd.Process.Signal(syscall.SIGTERM)
	select {
	case <-p.ended:
	case <-time.After(stopLimit):
		p.Kill()
	}
}

// Kill ends the process as a crash would.
func (p *Process) Kill() {
	p.cmd.Process.Kill()
	<-p.ended
}

// Restart stops the process, and starts its program again.
func (p *Process) Restart() error {
	p.Stop()
	again, err := StartOn(p.host, p.log, p.cmd.Path, p.cmd.Args[1:]...)
	if err == nil {
		*p = *again
	}
	return err
}

// Freeze suspends the process until thaw is called. Its connections stay open, so its peers
// notice nothing but silence.
func (p *Process) Freeze() (thaw func()) {
	p.cmd.Process.Signal(syscall.SIGSTOP)
	return func() { p.cmd.Process.Signal(syscall.SIGCONT) }
}

// Group is the processes of one system.
type Group []*Process

// Stop ends all processes at once.
func (g Group) Stop() {
	var all sync.WaitGroup
	for _, p := range g {
		all.Go(p.Stop)
	}
	all.Wait()
}

// Freeze suspends all processes until thaw is called.
func (g Group) Freeze() (thaw func()) {
	var thaws []func()
	for _, p := range g {
		thaws = append(thaws, p.Freeze())
	}
	return func() {
		for _, thaw := range thaws {
			thaw()
		}
	}
}

// CheckRunning returns an error with the end of its log if a process has ended.
func (g Group) CheckRunning() error {
	for _, p := range g {
		select {
		case <-p.ended:
			log, _ := os.ReadFile(p.log)
			log = log[max(0, len(log)-logTail):]
			return fmt.Errorf("%s has ended (%v):\n%s", p.cmd.Path, p.cmd.ProcessState, log)
		default:
		}
	}
	return nil
}

// CPUTime returns the processor time that the running processes have taken.
func (g Group) CPUTime() (sum time.Duration) {
	for _, p := range g {
		sum += CPUTime(p.PID())
	}
	return sum
}

// idleShare is the share of a core below which a group counts as idle.
const idleShare = 0.15

// WaitForIdle returns when the group was idle for a period, and fails after limit.
func (g Group) WaitForIdle(ctx context.Context, period, limit time.Duration) error {
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("still busy after %v", limit))
	defer cancel()
	for {
		began, before := time.Now(), g.CPUTime()
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(period):
		}
		if (g.CPUTime() - before).Seconds() < idleShare*time.Since(began).Seconds() {
			return nil
		}
	}
}

// Largest returns the highest figure of any process, such as its Memory.
func (g Group) Largest(figure func(pid int) (int, error)) (largest int, err error) {
	for _, p := range g {
		n, err := figure(p.PID())
		if err != nil {
			return 0, err
		}
		largest = max(largest, n)
	}
	return largest, nil
}
