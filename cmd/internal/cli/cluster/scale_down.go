package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/peterbourgon/ff/v3/ffcli"
	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/cmd/internal/cli/connect"
	"github.com/dynaring/dynaring/cmd/internal/node/status/report"
	"github.com/dynaring/dynaring/storage/wakeup"
)

const (
	// maxObstacleTime is how long scale-down waits for a node that is down or does not answer. It
	// is enough for a pod to restart.
	maxObstacleTime = time.Minute
	// quietObstacleTime is how long it says nothing of that: a node that has just left may look
	// down for a moment.
	quietObstacleTime = 3 * time.Second
)

// scaleDownCommand is the hook of the Helm chart. It keeps no state: each round compares the
// members with the wanted replicas, so it can be interrupted and run again at any time.
func (a commands) scaleDownCommand() *ffcli.Command {
	var (
		set                  statefulSet
		current              int
		yes, skipUnreachable bool
		wait                 time.Duration
	)
	c, node := nodeCommand("scale-down", "STATEFULSET --replicas NUMBER [-a HOST:PORT] --yes",
		"Decommission the nodes that a StatefulSet is about to remove.")
	c.LongHelp = `The members STATEFULSET-0, STATEFULSET-1 and so on stay, up to --replicas of them. Those
with higher numbers leave, and the command returns when their data has moved. Members with
other names stay. It is safe to repeat.`
	fs := c.FlagSet
	fs.IntVar(&set.replicas, "replicas", 0, "`NUMBER` of the pods that stay")
	fs.IntVar(&current, "current-replicas", 0, "`NUMBER` of the pods now, for --skip-unreachable")
	fs.BoolVar(&skipUnreachable, "skip-unreachable", false,
		"succeed if the cluster cannot be asked, and --current-replicas\nis at most --replicas; without it, if the host of -a does not exist")
	fs.DurationVar(&wait, "wait", 24*time.Hour, "`DURATION` how long to wait for the nodes to leave; they\ncontinue after that")
	fs.BoolVar(&yes, "yes", false, "do it")
	c.Exec = func(ctx context.Context, args []string) error {
		names, err := parseInterspersed(fs, args)
		if err != nil {
			return err
		}
		if len(names) != 1 || set.replicas < 1 {
			return errors.New("name the StatefulSet and how many pods stay, as in: dynaring cluster scale-down dynaring --replicas 3")
		}
		set.name = names[0]
		t, err := node.Target()
		if skipUnreachable && set.keepsAllPods(ctx, current, node.Node, net.DefaultResolver.LookupHost) {
			if err == nil {
				err = t.Explain(CheckServing(ctx, t, 0))
			}
			if err != nil && ctx.Err() == nil {
				fmt.Fprintf(a.Stdout, "skipped, as no pod is to go and the cluster cannot be asked: %v\n", err)
				return nil
			}
		}
		if err != nil {
			return err
		}
		s := scaleDown{set: set, target: t, confirmed: yes, out: a.Stdout}
		return s.run(ctx, time.Now().Add(wait))
	}
	return c
}

// statefulSet is the wanted state of a StatefulSet, whose pods are named NAME-0, NAME-1 and so on.
type statefulSet struct {
	name     string
	replicas int
}

// podOrdinal returns the number of a member, if it is one of the set's pods.
func (set statefulSet) podOrdinal(member string) (int, bool) {
	suffix, ours := strings.CutPrefix(member, set.name+"-")
	ordinal, err := strconv.Atoi(suffix)
	return ordinal, ours && err == nil && ordinal >= 0 && strconv.Itoa(ordinal) == suffix
}

// deletes reports whether a member is one of the set's pods, and is not among those that stay.
func (set statefulSet) deletes(member string) bool {
	ordinal, ours := set.podOrdinal(member)
	return ours && ordinal >= set.replicas
}

// checkHasMember fails if none of the set's pods is a member: the name or the cluster is wrong.
func (set statefulSet) checkHasMember(s report.Status) error {
	var names []string
	for _, m := range s.Members {
		if _, ours := set.podOrdinal(m.Name); ours {
			return nil
		}
		names = append(names, m.Name)
	}
	return fmt.Errorf("no member is called %s-NUMBER: check the name of the StatefulSet, and -a. The members are %s",
		set.name, strings.Join(names, ", "))
}

// keepsAllPods reports whether it is certain that no pod is to go. If the current number of pods
// is unknown (0), that holds only before the installation, when DNS does not know the Service at
// addr.
func (set statefulSet) keepsAllPods(ctx context.Context, current int, addr string, lookup hostLookup) bool {
	if current > 0 {
		return current <= set.replicas
	}
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return false
	}
	_, err = lookup(ctx, host)
	failure, ok := errors.AsType[*net.DNSError](err)
	return ok && failure.IsNotFound
}

// hostLookup is the type of [net.Resolver.LookupHost].
type hostLookup func(ctx context.Context, host string) ([]string, error)

// obstacle is a reason why a scale-down cannot go on, which a node's restart may remove.
type obstacle struct{ error }

// surplus returns the members that have to leave, and those of them that have yet to be told.
// It fails if the cluster cannot do without them all, so that none leaves in vain.
func (set statefulSet) surplus(s report.Status) (all, untold []string, err error) {
	var staying int
	var stayingDown, surplusDown []string
	for _, m := range s.Members {
		name, leaving, down := m.Name, m.Leaving, !m.Up()
		switch {
		case set.deletes(name):
			all = append(all, name)
			if !leaving {
				untold = append(untold, name)
			}
			if down {
				surplusDown = append(surplusDown, name)
			}
		case !leaving:
			staying++
			if down {
				stayingDown = append(stayingDown, name)
			}
		}
	}
	switch copies := s.N; {
	case len(untold) > 0 && staying < copies:
		return nil, nil, fmt.Errorf("without %s there are %d members, and the cluster keeps %d copies of every key: keep more replicas",
			strings.Join(all, ", "), staying, copies)
	case len(surplusDown) > 0:
		return nil, nil, obstacle{fmt.Errorf("%s is down, and so cannot hand over its data: start its pod again. If it is gone for good: %s",
			surplusDown[0], report.ChangeCommand("", "remove "+surplusDown[0]))}
	case len(untold) > 0 && staying-len(stayingDown) < copies:
		return nil, nil, obstacle{fmt.Errorf("%s would have to wait for %s, down now: fix that first",
			strings.Join(untold, ", "), strings.Join(stayingDown, ", "))}
	}
	return all, untold, nil
}

// scaleDown makes the surplus members of a StatefulSet leave.
type scaleDown struct {
	set       statefulSet
	target    connect.Target
	confirmed bool
	out       io.Writer
	last      report.Status // of the last round: whom to ask once target has left
	leaving   []string      // after the last round
}

// run repeats rounds until no surplus member is left, and prints each change of state. An error
// ends only the wait: a member that was told to leave goes on.
func (d *scaleDown) run(ctx context.Context, until time.Time) error {
	said, noted, unobstructed := "", map[string]bool{}, time.Now()
	for {
		leaving, err := d.runRound(ctx)
		for _, note := range d.notes() {
			if !noted[note] {
				noted[note] = true
				fmt.Fprintln(d.out, note)
			}
		}
		_, mayPass := errors.AsType[obstacle](err)
		state := "leaving: " + strings.Join(leaving, ", ")
		switch {
		case err == nil && len(leaving) == 0:
			fmt.Fprintf(d.out, "done: no pod from %s-%d on is a member\n", d.set.name, d.set.replicas)
			return nil
		case err == nil:
			unobstructed = time.Now()
		case mayPass && d.confirmed && time.Since(unobstructed) < maxObstacleTime:
			state = "waiting: " + err.Error()
		default:
			return err
		}
		if !time.Now().Before(until) {
			return fmt.Errorf("not done in time, run this again: still %s", state)
		}
		if state != said && (err == nil || time.Since(unobstructed) > quietObstacleTime) {
			said = state
			fmt.Fprintln(d.out, state)
		}
		if wakeup.Sleep(ctx, settledEvery) != nil {
			return ctx.Err()
		}
	}
}

// runRound tells the surplus members to leave, and returns those that are still members. It has a
// connection of its own: the address may be a Service that leads to a leaving node, which waits for
// its clients to disconnect.
func (d *scaleDown) runRound(ctx context.Context) ([]string, error) {
	client, s, err := reachMember(ctx, d.target, d.last, d.set.deletes)
	if err != nil {
		return nil, d.explainError(err)
	}
	defer client.Close()
	if len(d.last.Members) == 0 {
		if err := d.set.checkHasMember(s); err != nil {
			return nil, err
		}
	}
	d.last = s
	all, untold, err := d.set.surplus(s)
	if err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(untold, func(name string) bool { return slices.Contains(d.leaving, name) && isStaying(ctx, client, name) }); i >= 0 {
		return nil, errStays(untold[i])
	}
	if err := d.checkRoom(ctx, client, untold); err != nil {
		return nil, err
	}
	if len(all) > 0 && !d.confirmed {
		fmt.Fprintf(d.out, "These would leave: %s\n", strings.Join(all, ", "))
		return nil, errNotConfirmed
	}
	for _, name := range untold {
		if err := client.Do(ctx, "DCLUSTER", "LEAVE", name).Err(); err != nil {
			return nil, d.explainError(err)
		}
	}
	d.leaving = all
	return all, nil
}

// isStaying reports whether the last word on a member's leave is its cancellation. A node that has just
// been reached may simply not know of the leave yet.
func isStaying(ctx context.Context, client *redis.Client, name string) (stays bool) {
	reply, _ := client.Do(ctx, "DCLUSTER", "HISTORY").Result()
	events, _ := report.ParseRecords(reply)
	for _, e := range events {
		if kind := e.Text("kind"); e.Text("name") == name && (kind == "leave" || kind == "stay") {
			stays = kind == "stay"
		}
	}
	return stays
}

// checkRoom fails if the data of all these members together would fill a disk, so that none leaves in vain.
func (d *scaleDown) checkRoom(ctx context.Context, client *redis.Client, leavers []string) error {
	var words []any
	for _, name := range leavers {
		words = append(words, "LEAVE", name)
	}
	if len(words) == 0 {
		return nil
	}
	plan, err := fetchPlan(ctx, client, words)
	if err != nil {
		return d.explainError(err)
	}
	if full := fullDisks(plan); full != "" {
		return fmt.Errorf("without %s the disk would be full at %s: keep more replicas, enlarge the volumes or delete keys. "+
			"To go on all the same, have each leave with --force, and repeat this", strings.Join(leavers, ", "), full)
	}
	return nil
}

// notes returns what the operator has to know of the leaves: that they wait for full disks, or that a
// pod which is to stay still leaves, as after a scale-down that was given up.
func (d *scaleDown) notes() (notes []string) {
	for _, f := range d.last.LackOfRoom() {
		notes = append(notes, f.String())
	}
	for _, m := range d.last.Members {
		if _, ours := d.set.podOrdinal(m.Name); ours && m.Leaving && !d.set.deletes(m.Name) {
			notes = append(notes, fmt.Sprintf("WARNING: the pod %s stays, but its node is leaving. To keep it: %s",
				m.Name, report.ChangeCommand("", "leave "+m.Name+" --cancel")))
		}
	}
	return notes
}

// explainError rewords the error of a request, and marks it as an obstacle unless it is a refusal.
func (d *scaleDown) explainError(err error) error {
	if starting(err) {
		return obstacle{d.target.Explain(err)}
	}
	return d.target.Explain(err)
}
