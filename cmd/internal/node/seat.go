package node

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/replica/peer"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/fencing"
	"github.com/dynaring/dynaring/ring/gossip"
	"github.com/dynaring/dynaring/storage"
)

// This file sees to it that this process is the only one that acts as its member, and that the other
// members are who they say. Package fencing decides; survey.go asks the others before the start.

const (
	recordKey = "node/starts" // a fencing.Record of this directory
	bookKey   = "node/met"    // the fencing.Book
	// oldKey holds the record of the last start that ended with an OutdatedError.
	oldKey = "node/old"

	// seatGrace is how long a node waits for another process to end that acts as the same member. It is
	// more than the members need to notice that one has died.
	seatGrace = 10 * time.Second
)

// CopyError: another process acts as the same member, on the data directory of which this one is a
// copy; or on a copy of this one.
type CopyError struct {
	Name, Dir, Addr string
	Alone           bool // the cluster has no other members
}

func (e *CopyError) Error() string {
	lacks, fork := "", "in a cluster of its own: run dynaring fork WORD %s for the copies of all nodes, with the same word, and start them with their own --join"
	if e.Alone {
		lacks, fork = ". This one lacks what was written to the other one since they were copied", "as a database of its own: run dynaring fork WORD %s, and start it again"
	}
	return fmt.Sprintf("%s is a copy of the data directory of %s, which runs at %s. Or that one is the copy, and was started while this node was down. "+
		"Only one of them can run. To have this one run, stop the other one, and start this one again%s. If this is the copy, it can also run "+fork,
		e.Dir, e.Name, e.Addr, lacks, e.Dir)
}

// OutdatedError: the data directory is an old copy, which was noticed only after the start. The node
// can be started again at once, and will do what is right.
type OutdatedError struct{ Name string }

func (e *OutdatedError) Error() string {
	return "the data directory of " + e.Name + " is older than what other members have seen of it"
}

// GoesOn reports whether a node has ended with an error after which it is to be started again at once,
// and will do what it could not do before.
func GoesOn(err error) bool {
	outdated := (*OutdatedError)(nil)
	return errors.As(err, &outdated) || errors.Is(err, storage.ErrReopen)
}

// seats is what a node knows of who acts as which member.
type seats struct {
	n       *Node
	record  fencing.Record
	before  fencing.Record // what the directory had before this start
	addr    string         // of this process, for clients
	moved   bool           // the last process on the directory had another address, or the directory is a copy
	insists bool           // fencing.Claim.Insist

	turn chan struct{} // holds a token while the following change
	now  atomic.Pointer[met]
}

// met is what has come of meeting the other members. It never changes.
type met struct {
	book     fencing.Book
	claimed  map[uint64]time.Time // when each actor was entered in the book
	confirms map[uint64]bool      // the actors that knew this directory before, and welcome this start
	rivals   map[uint64]rival     // the actors that have met another process as this member
}

// rival is another process that acts as this member.
type rival struct {
	start fencing.Start
	since time.Time
}

func (m *met) clone() *met {
	return &met{m.book, maps.Clone(m.claimed), maps.Clone(m.confirms), maps.Clone(m.rivals)}
}

// newStart returns a name for this start.
func newStart() fencing.Start { return fencing.Start(rand.Uint64() | 1) }

// storedRecord returns what a data directory keeps of its starts.
func storedRecord(v gossip.Reader) (fencing.Record, error) {
	b, err := v.GetMeta(recordKey)
	if err != nil {
		return fencing.Record{}, err
	}
	return fencing.DecodeRecord(b)
}

// takeSeat reads what the directory knows, and adds this start, on disk, before any other node hears
// of it.
func (n *Node) takeSeat(s survey) error {
	r, err := storedRecord(n.store)
	if err != nil {
		return fmt.Errorf("data directory %s: %w", n.cfg.DataDir, err)
	}
	b, err := n.store.GetMeta(bookKey)
	if err != nil {
		return err
	}
	book, err := fencing.DecodeBook(b)
	if err != nil {
		return fmt.Errorf("data directory %s: %w", n.cfg.DataDir, err)
	}
	if n.store.Copied() || n.store.Fresh() {
		r.Past = nil // another actor's
	}
	addr := n.addrOf(n.listeners.plain[0])
	place := addr + " " + n.store.Birth()
	n.seats = &seats{n: n, before: r, addr: addr, moved: place != r.Place, insists: s.insist, turn: make(chan struct{}, 1)}
	n.seats.record = fencing.Record{Place: place, Past: r.Past.With(s.start)}
	n.seats.now.Store(&met{book: book, claimed: map[uint64]time.Time{}, confirms: map[uint64]bool{}, rivals: map[uint64]rival{}})
	err = n.store.PutMeta(recordKey, n.seats.record.Encode())
	if full := (*storage.DiskFullError)(nil); errors.As(err, &full) {
		n.seats.record.Past = r.Past // it can only be read, and goes on as the process before
		return nil
	}
	return err
}

// withdraw takes back the start of a node that was not run, as no other node has heard of it. Otherwise
// one that is started again and again with a mistake in its settings would forget the starts that the
// others know, and be taken for an old copy.
func (s *seats) withdraw() {
	if s == nil {
		return
	}
	if err := s.n.store.PutMeta(recordKey, s.before.Encode()); err != nil {
		s.n.log.Debug("a start that nobody has heard of is remembered", "err", err)
	}
}

func (s *seats) start() fencing.Start { return s.record.Past.Now() }

// certain returns how to find out whether the directory's actor belongs to this process alone; nil if
// it is new.
func (n *Node) certain() func() bool {
	if n.store.Fresh() || n.store.Copied() {
		return nil
	}
	return n.seats.alone
}

// alone reports whether all other members know that no other copy of this directory is in use, or was
// since its last stop.
func (s *seats) alone() bool {
	v := s.n.gossip.View()
	if s.moved || v.Ring == nil {
		return false
	}
	confirms := s.now.Load().confirms
	for _, m := range v.Ring.Members() {
		if m.Name != s.n.cfg.Name && !confirms[m.Actor] {
			return false
		}
	}
	return true
}

// runs reports whether a process that was met earlier still runs, as far as this node knows. next is
// the start that now claims the same actor.
func (s *seats) runs(actor uint64, next fencing.Start) func(fencing.Holder) bool {
	return func(h fencing.Holder) bool {
		return runs(s.n.gossip.View(), actor, h.Start, next, time.Since(s.now.Load().claimed[actor]))
	}
}

func runs(v *gossip.View, actor uint64, earlier, next fencing.Start, known time.Duration) bool {
	for name, m := range v.Members {
		switch {
		case m.Actor != actor:
		case m.Start == uint64(earlier):
			return v.Alive[name]
		case m.Start == uint64(next) && v.Alive[name]:
			return false // gossip takes a new process for alive only when the one before has ended
		}
	}
	return known < seatGrace // gossip does not tell of it yet
}

// change changes what is known, and puts a new book on disk first. If that fails the node may forget
// whom it has met, which the others can cope with.
func (s *seats) change(do func(*met)) {
	s.turn <- struct{}{}
	defer func() { <-s.turn }()
	old := s.now.Load()
	next := old.clone()
	do(next)
	if !maps.Equal(old.book, next.book) {
		if err := s.n.store.PutMeta(bookKey, next.book.Encode()); err != nil {
			s.n.log.Debug("this node may forget whom it has met", "err", err)
		}
	}
	s.now.Store(next)
}

// enter notes in m which process acts as an actor from now on.
func (m *met) enter(actor uint64, book fencing.Book) {
	if book[actor] != m.book[actor] {
		m.book, m.claimed[actor] = book, time.Now()
	}
}

// introduce shows this start to a member that this node has just connected to, and looks at the
// member's own. It returns an error if the two must not work together, or not yet.
func (s *seats) introduce(who peer.Identity, ask func(kind uint8, body []byte) ([]byte, error)) error {
	c := fencing.Claim{Start: s.start(), After: s.record.Past.Last(), Addr: s.addr, Insist: s.insists}
	verdict, a, err := show(s.record.Past, c, ask)
	if err != nil {
		return err
	}
	if verdict == fencing.Passed {
		return s.outdated()
	}
	if verdict == fencing.Older && !s.insists {
		if written := s.n.replica.Stats(); written.Writes+written.Ingested == 0 {
			return s.outdated()
		}
		c.Insist = true
		if verdict, a, err = show(s.record.Past, c, ask); err != nil {
			return err
		}
	}
	if verdict != fencing.Welcome {
		return s.yield(who.Actor, a)
	}
	answer := fencing.Answer{}
	s.change(func(m *met) {
		delete(m.rivals, who.Actor)
		if a.Before != 0 && !c.Insist {
			m.confirms[who.Actor] = true
		}
		var book fencing.Book
		answer, book = m.book.Shown(who.Actor, a.Own, s.addrOf(who.Name), s.runs(who.Actor, a.Own.Now()))
		m.enter(who.Actor, book)
	})
	if answer.Refused {
		return fmt.Errorf("%s was met elsewhere, or with newer data: it has to show itself first", who.Name)
	}
	return nil
}

// outdated ends this node so that it is started again, and then waits for what the others say.
func (s *seats) outdated() error {
	why := &OutdatedError{s.n.cfg.Name}
	err := s.n.store.PutMeta(oldKey, s.record.Encode())
	s.n.end(why)
	return errors.Join(why, err)
}

// addrOf returns where clients reach a member.
func (s *seats) addrOf(name string) string { return s.n.gossip.View().Members[name].Addr }

// show shows a claim to a member, and again if the directory has had the start that the member knows.
func show(past fencing.History, c fencing.Claim, ask func(kind uint8, body []byte) ([]byte, error)) (fencing.Verdict, fencing.Answer, error) {
	for again := false; ; again = true {
		b, err := ask(wire.KindFencing, c.Encode())
		if err != nil {
			return 0, fencing.Answer{}, err
		}
		a, err := fencing.DecodeAnswer(b)
		verdict := past.Judge(a)
		if err != nil || verdict != fencing.Again {
			return verdict, a, err
		}
		if again && c.After == a.Met {
			return 0, a, errors.New("the member does not know what it has met")
		}
		c.After = a.Met
	}
}

// yield returns the error of a claim that an actor has refused, because it has met another process as
// this member. It ends this node if that lasts.
func (s *seats) yield(actor uint64, a fencing.Answer) error {
	why := &CopyError{Name: s.n.cfg.Name, Dir: s.n.cfg.DataDir, Addr: a.Addr}
	var since time.Time
	s.change(func(m *met) {
		if m.rivals[actor].start != a.Met {
			m.rivals[actor] = rival{a.Met, time.Now()}
		}
		since = m.rivals[actor].since
	})
	friends := 0
	for _, p := range s.n.peers.stats() {
		if p.Class == peer.Foreground && !p.Accepted && s.n.peers.Up(p.Name) {
			friends++
		}
	}
	if time.Since(since) >= seatGrace && fencing.Yields(s.start(), a.Met, friends) {
		s.n.end(why)
	}
	return why
}

// serve answers the claim of another member.
func (s *seats) serve(req *peer.Request) {
	c, err := fencing.DecodeClaim(req.Body)
	if err != nil || uint64(c.Start) != req.From.Start {
		req.Fail(wire.CodeMalformed, "a claim that cannot be read")
		return
	}
	from := req.From.Actor
	go func() { // the disk must not hold up the connection's reader
		var a fencing.Answer
		if heir, ok := s.heir(req.From); ok {
			holder := s.now.Load().book[heir]
			a = fencing.Gone(holder, s.runs(heir, c.Start)(holder))
		} else {
			s.change(func(m *met) {
				var book fencing.Book
				a, book = m.book.Claimed(from, c, s.runs(from, c.Start))
				m.enter(from, book)
			})
		}
		a.Own = slices.Clone(s.record.Past)
		req.Reply(a.Encode())
	}()
}

// heir returns the actor that has taken the place of another one, which was a member before.
func (s *seats) heir(of peer.Identity) (actor uint64, ok bool) {
	v := s.n.gossip.View()
	m, member := v.Ring.Member(of.Name)
	return m.Actor, member && m.Actor != of.Actor && joinedAs(v.History, of.Actor) == of.Name
}

// stored are the members that a directory remembers, for a node that has to find them again.
func stored(v gossip.Reader) []string {
	members, err := gossip.StoredMembers(v)
	if err != nil {
		return nil // the node finds them by --join
	}
	var out []string
	for _, name := range slices.Sorted(maps.Keys(members)) {
		out = append(out, members[name].GossipAddr)
	}
	return out
}
