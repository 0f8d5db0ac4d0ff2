package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"time"
)

// launch starts a program that is killed when this process ends. Its output is appended to the
// file log.
func launch(log, name string, args ...string) (*exec.Cmd, error) {
	f, err := os.OpenFile(log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	cmd := exec.Command(name, args...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM}
	cmd.Stdout, cmd.Stderr = f, f
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	return cmd, nil
}

// stopLimit is how long a program may take to end cleanly.
const stopLimit = 10 * time.Second

func stopProcess(p *exec.Cmd) {
	p.Process.Signal(syscall.SIGTERM)
	timer := time.AfterFunc(stopLimit, func() { p.Process.Kill() })
	p.Wait()
	timer.Stop()
}

// pollEvery is the interval at which waitFor checks its condition.
const pollEvery = 50 * time.Millisecond

// How long to wait: until something serves, and until a node has its share of the data.
const (
	startLimit = 3 * time.Minute
	joinLimit  = time.Hour
)

// waitFor polls until done.
func waitFor(ctx context.Context, limit time.Duration, done func() bool) error {
	late := fmt.Errorf("it was not ready within %v", limit)
	ctx, cancel := context.WithTimeoutCause(ctx, limit, late)
	defer cancel()
	for !done() {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(pollEvery):
		}
	}
	return nil
}

// waitForIdle waits until processes use less than share of a core over the period long. used
// returns their total CPU time.
func waitForIdle(ctx context.Context, limit time.Duration, used func() time.Duration, share float64, long time.Duration) error {
	return waitFor(ctx, limit, func() bool {
		began, before := time.Now(), used()
		time.Sleep(long)
		return (used() - before).Seconds() < share*time.Since(began).Seconds()
	})
}
