package sim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/replica/knobs"
	"github.com/dynaring/dynaring/storage/version"
)

// Result is what a run found.
type Result struct {
	Steps  []Step
	Ops    []*Op
	Broken []string
	// Changes counts the membership changes that took effect, by kind.
	Changes  map[string]int
	Users    *UserHistory
	Verdicts Verdicts

	settled []time.Duration // after each round
	members []string        // in the end
}

// Do executes the run, within a bubble. It fails if the cluster could not be run to the end.
// Invariant violations are not errors: they are in the result.
func (r Run) Do(log *Log) (res Result, err error) {
	r.Knobs = cmp.Or(r.Knobs, knobs.Default())
	r.verdicts = Verdicts{}
	res.Verdicts = r.verdicts
	c := NewCluster(Options{
		Seed: r.Seed, SyncLow: r.SyncHigh / 10, SyncHigh: r.SyncHigh, Lying: r.Lying, Older: r.Older, Tables: r.SyncHigh == 0 && !r.Chaos.Disks,
		WAN: r.Sites.Delay, SuspendAfter: r.Sites.SuspendAfter, Knobs: r.Knobs,
		Configure: func(_ string, cfg *config.Config) {
			cfg.N, cfg.R, cfg.W, cfg.Durability, cfg.ClockMax = r.N, r.R, r.W, r.Durability, manyPairs
			cfg.Placement = r.Placement
			if r.Sabotage != nil {
				r.Sabotage(cfg)
			}
		},
	})
	c.Log = log
	defer func() { err = errors.Join(err, c.Close()) }()
	if err := r.Sites.form(c, r.names()); err != nil {
		return res, err
	}
	h := NewHistory()
	r.Load.Known = make(map[string]map[string][]version.Context)
	res.Users = &UserHistory{clock: h, calm: r.Calm && r.Sites.Nodes == nil && len(r.Chaos.Join) == 0 && !r.Chaos.Change}
	logins := newLogins(c, h)
	for round := range r.Rounds {
		steps, err := r.runWithFaults(c, h, res.Users, logins, round)
		res.Steps = append(res.Steps, steps...)
		if err == nil {
			err = c.Repair()
		}
		if err == nil {
			err = res.Users.listAll(c)
		}
		if err == nil {
			err = c.AwaitSettled()
		}
		if res.Ops = h.Ops(); err != nil {
			return res, err
		}
		res.settled = append(res.settled, h.Since())
		time.Sleep(r.Pause)
	}
	res.Changes = c.changes(r.Nodes)
	if r.Sites.Home { // so that any node may consume
		if err := errors.Join(c.operate("SITE", "HOME", "none", "DATABASES", "0"), c.AwaitSettled()); err != nil {
			return res, err
		}
		time.Sleep(15 * time.Second) // fields that expired during a move are removed now, and not during the audit
	}
	awaitFieldExpiries(h)
	r.Sites.excuseLost(h.Ops())
	missed, err := r.checkDelivered(c, h)
	missed = append(missed, r.checkLogins(logins)...)
	if err == nil {
		err = c.AwaitSettled()
	}
	if err != nil {
		return res, err
	}
	res.Broken, err = r.audit(c, h, r.rules(res.settled...))
	res.Ops, res.members = h.Ops(), c.Names()
	res.Broken = slices.Concat(missed, res.Broken, r.checkHistory(res), res.Users.check(r.verdicts))
	return res, err
}

// checkHistory returns the violations that the clients' operations show.
func (r Run) checkHistory(res Result) []string {
	rules := r.rules(res.settled...)
	rules.Suspends = r.Sites.SuspendAfter < time.Hour || slices.ContainsFunc(res.Steps, func(s Step) bool { return strings.Contains(s.Fault, "suspend") })
	rules.Hubs = hubSpans(r.names(), res.Steps)
	c := checker{Rules: rules}
	if r.Pace == single {
		c.checkSingleFaults(r.Nodes, res.Steps, res.Ops)
	} else if rules.Durable {
		for _, names := range r.stayingBySite() {
			markStrict(r.N, names, res.Steps, res.Ops)
		}
	}
	for _, s := range res.Steps {
		if name, starts := strings.CutPrefix(s.Fault, "start "); starts && r.Sites.Late != "" && siteOf(name) == r.Sites.Late {
			rules.Loads = map[string]time.Duration{r.Sites.Late: s.At}
		}
	}
	c.clocksConfirmed(r.names(), res.Steps, res.Ops)
	return slices.Concat(c.violations, Check(rules, res.Ops), r.writable(res), r.undisturbed(res))
}

// awaitFieldExpiries waits until the workload's fields have expired. Their removals are writes, which must not
// be in flight when the nodes stop for the audit.
func awaitFieldExpiries(h *History) {
	for _, o := range h.Ops() {
		if o.expiresField() && o.TTL < farAhead {
			time.Sleep(o.TTL + 2*time.Second - h.Since())
		}
	}
}

// writable checks the invariant of write availability.
func (r Run) writable(res Result) []string {
	if r.Load.Transactional || r.Load.Scripted { // their writes are not blind (exception: commands that read first)
		return nil
	}
	c := checker{Rules: r.rules()}
	for _, names := range r.stayingBySite() {
		c.N = min(r.N, len(names)+len(r.Chaos.Join))
		steady := slices.DeleteFunc(slices.Clone(names), func(name string) bool {
			return !slices.Contains(res.members, name) || slices.ContainsFunc(res.Steps, func(s Step) bool { return s.losesDisk() == name })
		})
		c.writable(names, steady, res.Steps, res.Ops)
	}
	return c.violations
}

// undisturbed checks the invariant of planned changes, in runs without faults.
func (r Run) undisturbed(res Result) []string {
	if !r.Calm {
		return nil
	}
	c := checker{Rules: r.rules()}
	staying := slices.DeleteFunc(r.staying(), func(name string) bool { return !slices.Contains(res.members, name) })
	c.undisturbed(staying, res.Ops)
	if r.Sites.Nodes != nil && len(r.Chaos.Join) == 0 && !r.Chaos.Change {
		c.local(2*r.Sites.Delay, staying, res.Ops)
	}
	return c.violations
}

// changesUsers reports whether users are changed in the run. A stale copy that is not recognized has forgotten
// its votes (exception: outdated copy), and a lost site may take a majority with it (exception: lost majority).
func (r Run) changesUsers() bool { return !r.Chaos.Rollback && r.Sites.Lost == "" }

// names returns the nodes that are there from the beginning, and those of a late site.
func (r Run) names() []string { return r.Sites.names(r.Nodes) }

// staying returns these nodes without those of a site that comes or goes.
func (r Run) staying() []string {
	if site := r.Sites.changing(); site != "" {
		return outsideSite(site, r.names())
	}
	return r.names()
}

// stayingBySite returns the staying nodes by the names of their sites.
func (r Run) stayingBySite() map[string][]string {
	sites := map[string][]string{}
	for _, name := range r.staying() {
		sites[siteOf(name)] = append(sites[siteOf(name)], name)
	}
	return sites
}

// runWithFaults runs the workload and the faults concurrently. It returns the faults.
func (r Run) runWithFaults(c *Cluster, h *History, users *UserHistory, logins *logins, round int) (done []Step, err error) {
	rng := rand.New(rand.NewPCG(r.Seed, 1+uint64(round)))
	chaos := r.Chaos
	if round > 0 {
		chaos.Wipe, chaos.Join = chaos.Again && round == 1, nil
	}
	var steps []Step
	switch {
	case r.Calm:
		steps = inOrder(append(Joins(rng, r.Length, chaos.Join), clockJumps(rng, r.Length, r.names(), chaos.Skews)...))
	case r.Pace == single:
		steps = planSingleFaults(rng, r.names(), r.Length)
	case r.Load.Hub != "":
		steps = planHubCuts(rng, r.names(), r.Load.Hub, r.Length, r.Pace)
	default:
		clients := make([]string, r.Load.Clients)
		for i := range clients {
			clients[i] = fmt.Sprintf("c%d", i+1)
		}
		steps = Plan(rng, c.Names(), clients, r.Length, r.Pace, chaos)
	}
	if chaos.Change {
		steps = changes(r.Seed, r.Length, c.Names(), steps, r.Calm)
	}
	steps = r.Sites.plan(rng, steps, r.Length, r.Pace)
	if r.WrongClock > 0 {
		steps = withWrongClock(rng, steps, r.names()[r.Seed%3], r.Length, r.WrongClock)
	}
	ctx, cancel := context.WithTimeout(context.Background(), r.Length)
	defer cancel()
	load := r.Load
	load.Round, load.Wanes, load.SkipTTL = round, round < r.Rounds-1, chaos.Skews > 0
	var clients sync.WaitGroup
	defer clients.Wait()
	clients.Go(func() { load.Run(ctx, c, h) })
	clients.Go(func() { logins.run(ctx, r.Seed+uint64(round), r.Length) })
	if r.changesUsers() {
		clients.Go(func() { users.run(ctx, c, r.Seed+uint64(round), r.Length) })
	}
	begin := h.Since()
	for _, s := range steps {
		time.Sleep(begin + s.At - h.Since())
		c.Reap()
		s.At = h.Since()
		err := c.Fault(s.Fault)
		s.Took = h.Since() - s.At
		done = append(done, s)
		if err != nil {
			cancel()
			return done, err
		}
	}
	return done, nil
}

// audit stops the converged cluster and checks every disk, before any read could repair it.
// Then it restarts all nodes, reads everything, and checks the disks again.
func (r Run) audit(c *Cluster, h *History, rules Rules) (broken []string, err error) {
	before, err := c.stopAndRead()
	if err != nil {
		return nil, err
	}
	held := before.Merged()
	broken = Audit(rules, before, h.Ops(), time.Now().UnixMilli())
	if err := c.Repair(); err != nil {
		return broken, err
	}
	time.Sleep(r.Linger)
	seen, err := r.finalReads(c, h, held)
	if broken = append(broken, seen...); err != nil {
		return broken, err
	}
	if err := c.AwaitSettled(); err != nil {
		return broken, err
	}
	after, err := c.stopAndRead()
	if err != nil {
		return broken, err
	}
	now := time.Now().UnixMilli()
	broken = append(broken, Audit(rules, after, h.Ops(), now)...)
	broken = append(broken, unchanged(held, after.Merged(), now)...)
	if r.Linger >= collectionLimit {
		broken = append(broken, uncollected(after.Merged(), now)...)
	}
	return broken, nil
}

// stopAndRead stops all nodes cleanly and reads their disks. They stop at one moment, or those that are left would
// go on with background writes, such as sweeps, which the first ones miss.
func (c *Cluster) stopAndRead() (Holdings, error) {
	if siteOf(c.Names()[0]) != "" {
		c.awaitQuietDisks()
	}
	for _, name := range c.Names() {
		c.beginStop(name)
	}
	for _, name := range c.Names() {
		if err := c.Stop(name); err != nil {
			return nil, err
		}
	}
	return ReadDisks(c)
}

// awaitQuietDisks waits, for some seconds at most, until no node has written for longer than a write takes to reach
// another site. A sweep can begin after the cluster has settled, and a node that stops does not wait for other sites.
func (c *Cluster) awaitQuietDisks() {
	logged := func() (bytes int) {
		for _, name := range c.Names() {
			bytes += int(c.Node(name).Disk.Logged())
		}
		return bytes
	}
	for range 20 {
		before := logged()
		if time.Sleep(settlePoll); logged() == before {
			return
		}
	}
}

// Repair ends all faults: every node runs, is reachable, and serves.
func (c *Cluster) Repair() error {
	c.Net.Heal()
	c.Net.ReleaseTo("")
	c.Reap()
	for _, name := range c.Names() {
		c.Net.Thaw(name)
		n := c.Node(name)
		n.SetSkew(0)
		if n.Running() {
			if err := c.Ended(name); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
			continue
		}
		if err := c.Start(name); err != nil {
			return err
		}
	}
	return c.AwaitReady()
}
