package job

import (
	"context"
	"fmt"
	"slices"

	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/endpoint"
)

// AdmitSource comes before a pass over all keys, and records the processes that it reads from. If
// the pass erases or reverts keys, it fails when one of them has restarted: the target may then
// have the only copy of those keys.
func (l *Lease) AdmitSource(ctx context.Context, from endpoint.Endpoint, erases bool) error {
	processes, err := from.Processes(ctx)
	if err == nil && erases {
		err = l.refuseRestarted(processes)
	}
	if err != nil {
		return err
	}
	l.mu.Lock()
	l.processes = processes
	l.mu.Unlock()
	return l.Renew(ctx)
}

func (l *Lease) refuseRestarted(processes []endpoint.Process) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, now := range processes {
		for _, before := range l.processes {
			if before.IsSameServer(now) && before.RunID != now.RunID {
				return fmt.Errorf("the source at %s has restarted or is another server, and may have lost keys, "+
					"so the target is left as it is: to replace all its keys, run the command again with --replace", now.Addr)
			}
		}
	}
	return nil
}

// AdmitProcesses records processes that have proved, by a partial resync, to have lost nothing.
func (l *Lease) AdmitProcesses(processes []endpoint.Process) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, p := range processes {
		l.processes = append(slices.DeleteFunc(slices.Clone(l.processes), p.IsSameServer), p)
	}
}

// ForgetEarlierRuns accepts the restarts and flushes of the source up to now, but no later one.
func (l *Lease) ForgetEarlierRuns() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.processes, l.wasEqual = nil, false
}
