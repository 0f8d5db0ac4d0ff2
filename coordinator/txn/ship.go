package txn

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/forward"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
)

// This file ships scripts to their data. A node that does not own a script's slot has no replica for a workspace. So
// the slot's leader runs the whole script, in a workspace of its own, as one command of a prepare. The client's node
// commits the writes like any others, and so still has them before any disk does.
//
// The shipped scripts of a transaction run before its body. That is equivalent to any order, because a shipped script
// may use only keys of its own slot, and the body may use none of these slots. A scan sees other slots too, but
// is not isolated there.

// shippedName is the first argument of a shipped script. The others, and the reply, are its [ScriptHost]'s concern.
const shippedName = "dynaring.run"

// maxShipAttempts is how often a transaction is attempted with shipped scripts.
const maxShipAttempts = 3

// notRun is the reply to a shipped script that its leader cannot run.
const notRun = "-"

var (
	errNotShipped  = errors.New("the leader cannot run a script by itself")
	errShippedSlot = errors.New("a script uses the slot of a shipped script")
)

// Shipment is a script for the leader of its slot.
type Shipment struct {
	Slot uint16
	DB   uint8
	Args [][]byte
	// Outcome is the host's answer. It is set before the body runs; nil: the body has to run the script itself.
	Outcome []byte
	// Refused says that the leader has tried the script, and cannot run it.
	Refused bool
}

// ScriptHost runs the scripts that another node has shipped, as a transaction with [Options.Guest], and sets their
// outcomes. If it fails, the first script without an outcome is to blame.
type ScriptHost func(g *Guest, q route.Quorum, scripts []Shipment) error

// SetScriptHost sets what runs shipped scripts. Until then their coordinators have to.
func (p *Participant) SetScriptHost(h ScriptHost) { p.host.Store(&h) }

// shipAndFetch has the leaders run scripts, and send the cells of keys. After an error the attempt is over. culprit is
// the script that its leader cannot run, if that is the cause.
func (t *Txn) shipAndFetch(scripts []*Shipment, keys []wire.Key) (culprit *Shipment, err error) {
	if culprit, err = t.ship(scripts); err == nil {
		err = t.fetchKeys(keys)
	}
	return culprit, err
}

func (t *Txn) ship(scripts []*Shipment) (culprit *Shipment, _ error) {
	for _, s := range scripts {
		s.Outcome = nil
	}
	if len(scripts) == 0 || t.failures.shipAttempts >= maxShipAttempts {
		return nil, nil
	}
	t.failures.shipAttempts++
	t.begin()
	b := &Batch{Exec: t.opts.Executor.NewExec()}
	t.begun, t.shipped = true, make(map[uint16]bool, len(scripts))
	for _, s := range scripts {
		args := append(append(make([][]byte, 0, 1+len(s.Args)), []byte(shippedName)), s.Args...)
		b.Commands, t.shipped[s.Slot] = append(b.Commands, forward.Command{Slot: s.Slot, DB: s.DB, Class: command.Blind, Args: args, InTxn: true}), true
	}
	if err := t.twoPhase.Prepare(t.ctx, b); err != nil {
		return nil, t.Abort(err)
	}
	if at := slices.IndexFunc(b.Commands, func(c forward.Command) bool { return c.Err != nil || string(c.Reply) == notRun }); at >= 0 {
		scripts[at].Refused = true
		return scripts[at], t.Abort(errNotShipped)
	}
	for i, s := range scripts {
		s.Outcome = b.Commands[i].Reply
	}
	t.effects.flags |= b.effects
	t.cluster.Merger().Counters.Shipped.Add(uint64(len(scripts)))
	return nil, nil
}

// RerunUnshipped ends the attempt. In the next one, the body has to run all scripts itself.
func (t *Txn) RerunUnshipped() error { return t.Abort(errShippedSlot) }

// Guest is the [TwoPhase] of shipped scripts. It prepares their calls at this node, under their coordinator's locks.
type Guest struct {
	p       *Participant
	req     quorum.Request
	slots   map[uint16]bool
	dirty   bool // it has prepared something, and so cannot begin again
	blind   map[quorum.KeyID]bool
	effects Effects
}

// runShipped is prepareCommands for shipped scripts.
func (p *Participant) runShipped(req quorum.Request, x *forward.Exec, isFirst bool) (g *Guest, err error) {
	g = &Guest{p: p, req: req, slots: map[uint16]bool{}, blind: map[quorum.KeyID]bool{}}
	scripts := make([]Shipment, len(x.Commands))
	for i, cmd := range x.Commands {
		scripts[i], g.slots[cmd.Slot] = Shipment{Slot: cmd.Slot, DB: cmd.DB, Args: cmd.Args[1:]}, true
	}
	err = errNotShipped
	if host := p.host.Load(); host != nil && isFirst { // a workspace does not show the writes of an earlier prepare
		err = (*host)(g, x.Quorum, scripts)
	}
	for i := range scripts {
		x.Commands[i].Reply = scripts[i].Outcome
	}
	if err != nil {
		culprit := max(0, slices.IndexFunc(scripts, func(s Shipment) bool { return s.Outcome == nil }))
		x.Commands[culprit].Reply = []byte(notRun)
	}
	return g, err
}

// CoordinatorOwns reports whether the coordinator has a replica of a slot, and so could run its scripts well itself.
func (g *Guest) CoordinatorOwns(slot uint16) bool {
	return slices.Contains(g.p.router.Ring().Lookup(slot).Owners, g.req.Origin)
}

// CoordinatorSpeaks reports whether the coordinator understands a version of the protocol.
func (g *Guest) CoordinatorSpeaks(v peer.Version) bool {
	return g.p.router.Peers().Speaks(g.req.Origin, v)
}

// outcome returns what the commit has to know of the guest's writes.
func (g *Guest) outcome(writes []wire.KeyedCell) shippedOutcome {
	o := shippedOutcome{effects: g.effects.flags}
	for i := range writes {
		if key := writes[i].Key; g.blind[quorum.KeyIDOf(key)] {
			o.blind = append(o.blind, key)
		}
	}
	return o
}

// Prepare implements [TwoPhase].
func (g *Guest) Prepare(ctx context.Context, b *Batch) error {
	if len(b.Commands) == 0 { // only for the locks, which the coordinator holds
		return nil
	}
	for _, u := range b.uses {
		if !g.slots[u.key.Slot] {
			return errNotShipped
		}
		if _, used := g.blind[quorum.KeyIDOf(u.key)]; !used {
			g.blind[quorum.KeyIDOf(u.key)] = u.blind
		}
	}
	g.dirty, g.req.Limits = true, forward.LocalLimits(time.Now(), g.p.router.Timeout())
	return g.p.runUnderLock(ctx, g.req, &b.Exec)
}

// MinterOf implements [TwoPhase].
func (g *Guest) MinterOf(_ context.Context, slot uint16) (m replica.Minter, err error) {
	if !g.slots[slot] {
		return m, errNotShipped
	}
	return g.p.replica.Minter(), nil
}

// SideOf implements [TwoPhase].
func (g *Guest) SideOf(slot uint16) int { return g.p.router.Side(slot) }

// Commit implements [TwoPhase]. The real commit is the coordinator's.
func (g *Guest) Commit(_ context.Context, e Effects) error {
	g.effects = e
	return nil
}

// Lock implements [TwoPhase]. The coordinator holds the locks.
func (g *Guest) Lock(context.Context, []uint16, bool) ([]uint16, error) { return nil, nil }

// Abort implements [TwoPhase]. The coordinator aborts once it has the response.
func (g *Guest) Abort() []uint16 { return nil }

// HasSlot implements [TwoPhase].
func (g *Guest) HasSlot(slot uint16) bool { return g.slots[slot] }

// LeadersIn implements [TwoPhase].
func (g *Guest) LeadersIn(first, last uint16) []string {
	for slot := range g.slots {
		if first <= slot && slot <= last {
			return []string{""}
		}
	}
	return nil
}

// Written implements [TwoPhase]. It includes the keys that calls have only read: a scan then looks these up too.
func (g *Guest) Written(slot uint16) (keys []wire.Key) {
	if !g.slots[slot] {
		return nil
	}
	for id := range g.blind {
		if key := id.Key(); key.Slot == slot {
			keys = append(keys, key)
		}
	}
	return keys
}
