package identity

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/fencing"
	"github.com/dynaring/dynaring/ring/gossip"
	"github.com/dynaring/dynaring/ring/mesh"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/wakeup"
)

const (
	checkTimeout = time.Second // for the answers of members that may be down
	checkPoll    = 5 * time.Millisecond
)

// CheckOptions configure [CheckStartup].
type CheckOptions struct {
	Storage        storage.Options // of the data directory
	Addr, PeerAddr string          // where clients and other nodes reach this process
	Lock           *HostLock
	// RejoinAfterLeave treats the directory of a node that has left the cluster as a stale copy, so
	// that it joins as a new node. Such a node has handed over all that it had.
	RejoinAfterLeave bool
	// PeerOptions returns the options for connecting to other nodes as self.
	PeerOptions func(self peer.Identity) peer.Options
	// AnswerClients tells clients that the member name is loading, until ctx ends. It is called
	// only if the check takes long.
	AnswerClients func(ctx context.Context, name string)
	Logger        *slog.Logger
}

// Startup is the result of the startup check.
type Startup struct {
	start  fencing.Start // of this process
	Name   string        // of the member; "" if the directory is new
	Stale  bool          // the directory is a stale copy: rejoin as if the disk had been lost
	insist bool          // it may be a stale copy, but too few members confirm that: keep the data
}

// answers collects the members' verdicts, by name.
type answers struct {
	mu       sync.Mutex
	verdicts map[string]fencing.Verdict
	taken    fencing.Answer // the last refusal because another process has this identity
}

// dirState is what the startup check reads from a data directory.
type dirState struct {
	self   peer.Identity
	record fencing.Record
	was    gossip.Meta       // its addresses at the last run
	others map[string]string // the other members' peer addresses, by name
	inSite []string          // those of others that are in the member's site; nil without sites
	left   bool              // the member has left the cluster
	old    bool              // the last start ended with an OutdatedError
	// oldest is the newest protocol version of the oldest member, as it was last known.
	oldest peer.Version
}

// CheckStartup determines, without changing the data directory, whether another process acts as
// this member and whether the directory is a stale copy. It fails with a *CopyError if the
// other process does not end within takeoverGrace, and with ctx's error if ctx ends. It also fails an
// upgrade that would leave a running member behind.
func CheckStartup(ctx context.Context, o CheckOptions) (Startup, error) {
	s := Startup{start: newStart()}
	var dir dirState
	err := storage.Inspect(o.Storage, func(v storage.View) (err error) {
		dir, err = readDirState(v)
		return err
	})
	if s.Name = dir.self.Name; err != nil || s.Name == "" {
		return s, nil // storage.Open says what is wrong with a directory
	}
	if s.Stale = dir.left && o.RejoinAfterLeave; s.Stale {
		o.Logger.Info("this node had left the cluster: dropping its old data, and joining as a new node", "name", s.Name)
		return s, nil
	}
	c := &check{opt: o, name: s.Name, alone: len(dir.others) == 0, ctx: ctx, began: time.Now()}
	defer c.end()
	if err := c.lockHost(dir); err != nil {
		return s, err
	}
	answered, err := c.askMembers(&s, dir)
	if err == nil && !answered {
		err = c.probeOriginal(dir)
	}
	if err == nil && c.logged {
		c.opt.Logger.Warn("the other process with this identity has ended: continuing startup", "name", s.Name)
	}
	return s, err
}

// askMembers presents a tentative claim to the other members, and reports whether any answered.
func (c *check) askMembers(s *Startup, dir dirState) (answered bool, err error) {
	if len(dir.others) == 0 {
		return false, nil
	}
	dir.self.Start = uint64(s.start)
	claim := fencing.Claim{Start: s.start, After: dir.record.Starts.Current(), Addr: c.opt.Addr, DryRun: true}
	found := answers{verdicts: map[string]fencing.Verdict{}}
	o := c.opt.PeerOptions(dir.self)
	o.OnConnect = func(who peer.Identity, _ peer.Version, ask mesh.AskFunc) error {
		return found.collect(dir.record.Starts, claim, who, ask)
	}
	p := peer.New(o, nil)
	p.SetPeers(dir.others)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- p.Run(ctx) }()
	patience := checkTimeout
	// With --compatible-with, an upgrade raises only the oldest version.
	upgrades := peer.Version(dir.was.Newest) < o.Speaks.Newest || peer.Version(dir.was.Oldest) < o.Speaks.Oldest
	if dir.old || upgrades && dir.oldest < o.Speaks.Oldest {
		patience = takeoverGrace // an answer may take long, and too much depends on it
	}
	if err = c.decide(s, &found, p, dir, patience); err == nil && upgrades {
		err = checkVersions(p)
	}
	cancel()
	err = errors.Join(err, <-ended)
	return len(found.verdicts) > 0, err
}

// checkVersions fails if a running member shares no protocol version with this node. Only a release's first
// start on a directory checks that: it would end the way back. Later, one stray old member must not keep
// the others from restarting.
func checkVersions(p *peer.Peers) error {
	for _, s := range p.Stats() {
		if s.OtherVersion {
			return fmt.Errorf("this release is not compatible with member %s. The data directory is unchanged: start the old release again, "+
				"and first upgrade all members to %s, without --compatible-with; or stop all members, and then start them with this release (%s)", s.Name, peer.OldestRelease, s.Incompatible)
		}
	}
	return nil
}

// readDirState reads the directory's identity and the members that it knows.
func readDirState(v storage.View) (dirState, error) {
	dir := dirState{others: map[string]string{}}
	h, err := gossip.StoredHistory(v)
	if err != nil || h.Len() == 0 {
		return dir, err
	}
	members, err := gossip.StoredMembers(v)
	if err != nil {
		return dir, err
	}
	actor, err := v.Actor()
	if err != nil {
		return dir, err
	}
	if dir.record, err = storedRecord(v); err != nil {
		return dir, err
	}
	last, err := v.GetMeta(outdatedKey)
	if err != nil {
		return dir, err
	}
	dir.old = len(last) > 0 && bytes.Equal(last, dir.record.Encode())
	dir.self = peer.Identity{Cluster: h.Cluster(), Name: joinedAs(h, actor.ID), Actor: actor.ID}
	r := replayIfNeeded(h, actor.ID)
	gone, removed := r.Removed(actor.ID)
	dir.left = removed && gone.By == gone.Name // alone or with its site, rather than removed by another member
	dir.was = members[dir.self.Name]
	dir.oldest = peer.Newest
	for name, m := range members {
		dir.oldest = min(dir.oldest, peer.Version(m.Newest))
		if name != dir.self.Name && m.PeerAddr != "" {
			dir.others[name] = m.PeerAddr
			if r.HasOtherSites() && r.SiteOf(name) == r.SiteOf(dir.self.Name) {
				dir.inSite = append(dir.inSite, name)
			}
		}
	}
	return dir, nil
}

// replayIfNeeded returns the history's ring if the actor may have left, or the cluster may have sites.
// Otherwise it returns nil, which saves most starts a replay.
func replayIfNeeded(h *ring.History, actor uint64) *ring.Ring {
	if !slices.ContainsFunc(h.Events(), func(e ring.Event) bool {
		return e.Kind == ring.Remove && e.By == actor || e.Kind == ring.AddSite || e.Kind == ring.Snapshot
	}) {
		return nil
	}
	r, _ := ring.Replay(h) // gossip says what is wrong with a history
	return r
}

// errAsked closes a connection once the member has answered the claim.
var errAsked = errors.New("the startup check is done with this connection")

func (f *answers) collect(past fencing.History, c fencing.Claim, who peer.Identity, ask mesh.AskFunc) error {
	verdict, a, err := presentClaim(past, c, ask)
	if err != nil {
		return err
	}
	f.add(who.Name, verdict, a)
	return errAsked
}

func (f *answers) add(name string, v fencing.Verdict, a fencing.Answer) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.verdicts[name] = v
	if v == fencing.Duplicate {
		f.taken = a
	}
}

// count returns how many members gave each refusing verdict.
func (f *answers) count() (taken, older, passed int, by fencing.Answer) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for v := range maps.Values(f.verdicts) {
		switch v {
		case fencing.Duplicate:
			taken++
		case fencing.Stale:
			older++
		case fencing.Superseded:
			passed++
		}
	}
	return taken, older, passed, f.taken
}

// findStale reports whether a majority of some members has found the directory stale, and whether one
// still may.
func (f *answers) findStale(members []string) (found, possible bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	older, silent := 0, 0
	for _, name := range members {
		if v, answered := f.verdicts[name]; !answered {
			silent++
		} else if v == fencing.Stale {
			older++
		}
	}
	return fencing.MustRejoinEmpty(older, len(members)), fencing.MustRejoinEmpty(older+silent, len(members))
}

// decide waits until the verdicts are conclusive, and records the outcome in s. It waits for
// silent members no longer than patience. A majority within the member's site is conclusive too: the
// other sites may be away, or may have missed the directory's later starts.
func (c *check) decide(s *Startup, found *answers, p *peer.Peers, dir dirState, patience time.Duration) error {
	began, others := time.Now(), slices.Collect(maps.Keys(dir.others))
	for ; c.ctx.Err() == nil; c.pause(checkPoll) {
		stale, mayBeStale := found.findStale(others)
		staleInSite, mayBeStaleInSite := found.findStale(dir.inSite)
		taken, older, passed, by := found.count()
		silent := slices.ContainsFunc(p.Stats(), func(s peer.Stats) bool { return s.Class == peer.Foreground && s.Dials == 0 })
		late := time.Since(began)
		if late > checkTimeout {
			c.answerClients()
		}
		switch {
		case taken > 0:
			if err := c.waitForOtherProcess(by.Addr); err != nil {
				return err
			}
			continue
		case passed > 0 || stale || staleInSite:
			s.Stale = true
			c.opt.Logger.Warn("this data directory is a stale copy: rejoining as if the disk had been lost, and fetching the current data from the other members")
		case older > 0 && (mayBeStale || mayBeStaleInSite) && late < takeoverGrace:
			continue // the missing answers may still decide it
		case older > 0:
			s.insist = true
			c.opt.Logger.Warn("this data directory may be a stale copy, but too few members answer to confirm it: keeping its data, so deleted keys may come back")
		case silent && late < patience:
			continue
		}
		return nil
	}
	return c.ctx.Err()
}

// check is the state of one startup check. If the check takes long, clients are answered
// meanwhile.
type check struct {
	opt    CheckOptions
	name   string // of the member
	alone  bool   // the cluster has no other members
	ctx    context.Context
	began  time.Time
	logged bool // the wait for another process has been logged

	answers sync.WaitGroup
	stop    context.CancelFunc // ends answers; nil: clients are not being answered yet
}

// waitForOtherProcess records that another process at addr still acts as this member. It
// returns an error once takeoverGrace has passed, or ctx has ended.
func (c *check) waitForOtherProcess(addr string) error {
	if time.Since(c.began) >= takeoverGrace {
		return &CopyError{Name: c.name, Dir: c.opt.Storage.Dir, Addr: addr, Alone: c.alone}
	}
	if !c.logged {
		c.logged = true
		c.opt.Logger.Warn("another process has this node's identity: waiting for it to end", "name", c.name, "addr", addr, "at most", takeoverGrace)
	}
	c.answerClients()
	return c.ctx.Err()
}

// pause waits for d, or until ctx ends.
func (c *check) pause(d time.Duration) { _ = wakeup.Sleep(c.ctx, d) }

// end stops answering clients, who queue in the listeners from now on.
func (c *check) end() {
	if c.stop != nil {
		c.stop()
		c.answers.Wait()
	}
}

// answerClients starts answering clients and health checks, unless it has started already.
func (c *check) answerClients() {
	if c.stop != nil {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	c.stop = cancel
	c.answers.Go(func() { c.opt.AnswerClients(ctx, c.name) })
}
