package cluster

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/peterbourgon/ff/v3/ffcli"
	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/cmd/internal/cli"
	"github.com/dynaring/dynaring/cmd/internal/cli/connect"
	"github.com/dynaring/dynaring/cmd/internal/node/status/report"
	"github.com/dynaring/dynaring/storage/wakeup"
)

func fetchStatus(ctx context.Context, client *redis.Client) (report.Status, error) {
	reply, err := client.Do(ctx, "DCLUSTER", "STATUS").Result()
	if err != nil {
		return report.Status{}, err
	}
	return report.Parse(reply)
}

// CheckServing returns nil if the node t sees at least the given number of members up, none of
// them a pending owner. With 0, it checks only that the node belongs to a cluster.
func CheckServing(ctx context.Context, t connect.Target, members int) error {
	s, err := askStatus(ctx, t)
	if err != nil || members == 0 {
		return err
	}
	return checkMembersUp(s, members)
}

// checkMembersUp returns nil if at least want members are up, and none is a pending owner; else an
// error that says what is missing.
func checkMembersUp(s report.Status, want int) error {
	if len(s.Members) < want {
		return fmt.Errorf("knows %d of %d members", len(s.Members), want)
	}
	up := 0
	for _, m := range s.Members {
		if !m.Up() {
			continue
		}
		up++
		if m.Incoming > 0 {
			return fmt.Errorf("%s has yet to take over %d slots", m.Name, m.Incoming)
		}
	}
	if up < want {
		return fmt.Errorf("sees %d of %d members up", up, want)
	}
	return nil
}

const (
	// statusEvery is how often `status --watch` asks.
	statusEvery = time.Second
	// statusTries is how often `status` asks while a member that is up is too slow to answer.
	statusTries = 4
	// startTime is how long `status --watch` gives nodes to start.
	startTime = 5 * time.Second
)

func (a commands) statusCommand() *ffcli.Command {
	var watch, verbose bool
	c, node := nodeCommand("status", "[-a HOST:PORT] [--watch] [--verbose]", "Say whether all is well and what to do, and list the nodes.")
	c.FlagSet.BoolVar(&watch, "watch", false, "while data moves, show how far it is, every second")
	c.FlagSet.BoolVar(&verbose, "verbose", false, "add settings, ports, repair, hints, and which node sees which")
	c.LongHelp = `The first line says whether all is well, and if not, what to do. So does the exit
code:
  0  all is well
  1  the node could not be asked
  2  nothing to do but wait: data is still being moved or repaired
  3  action is needed: the output says what to do

For programs, every field as JSON: redis-cli --json DCLUSTER STATUS`
	c.Exec = withTarget(node, func(ctx context.Context, t connect.Target) error {
		p := statusPrinter{w: a.Stdout, width: terminalWidth(a.Stdout), verbose: verbose}
		if watch {
			return watchStatus(ctx, t, p)
		}
		s, err := askNewest(ctx, t)
		for try := 1; try < statusTries && err == nil && s.Incomplete(); try++ {
			s, err = askNewest(ctx, t)
		}
		if err != nil {
			return t.Explain(err)
		}
		found := s.Findings()
		if err := p.printStatus(s, found); err != nil {
			return err
		}
		return exitCodeOf(found.Severity())
	})
	return c
}

// exitCodeOf returns a severity as the command's result.
func exitCodeOf(severity report.Severity) error {
	if severity == report.Healthy {
		return nil
	}
	return cli.ExitCode(severity)
}

// watchStatus shows the findings every second until there is nothing to wait for. If a node is
// down or does not answer, it waits for startTime, as the node may just be starting.
func watchStatus(ctx context.Context, t connect.Target, p statusPrinter) error {
	var trouble time.Time // since when action seems needed; zero: it does not
	for {
		s, err := askNewest(ctx, t)
		found := s.Findings()
		if err == nil {
			if p.width > 0 {
				fmt.Fprint(p.w, clearScreen)
			}
			p.printFindings(s, found)
		}
		switch {
		case connect.IsDenied(err) || connect.IsTLSMismatch(err):
			return t.Explain(err)
		case err == nil && found.Severity() == report.Healthy:
			return nil
		case err == nil && found.Severity() == report.Converging:
			trouble = time.Time{}
		case trouble.IsZero():
			trouble = time.Now()
			if err != nil {
				fmt.Fprintf(p.w, "Waiting for %s: %v\n", t, err)
			}
		case time.Since(trouble) >= startTime:
			return cmp.Or(t.Explain(err), exitCodeOf(found.Severity()))
		}
		if wakeup.Sleep(ctx, statusEvery) != nil {
			return ctx.Err()
		}
	}
}

// clearScreen clears a terminal and moves the cursor to the top.
const clearScreen = "\x1b[H\x1b[2J"

// askStatus fetches the status on a connection of its own: an old client remembers a refused
// connection for a second.
func askStatus(ctx context.Context, t connect.Target) (report.Status, error) {
	client := t.Client(adminTimeout)
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, adminTimeout)
	defer cancel()
	s, err := fetchStatus(ctx, client)
	s.Connection = t.Args()
	return s, err
}

// askNewest is askStatus, but during an upgrade it asks a member that has been upgraded.
func askNewest(ctx context.Context, t connect.Target) (report.Status, error) {
	s, err := askStatus(ctx, t)
	newer, mixed := s.NewerMember()
	if !mixed {
		return s, err
	}
	if addr := newer.ClientAddr(t.UsesTLS()); addr != "" {
		if full, err := askStatus(ctx, t.At(addr)); err == nil && full.Cluster == s.Cluster {
			return full, nil
		}
	}
	s.Unasked = newer.Name
	return s, nil
}
