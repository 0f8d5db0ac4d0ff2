package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/peterbourgon/ff/v3/ffcli"
	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/cmd/internal/cli/connect"
	"github.com/dynaring/dynaring/cmd/internal/node/status/report"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/wakeup"
)

// unreachableAfter is how many connections in a row must fail before the cluster counts as
// unreachable. For some seconds, a Service still leads to a pod that has died.
const unreachableAfter = 10

// preflightCommand is the Helm chart's check before an upgrade.
func (a commands) preflightCommand() *ffcli.Command {
	p := preflight{out: a.Stdout}
	c, node := nodeCommand("preflight", "[-a HOST:PORT] [--wait 30s] [--nodes NAME,… | --zone ZONE]", "Check that a rolling restart can begin.")
	c.LongHelp = `It fails while stopping one more node could cost a quorum: a member is down, is not
reached by all others, cannot serve, or is still catching up. With --nodes or --zone, it
looks only at the slots of those members, which are to stop together.`
	c.FlagSet.Func("nodes", "`NAME,…` the members that are to stop", setOnce(&p.nodes))
	c.FlagSet.Func("zone", "`ZONE` whose members are to stop", setOnce(&p.zone))
	c.FlagSet.DurationVar(&p.wait, "wait", 0, "`DURATION` how long to wait for it; 0s: ask once")
	c.FlagSet.BoolVar(&p.skipUnreachable, "skip-unreachable", false,
		"succeed if no node answers, or none can serve every key:\nthe restart may be the repair")
	c.FlagSet.IntVar(&p.replicas, "replicas", 0, "`NUMBER` of nodes after the change: if nodes are added, full\ndisks do not fail the check")
	c.FlagSet.BoolVar(&p.releaseOnly, "release-only", false,
		"check only that the members can restart with this binary:\nthat it opens their data, and is compatible with their release")
	c.Options = readsEnvironmentItself
	exec := withTarget(node, func(ctx context.Context, t connect.Target) error {
		if p.namesMembers() && (p.skipUnreachable || p.replicas > 0) {
			return errors.New("--skip-unreachable and --replicas are for a restart of all nodes: leave them out with --nodes or --zone")
		}
		if p.releaseOnly {
			s, err := askStatus(ctx, t)
			return p.checkRelease(s, err)
		}
		p.explain = t.Explain
		return p.run(ctx, func() (report.Status, error) {
			client := t.Client(adminTimeout) // a new connection, which a Service may lead to another pod
			defer client.Close()
			if p.namesMembers() {
				var err error
				if p.ranges, err = fetchRing(ctx, client); err != nil {
					return report.Status{}, err
				}
			}
			return fetchStatus(ctx, client)
		})
	})
	c.Exec = func(ctx context.Context, args []string) error {
		if err := readEnvironment(c.FlagSet); err != nil {
			return err
		}
		return exec(ctx, args)
	}
	return c
}

// setOnce refuses a second value and an empty one, with which the check would leave out members that are to stop.
func setOnce(to *string) func(string) error {
	return func(value string) error {
		if *to != "" || value == "" {
			return errors.New("give it once, and with a value; --nodes takes several names with commas")
		}
		*to = value
		return nil
	}
}

// preflight is one run of the command.
type preflight struct {
	wait            time.Duration
	skipUnreachable bool
	replicas        int
	releaseOnly     bool
	explain         func(error) error
	out             io.Writer

	nodes, zone string
	ranges      []report.Record // of DCLUSTER RING, as of the last status
}

// run asks for the status until a restart is safe, or the time is over.
func (p *preflight) run(ctx context.Context, ask func() (report.Status, error)) error {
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
		case p.namesMembers():
			stopping, err := p.membersIn(s)
			if err != nil {
				return err
			}
			if err = p.checkStop(s, stopping); err == nil || late {
				return err
			}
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
				"If Helm has run this check, skipPreflight=true skips it", strings.Join(risks, "; "))
		}
		if wakeup.Sleep(ctx, settledEvery) != nil {
			return ctx.Err()
		}
	}
}

// checkRelease fails if a member could not be restarted with this program. With skipUnreachable, a cluster that cannot be
// asked passes: a rollback may be its repair. A refused login does not: the rollback would bring a revoked password back.
func (p *preflight) checkRelease(s report.Status, err error) error {
	if err != nil && p.skipUnreachable && !connect.IsDenied(err) {
		fmt.Fprintf(p.out, "skipped, as the cluster cannot be asked: %v\n", err)
		return nil
	} else if err != nil {
		return err
	}
	for _, m := range s.Members {
		var oldest peer.Version
		_, _ = fmt.Sscanf(m.Protocols, "%d", &oldest) // it stays 0 for a member that has never been seen
		switch {
		case m.Format > storage.Format:
			return fmt.Errorf("%s has data format %d, and this release opens only those up to %d: to go back, restore a backup into a new cluster",
				m.Name, m.Format, storage.Format)
		case oldest > peer.Newest:
			return fmt.Errorf("%s runs %s, which is not compatible with this release: go back one release at a time", m.Name, m.Version)
		}
	}
	fmt.Fprintln(p.out, "this release can take the place of every member")
	return nil
}

func (p *preflight) namesMembers() bool { return p.nodes != "" || p.zone != "" }

// membersIn returns the members that the flags name. A mistyped name must not pass the check.
func (p *preflight) membersIn(s report.Status) (names []string, _ error) {
	for _, m := range s.Members {
		if p.zone != "" && m.Zone == p.zone {
			names = append(names, m.Name)
		}
	}
	switch {
	case p.zone != "" && names == nil:
		return nil, fmt.Errorf("no member of this site is in the zone %q", p.zone)
	case p.nodes == "":
		return names, nil
	}
	for name := range strings.SplitSeq(p.nodes, ",") {
		name = strings.TrimSpace(name)
		if !slices.ContainsFunc(s.Members, func(m report.Member) bool { return m.Name == name }) {
			return nil, fmt.Errorf("%q is no member of this site", name)
		}
		names = append(names, name)
	}
	return names, nil
}

// checkStop fails if some slots could lose their quorum while these members are stopped.
func (p *preflight) checkStop(s report.Status, stopping []string) error {
	var risks []string
	slots, names := 0, strings.Join(stopping, ", ")
	for _, r := range p.ranges {
		if found := s.StopRisks(stopping, r.Texts("owners"), r.Texts("pending")); found != nil {
			risks, slots = append(risks, found...), slots+int(r.Number("last")-r.Number("first")+1)
		}
	}
	if slices.Sort(risks); slots > 0 {
		return fmt.Errorf("stopping %s now could cost the quorum of %s: %s", names, report.Plural(slots, "slot"), strings.Join(slices.Compact(risks), "; "))
	}
	fmt.Fprintf(p.out, "%s can be stopped: no slot loses its quorum by that\n", names)
	return nil
}

func fetchRing(ctx context.Context, client *redis.Client) ([]report.Record, error) {
	reply, err := client.Do(ctx, "DCLUSTER", "RING").Result()
	if err != nil {
		return nil, err
	}
	return report.ParseRecords(reply)
}
