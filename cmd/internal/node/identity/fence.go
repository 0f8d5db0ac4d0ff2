package identity

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/ring/fencing"
	"github.com/dynaring/dynaring/ring/gossip"
	"github.com/dynaring/dynaring/ring/mesh"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage"
)

const (
	recordKey = "node/starts" // a fencing.Record of this directory
	bookKey   = "node/met"    // the fencing.Registry
	// outdatedKey holds the record of the last start that ended with an OutdatedError.
	outdatedKey = "node/old"

	// takeoverGrace is how long a node waits for another process with the same identity to end.
	// It is longer than failure detection takes.
	takeoverGrace = 10 * time.Second
)

// Options configure a [Fence].
type Options struct {
	DataDir string
	Addr    string // where clients reach this process
	Store   *storage.Store
	Mesh    *mesh.Mesh
	// HasWritten reports whether the replica has stored anything since this start.
	HasWritten func() bool
	// Stop ends the node with an error.
	Stop   func(error)
	Logger *slog.Logger
}

// Fence tracks which process acts as each member. On every new peer connection, both sides
// present a claim, and refuse a duplicate or stale process.
type Fence struct {
	opt    Options
	record fencing.Record
	before fencing.Record // the record before this start
	moved  bool           // the last process on the directory had another address, or the directory is a copy
	insist bool           // fencing.Claim.Force

	lock chan struct{} // a mutex for changes of now, held across a disk write
	now  atomic.Pointer[knowledge]
}

// knowledge is an immutable snapshot of what the claims have shown.
type knowledge struct {
	book     fencing.Registry
	claimed  map[uint64]time.Time // when each actor was entered in the book
	confirms map[uint64]bool      // the actors that knew this directory before, and accepted this start
	rivals   map[uint64]rival     // by the actor that has seen another process with this node's identity
}

// rival is another process with this node's identity.
type rival struct {
	start fencing.Start
	since time.Time
}

func (m *knowledge) clone() *knowledge {
	return &knowledge{m.book, maps.Clone(m.claimed), maps.Clone(m.confirms), maps.Clone(m.rivals)}
}

// newStart returns a random, nonzero identifier for this start.
func newStart() fencing.Start { return fencing.Start(rand.Uint64() | 1) }

// storedRecord reads a data directory's record of its starts.
func storedRecord(v gossip.Reader) (fencing.Record, error) {
	b, err := v.GetMeta(recordKey)
	if err != nil {
		return fencing.Record{}, err
	}
	return fencing.DecodeRecord(b)
}

// NewFence loads the fencing state, and durably records this start before any other node hears
// of it.
func NewFence(o Options, startup Startup) (*Fence, error) {
	r, err := storedRecord(o.Store)
	if err != nil {
		return nil, fmt.Errorf("data directory %s: %w", o.DataDir, err)
	}
	b, err := o.Store.GetMeta(bookKey)
	if err != nil {
		return nil, err
	}
	book, err := fencing.DecodeRegistry(b)
	if err != nil {
		return nil, fmt.Errorf("data directory %s: %w", o.DataDir, err)
	}
	if o.Store.Copied() || o.Store.Fresh() {
		r.Starts = nil // those starts belong to another actor
	}
	place := o.Addr + " " + o.Store.Fingerprint()
	s := &Fence{opt: o, before: r, moved: place != r.Location, insist: startup.insist, lock: make(chan struct{}, 1)}
	s.record = fencing.Record{Location: place, Starts: r.Starts.With(startup.start)}
	s.now.Store(&knowledge{book: book, claimed: map[uint64]time.Time{}, confirms: map[uint64]bool{}, rivals: map[uint64]rival{}})
	err = o.Store.PutMeta(recordKey, s.record.Encode())
	if full := (*storage.DiskFullError)(nil); errors.As(err, &full) {
		s.record.Starts = r.Starts // the node is read-only, and continues under the previous start
		return s, nil
	}
	return s, err
}

// Withdraw removes the start of a node that never ran, and that no other node has heard of.
// Otherwise a restart loop caused by a wrong setting would push the starts that the members
// know out of the bounded history, and the directory would look like a stale copy.
func (s *Fence) Withdraw() {
	if s == nil {
		return
	}
	if err := s.opt.Store.PutMeta(recordKey, s.before.Encode()); err != nil {
		s.opt.Logger.Debug("cannot remove the record of a failed start", "err", err)
	}
}

// Start returns the identifier of this start of the process.
func (s *Fence) Start() fencing.Start { return s.record.Starts.Current() }

// SoleInstance reports whether all other members have confirmed that no other copy of this
// directory is in use, or has been since its last stop.
func (s *Fence) SoleInstance() bool {
	v := s.opt.Mesh.View()
	if s.moved || v.Ring == nil {
		return false
	}
	confirms := s.now.Load().confirms
	for _, m := range v.Ring.Everyone() {
		if m.Name != s.opt.Mesh.Self && !confirms[m.Actor] {
			return false
		}
	}
	return true
}

// stillRuns returns a test of whether an earlier process of an actor still runs, as far as this
// node knows. next is the start that now claims the actor.
func (s *Fence) stillRuns(actor uint64, next fencing.Start) func(fencing.Holder) bool {
	return func(h fencing.Holder) bool {
		return stillRuns(s.opt.Mesh.View(), actor, h.Start, next, time.Since(s.now.Load().claimed[actor]))
	}
}

func stillRuns(v *gossip.View, actor uint64, earlier, next fencing.Start, known time.Duration) bool {
	for name, m := range v.Members {
		switch {
		case m.Actor != actor:
		case m.Start == uint64(earlier):
			return v.Alive[name]
		case m.Start == uint64(next) && v.Alive[name]:
			return false // gossip marks a new process alive only after the previous one has ended
		}
	}
	return known < takeoverGrace // gossip knows neither process yet
}

// update applies a change to a copy of the knowledge, and persists a changed book before
// publishing it. If the write fails, the node may forget which starts it has seen, which the
// other members tolerate.
func (s *Fence) update(do func(*knowledge)) {
	s.lock <- struct{}{}
	defer func() { <-s.lock }()
	old := s.now.Load()
	next := old.clone()
	do(next)
	if !maps.Equal(old.book, next.book) {
		if err := s.opt.Store.PutMeta(bookKey, next.book.Encode()); err != nil {
			s.opt.Logger.Debug("cannot persist the fencing state", "err", err)
		}
	}
	s.now.Store(next)
}

// register adopts a book that names a new process for an actor.
func (m *knowledge) register(actor uint64, book fencing.Registry) {
	if book[actor] != m.book[actor] {
		m.book, m.claimed[actor] = book, time.Now()
	}
}

// Introduce presents this start's claim to a newly connected member, and checks the member's
// own start. It returns an error if the two must not work together, or not yet.
func (s *Fence) Introduce(who peer.Identity, ask mesh.AskFunc) error {
	c := fencing.Claim{Start: s.Start(), After: s.record.Starts.Previous(), Addr: s.opt.Addr, Force: s.insist}
	verdict, a, err := presentClaim(s.record.Starts, c, ask)
	if err != nil {
		return err
	}
	if verdict == fencing.Superseded {
		return s.restartAsStale()
	}
	if verdict == fencing.Stale && !s.insist {
		if !s.opt.HasWritten() {
			return s.restartAsStale()
		}
		c.Force = true
		if verdict, a, err = presentClaim(s.record.Starts, c, ask); err != nil {
			return err
		}
	}
	if verdict != fencing.Accepted {
		return s.yield(who.Actor, a)
	}
	answer := fencing.Answer{}
	s.update(func(m *knowledge) {
		delete(m.rivals, who.Actor)
		if a.Before != 0 && !c.Force {
			m.confirms[who.Actor] = true
		}
		var book fencing.Registry
		answer, book = m.book.CheckPeer(who.Actor, a.Own, s.addrOf(who.Name), s.stillRuns(who.Actor, a.Own.Current()))
		m.register(who.Actor, book)
	})
	if answer.Refused {
		return fmt.Errorf("%s was last seen at another address or with newer data: waiting for its identity claim", who.Name)
	}
	return nil
}

// restartAsStale stops the node for a restart, whose startup check then waits longer for the
// members' verdict.
func (s *Fence) restartAsStale() error {
	why := &OutdatedError{s.opt.Mesh.Self}
	err := s.opt.Store.PutMeta(outdatedKey, s.record.Encode())
	s.opt.Stop(why)
	return errors.Join(why, err)
}

// addrOf returns where clients reach a member.
func (s *Fence) addrOf(name string) string { return s.opt.Mesh.View().Members[name].MainAddr() }

// presentClaim sends a claim to a member. If the member knows a different start that is also in
// this directory's history, it repeats the claim as a successor of that start.
func presentClaim(past fencing.History, c fencing.Claim, ask mesh.AskFunc) (fencing.Verdict, fencing.Answer, error) {
	for again := false; ; again = true {
		b, err := ask(peer.KindFencing, c.Encode())
		if err != nil {
			return 0, fencing.Answer{}, err
		}
		a, err := fencing.DecodeAnswer(b)
		verdict := past.Judge(a)
		if err != nil || verdict != fencing.Retry {
			return verdict, a, err
		}
		if again && c.After == a.LastSeen {
			return 0, a, errors.New("the member gives inconsistent answers to the identity claim")
		}
		c.After = a.LastSeen
	}
}

// yield handles a claim that an actor refused because it knows another process with this
// identity. It returns the error, and stops the node if the conflict lasts and this process is
// the one to give way.
func (s *Fence) yield(actor uint64, a fencing.Answer) error {
	why := &CopyError{Name: s.opt.Mesh.Self, Dir: s.opt.DataDir, Addr: a.Addr}
	var since time.Time
	s.update(func(m *knowledge) {
		if m.rivals[actor].start != a.LastSeen {
			m.rivals[actor] = rival{a.LastSeen, time.Now()}
		}
		since = m.rivals[actor].since
	})
	friends := 0
	for _, p := range s.opt.Mesh.Peers.Stats() {
		if p.Class == peer.Foreground && !p.Accepted && s.opt.Mesh.Peers.Up(p.Name) {
			friends++
		}
	}
	if time.Since(since) >= takeoverGrace && fencing.MustYield(s.Start(), a.LastSeen, friends) {
		s.opt.Stop(why)
	}
	return why
}

// Serve answers another member's claim.
func (s *Fence) Serve(req *peer.Request) {
	c, err := fencing.DecodeClaim(req.Body)
	if err != nil || uint64(c.Start) != req.From.Start {
		req.Fail(peer.CodeMalformed, "malformed identity claim")
		return
	}
	from := req.From.Actor
	go func() { // the disk must not hold up the connection's reader
		var a fencing.Answer
		if heir, ok := s.successor(req.From); ok {
			holder := s.now.Load().book[heir]
			a = fencing.RefuseSuperseded(holder, s.stillRuns(heir, c.Start)(holder))
		} else {
			s.update(func(m *knowledge) {
				var book fencing.Registry
				a, book = m.book.AnswerClaim(from, c, s.stillRuns(from, c.Start))
				m.register(from, book)
			})
		}
		a.Own = slices.Clone(s.record.Starts)
		req.Reply(a.Encode())
	}()
}

// successor returns the actor that has replaced a former member under the same name.
func (s *Fence) successor(of peer.Identity) (actor uint64, ok bool) {
	v := s.opt.Mesh.View()
	m, member := v.Ring.SiteOf(of.Name).Member(of.Name)
	return m.Actor, member && m.Actor != of.Actor && joinedAs(v.History, of.Actor) == of.Name
}
