package cluster

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/peterbourgon/ff/v3/ffcli"

	"github.com/dynaring/dynaring/cmd/internal/cli/connect"
	"github.com/dynaring/dynaring/cmd/internal/node/status/report"
	"github.com/dynaring/dynaring/storage/wakeup"
)

// unreachableAfter is how many connections in a row must fail before the cluster counts as
// unreachable. For some seconds, a Service still leads to a pod that has died.
const unreachableAfter = 10

// preflightCommand is the Helm chart's check before an upgrade.
func (a commands) preflightCommand() *ffcli.Command {
	p := preflight{out: a.Stdout}
	c, node := nodeCommand("preflight", "[-a HOST:PORT] [--wait 30s]", "Check that a rolling restart can begin.")
	c.LongHelp = `It fails while stopping one more node could cost a quorum: a member is down, is not
reached by all others, cannot serve, or has yet to catch up.`
	c.FlagSet.DurationVar(&p.wait, "wait", 0, "`DURATION` how long to wait for it; 0s: ask once")
	c.FlagSet.BoolVar(&p.skipUnreachable, "skip-unreachable", false,
		"succeed if no node answers, or none can serve every key:\nthe restart may be the repair")
	c.FlagSet.IntVar(&p.replicas, "replicas", 0, "`NUMBER` of the nodes after the change: if that adds some, full disks\nare no obstacle")
	c.Exec = withTarget(node, func(ctx context.Context, t connect.Target) error {
		p.explain = t.Explain
		return p.run(ctx, func() (report.Status, error) {
			client := t.Client(adminTimeout) // a new connection, which a Service may lead to another pod
			defer client.Close()
			return fetchStatus(ctx, client)
		})
	})
	return c
}

// preflight is one run of the command.
type preflight struct {
	wait            time.Duration
	skipUnreachable bool
	replicas        int
	explain         func(error) error
	out             io.Writer
}

// run asks for the status until a restart is safe, or the time is over.
func (p preflight) run(ctx context.Context, ask func() (report.Status, error)) error {
	until := time.Now().Add(p.wait)
	for failures, answered := 0, false; ; {
		s, err := ask()
		risks, late := s.RestartRisks(), !time.Now().Before(until)
		if failures++; err == nil {
			failures, answered = 0, true
		}
		maySkip := p.skipUnreachable && !answered
		switch {
		case err != nil && (!starting(err) || late && !maySkip):
			return fmt.Errorf("cannot tell whether all members are up: %w", p.explain(err))
		case err != nil && maySkip && failures >= unreachableAfter:
			fmt.Fprintf(p.out, "skipped, as the cluster cannot be asked: %v\n", p.explain(err))
			return nil
		case err != nil:
		case len(risks) == 0 && !s.CanSpareMember():
			fmt.Fprintf(p.out, "WARNING: all members are up, but with %s and these quorums none can be spared: clients get errors during each restart\n",
				report.Plural(len(s.Members), "node"))
			return nil
		case len(risks) == 0:
			fmt.Fprintln(p.out, "all members are up: a rolling restart can begin")
			return nil
		case p.replicas > len(s.Members) && len(s.WithRoom().RestartRisks()) == 0:
			fmt.Fprintf(p.out, "WARNING: going on, as the new nodes are the repair. Writes can fail if another node restarts meanwhile: %s\n", strings.Join(risks, "; "))
			return nil
		case late && p.skipUnreachable && !s.MayServe():
			fmt.Fprintf(p.out, "skipped, as no member can serve every key: %s\n", strings.Join(risks, "; "))
			return nil
		case late:
			return fmt.Errorf("a rolling restart could cost the quorum now: %s. `dynaring cluster status` says what to do. "+
				"To go ahead all the same with the Helm chart, set skipPreflight=true", strings.Join(risks, "; "))
		}
		if wakeup.Sleep(ctx, settledEvery) != nil {
			return ctx.Err()
		}
	}
}
