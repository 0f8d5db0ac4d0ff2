package coordinator

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/forward"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/coordinator/txn"
	"github.com/dynaring/dynaring/coordinator/txn/locktable"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/peer"
	"github.com/dynaring/dynaring/replica/wire"
)

// This file is how the parts of a transaction over several slots reach the owners, once it is decided. Each leader
// stores what it has tried, and lets others have their turns. The other owners get their parts from here. Where an
// owner is missing, or a slot changes hands, the parts are written as any write is, with fallbacks and hints
// (record.go).

// spread is the parts of one transaction on their way.
type spread struct {
	c        *Coordinator
	parts    map[uint16]*part // by slot
	short    int              // parts that are not stored yet at as many owners as are needed
	messages []message
	answers  chan heard
	open     map[string]int  // messages without an answer, by node
	failed   bool            // some owner may lack its part
	outdone  []wire.Shadowed // what the answers have said
	most     time.Duration   // that one may take
}

// part is what the transaction has written in a slot.
type part struct {
	need int  // how many more owners have to store it
	led  bool // the leader has
}

// message has a node store some parts.
type message struct {
	node  string // "" is this one
	slots []uint16
	leads bool
	send  func(done func(error, []wire.Shadowed))
}

type heard struct {
	of      *message
	err     error
	outdone []wire.Shadowed
}

// store has everything stored that was decided, and reports whether it is: at the leader of each slot, and at as many owners
// as are needed. The record is forgotten once all owners have their parts.
func (t *transaction) store(ctx context.Context, cells []wire.KeyedCell, kept *txn.RecordCopies) bool {
	s := &spread{c: t.c, parts: map[uint16]*part{}, open: map[string]int{}, most: t.most(cells)}
	for i := range cells {
		if slot := cells[i].Key.Slot; s.parts[slot] == nil {
			p := t.c.Ring().Lookup(slot)
			s.parts[slot] = &part{need: t.c.WriteQuorum(t.w, p.Width)}
			if p.Changing() || len(p.Owners) < p.Width { // not only these owners count, or have to get it
				s.parts[slot].need, s.failed = len(p.Owners)+1, true
			}
		}
	}
	s.short = len(s.parts)
	s.lead(t)
	s.copy(t, cells)
	s.answers = make(chan heard, len(s.messages))
	if replica.AnyStaged(cells) {
		// A leader unlocks its slots when it has stored its part. The writes that waited must not reach the other owners
		// while those still stage the collection that is written to.
		s.send(false)
		s.awaitAll()
		s.send(true)
	} else {
		s.send(true)
		s.send(false)
	}
	s.await()
	stored, outdone := s.short == 0, s.outdone
	if !stored {
		if !t.c.StoreWrites(ctx, cells, t.w) {
			return false
		}
		s.failed = false
	}
	t.c.Go(func() {
		for len(s.open) > 0 {
			s.take(<-s.answers)
		}
		if (!stored || !s.failed || t.c.StoreWrites(context.Background(), cells, t.w)) && kept != nil {
			time.Sleep(txn.RecordDeleteInterval - time.Duration(time.Now().UnixNano())%txn.RecordDeleteInterval)
			kept.Delete()
		}
	})
	return t.renew(ctx, cells, outdone)
}

// send sends the messages for the leaders, or those for the other owners.
func (s *spread) send(leaders bool) {
	for i := range s.messages {
		if m := &s.messages[i]; m.leads == leaders {
			s.open[m.node]++
			m.send(func(err error, outdone []wire.Shadowed) { s.answers <- heard{m, err, outdone} })
		}
	}
}

// awaitAll waits until all nodes that were sent something have answered or are down, or their time is over.
func (s *spread) awaitAll() {
	tick := time.NewTicker(route.PollInterval)
	defer tick.Stop()
	isUp := func(node string) bool { return node == "" || s.c.peers.Up(node) }
	for began := time.Now(); time.Since(began) < s.most && slices.ContainsFunc(slices.Collect(maps.Keys(s.open)), isUp); {
		select {
		case a := <-s.answers:
			s.take(a)
		case <-tick.C:
		}
	}
}

// lead has the leaders store what they have tried.
func (s *spread) lead(t *transaction) {
	for _, l := range t.leaders {
		if len(l.made) == 0 {
			t.end(l)
			continue
		}
		s.messages = append(s.messages, message{l.node, slotsOf(l.made), true, func(done func(error, []wire.Shadowed)) {
			store := &txn.Message{ID: t.leases.id, Kind: txn.MsgCommit, Mark: txn.WritesChecksum(l.made), Timeout: s.most}
			stored := func(a txn.Response, err error) {
				if err == nil && a.State != locktable.Granted {
					err = ErrRetry // its turn is over
				}
				done(err, nil)
			}
			if l.node == "" {
				s.c.CommitPrepared(store.ID, store.Mark, func(a txn.Response) { stored(a, nil) })
			} else {
				s.c.CallAsync(l.node, store, stored)
			}
		}})
	}
}

// copy sends the parts to the other owners.
func (s *spread) copy(t *transaction, cells []wire.KeyedCell) {
	r, others := s.c.Ring(), map[string][]wire.KeyedCell{}
	for _, kc := range cells {
		leader := t.of[kc.Key.Slot]
		for _, o := range r.Lookup(kc.Key.Slot).Owners {
			switch o = s.c.PeerName(o); {
			case leader != nil && leader.node == o:
			case o != "" && !s.c.peers.Up(o):
				s.failed = true // it gets them in another way
			default:
				others[o] = append(others[o], kc)
			}
		}
	}
	until := time.Now().Add(s.most)
	for node, all := range others {
		slices.SortStableFunc(all, func(a, b wire.KeyedCell) int { return cmp.Compare(a.Key.Slot, b.Key.Slot) })
		for len(all) > 0 {
			n := 0 // a slot's part is one message: it is stored at once, and counts as one acknowledgement
			for size := 0; n < len(all) && (size < route.SoftFrameBytes || all[n].Key.Slot == all[n-1].Key.Slot); n++ {
				size += len(all[n].Cell.Bytes())
			}
			some := all[:n]
			all = all[n:]
			s.messages = append(s.messages, message{node, slotsOf(some), false, func(done func(error, []wire.Shadowed)) {
				if node == "" {
					b := &replica.ApplyBatch{Cells: some}
					b.Done = func(err error) { done(err, b.Shadowed) }
					s.c.replica.Apply(b)
					return
				}
				s.c.peers.Call(node, peer.Foreground, wire.KindApply, wire.AppendApply(nil, some), until, func(r peer.Reply) {
					outdone, _ := wire.DecodeShadowed(r.Body)
					done(r.Err, outdone)
				})
			}})
		}
	}
}

func slotsOf(cells []wire.KeyedCell) (slots []uint16) {
	for i := range cells {
		slots = append(slots, cells[i].Key.Slot)
	}
	slices.Sort(slots)
	return slices.Compact(slots)
}

// most returns how long a node may take to store what the transaction has written. That may be longer than cells may
// otherwise be under way, as its record counts as a hint (invariant: no resurrection).
func (t *transaction) most(cells []wire.KeyedCell) time.Duration {
	return wire.MaxBusy + 2*route.TransferTime(t.size+t.copied) + wire.StoreTime(cells)
}

// await waits until all parts are stored at as many owners as are needed, or that cannot be expected any more.
func (s *spread) await() {
	timer := time.NewTimer(s.c.Timeout() + s.most - wire.MaxBusy)
	defer timer.Stop()
	for s.short > 0 && len(s.open) > 0 {
		select {
		case a := <-s.answers:
			if s.take(a); a.err != nil && a.of.leads {
				return
			}
		case now := <-timer.C:
			for node := range s.open {
				if !s.c.Progressing(node, now) {
					return
				}
			}
			timer.Reset(s.c.Timeout())
		}
	}
}

func (s *spread) take(a heard) {
	if s.open[a.of.node]--; s.open[a.of.node] == 0 {
		delete(s.open, a.of.node)
	}
	if a.err != nil {
		s.failed = true
		return
	}
	s.c.WriteWindow(a.of.node).NoteProgress(time.Now())
	s.outdone = append(s.outdone, a.outdone...)
	for _, slot := range a.of.slots {
		p := s.parts[slot]
		was := p.need <= 0 && p.led
		p.need--
		p.led = p.led || a.of.leads
		if !was && p.need <= 0 && p.led {
			s.short--
		}
	}
}

// renew is the same for a transaction over several slots that is stored, and reports whether it is done. If the transaction
// has read a key first, the other write was made while it ran, and comes after it.
func (t *transaction) renew(ctx context.Context, cells []wire.KeyedCell, outdone []wire.Shadowed) bool {
	if len(outdone) == 0 {
		return true
	}
	blind, last := t.blind, map[quorum.KeyID]*wire.KeyedCell{}
	for i := range cells {
		last[quorum.KeyIDOf(cells[i].Key)] = &cells[i]
	}
	for _, o := range outdone {
		t.c.replica.After(o.Time)
	}
	var again []command.Request
	at := t.c.replica.Moment()
	for _, o := range outdone {
		if k := quorum.KeyIDOf(o.Key); blind[k] && last[k] != nil {
			again, blind[k] = append(again, command.RestampRequest(last[k], at)), false
		}
	}
	return t.c.RunInternal(ctx, again, forward.Command{Class: command.RMW}, t.w) // at the leaders, which have it
}
