package node

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/dynaring/dynaring/replica/peer"
	"github.com/dynaring/dynaring/ring/fencing"
	"github.com/dynaring/dynaring/ring/gossip"
	"github.com/dynaring/dynaring/storage"
)

// This file asks the other members, before the data directory is opened, whether this node may act as
// its member. A node that may not has changed nothing in its directory.

const (
	surveyMost = time.Second // for the answers of members that may be down
	surveyPoll = 5 * time.Millisecond
)

// survey is what came of asking.
type survey struct {
	start  fencing.Start // of this process
	name   string        // of the member; "" if the directory is new
	renew  bool          // the directory is an old copy: take its place as if its disk was lost
	insist bool          // it may be one: keep what it has
}

// answers are those of the other members, by name.
type answers struct {
	mu       sync.Mutex
	verdicts map[string]fencing.Verdict
	taken    fencing.Answer // the last refusal because another process acts as this member
}

// seen is what a directory knows of itself and its cluster.
type seen struct {
	self   peer.Identity
	record fencing.Record
	was    gossip.Meta       // how it was reached last
	others map[string]string // where the others are, by name
	old    bool              // its last start has found out that it is an old copy
}

// lookAround finds out whether another process acts as this member, and asks the others. It fails with a
// *CopyError if that process goes on doing so, and with the error of ctx if that ends.
func (n *Node) lookAround(ctx context.Context, opt storage.Options) (survey, error) {
	s := survey{start: newStart()}
	var dir seen
	err := storage.Look(opt, func(v storage.View) (err error) {
		dir, err = n.read(v)
		return err
	})
	if s.name = dir.self.Name; err != nil || s.name == "" {
		return s, nil // storage.Open says what is wrong with a directory
	}
	w := &wait{n: n, name: s.name, alone: len(dir.others) == 0, ctx: ctx, began: time.Now()}
	defer w.end()
	if err := n.takePlace(w, dir); err != nil {
		return s, err
	}
	answered, err := n.askOthers(w, &s, dir)
	if err == nil && !answered {
		err = n.askOriginal(w, dir)
	}
	if err == nil && w.told {
		n.log.Warn("the other process has ended: this one is the node from now on", "name", s.name)
	}
	return s, err
}

// askOthers asks the other members, and reports whether any has answered.
func (n *Node) askOthers(w *wait, s *survey, dir seen) (answered bool, err error) {
	if len(dir.others) == 0 {
		return false, nil
	}
	dir.self.Start = uint64(s.start)
	claim := fencing.Claim{Start: s.start, After: dir.record.Past.Now(), Addr: n.addrOf(n.listeners.plain[0]), Only: true}
	found := answers{verdicts: map[string]fencing.Verdict{}}
	o := n.peerOptions(dir.self)
	o.Meet = func(who peer.Identity, v peer.Version, ask func(uint8, []byte) ([]byte, error)) error {
		return found.meet(dir.record.Past, claim, who, v, ask)
	}
	p := peer.New(o, nil)
	p.SetPeers(dir.others)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- p.Run(ctx) }()
	patience := surveyMost
	if dir.old {
		patience = seatGrace // an answer is certain, but may take long
	}
	err = n.decide(w, s, &found, p, len(dir.others), patience)
	cancel()
	err = errors.Join(err, <-ended)
	return len(found.verdicts) > 0, err
}

// read reads what the directory knows.
func (n *Node) read(v storage.View) (seen, error) {
	dir := seen{others: map[string]string{}}
	h, err := gossip.Stored(v)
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
	last, err := v.GetMeta(oldKey)
	if err != nil {
		return dir, err
	}
	dir.old = len(last) > 0 && bytes.Equal(last, dir.record.Encode())
	dir.self = peer.Identity{Cluster: h.Cluster(), Name: joinedAs(h, actor.ID), Actor: actor.ID}
	dir.was = members[dir.self.Name]
	for name, m := range members {
		if name != dir.self.Name && m.PeerAddr != "" {
			dir.others[name] = m.PeerAddr
		}
	}
	return dir, nil
}

// errAsked ends a connection that was only made for a question.
var errAsked = errors.New("the question is answered")

func (f *answers) meet(past fencing.History, c fencing.Claim, who peer.Identity, v peer.Version, ask func(uint8, []byte) ([]byte, error)) error {
	if v < versionSeat {
		f.note(who.Name, fencing.Welcome, fencing.Answer{})
		return errAsked
	}
	verdict, a, err := show(past, c, ask)
	if err != nil {
		return err
	}
	f.note(who.Name, verdict, a)
	return errAsked
}

func (f *answers) note(name string, v fencing.Verdict, a fencing.Answer) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.verdicts[name] = v
	if v == fencing.Taken {
		f.taken = a
	}
}

// count returns how many members have answered, and how many of them have said so.
func (f *answers) count() (all, taken, older, passed int, by fencing.Answer) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for v := range maps.Values(f.verdicts) {
		switch v {
		case fencing.Taken:
			taken++
		case fencing.Older:
			older++
		case fencing.Passed:
			passed++
		}
	}
	return len(f.verdicts), taken, older, passed, f.taken
}

// decide waits until the answers are enough, for members that are silent no longer than patience.
func (n *Node) decide(w *wait, s *survey, found *answers, p *peer.Peers, others int, patience time.Duration) error {
	began := time.Now()
	for ; w.ctx.Err() == nil; w.pause(surveyPoll) {
		all, taken, older, passed, by := found.count()
		silent := slices.ContainsFunc(p.Stats(), func(s peer.Stats) bool { return s.Class == peer.Foreground && s.Dials == 0 })
		late := time.Since(began)
		if late > surveyMost {
			w.answer()
		}
		switch {
		case taken > 0:
			if err := w.forEnd(by.Addr); err != nil {
				return err
			}
			continue
		case passed > 0 || fencing.Renews(older, others):
			s.renew = true
			n.log.Warn("this data directory is older than what the others have seen of it: it takes its place again as one that was lost, and gets the present data from them")
		case older > 0 && fencing.Renews(older+others-all, others) && late < seatGrace:
			continue // those who have not answered yet may decide it
		case older > 0:
			s.insist = true
			n.log.Warn("this data directory may be older than what others have seen of it. Too few of them can be asked, so it keeps what it has: keys that were deleted since may come back")
		case silent && late < patience:
			continue
		}
		return nil
	}
	return w.ctx.Err()
}
