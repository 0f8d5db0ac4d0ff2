package eviction

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/peer"
)

// This file keeps a volatile policy from taking a collection whose PERSIST was acknowledged
// (invariant: safe eviction). PERSIST rewrites a string, so the string outlives a tombstone that has
// not seen it. But it leaves a collection's elements as they are. So a collection goes in two phases:
//
//  1. The leader makes it expire ([command.EvictStrictly]), unless it finds a PERSIST at the owners,
//     or the evictor finds one in a hint. Fewer than W members may be silent, so these reads meet
//     every write quorum. A PERSIST that they still miss, because it is in flight or was sent with a
//     lower W, wins the merge against the expiry, and the collection returns whole.
//  2. A tombstone frees the space, once every member has answered that it holds the expired
//     collection or nothing. From then on no PERSIST can find the key.

const (
	// askTimeout is how long a member may take to say what it holds of a batch.
	askTimeout = time.Second
	// queryBytes is about the size of a wire.Query without its key.
	queryBytes = 20
)

// countDown returns how many of some members cannot be reached.
func (e *Evictor) countDown(members []ring.Member) (down int) {
	for _, m := range members {
		if m.Name != e.opts.Self && !e.opts.Up(m.Name) {
			down++
		}
	}
	return down
}

// writeQuorum returns this node's W.
func (e *Evictor) writeQuorum() int { return e.opts.WriteQuorum(0, e.opts.Ring().Lookup(0).Width) }

// mayEvictCollections returns a predicate for the slots whose volatile collections may be evicted
// now. While a member is down, the second phase has to wait, so the first needs room on the disk.
func (e *Evictor) mayEvictCollections() func(slot uint16) bool {
	switch down := e.countDown(e.opts.Ring().Members()); {
	case down == 0:
		return func(uint16) bool { return true }
	case down >= e.writeQuorum() || e.opts.ExcessBytes() > 0:
		return func(uint16) bool { return false }
	}
	return e.hasMajority
}

// hasMajority reports whether more than half of a slot's owners can be reached.
func (e *Evictor) hasMajority(slot uint16) bool {
	return !slices.ContainsFunc(e.opts.Ring().Lookup(slot).QuorumGroups(), func(g ring.Group) bool {
		up := 0
		for _, owner := range g.Owners {
			if owner == e.opts.Self || e.opts.Up(owner) {
				up++
			}
		}
		return up < ring.Majority(g.Width)
	})
}

// withoutPersisted returns the victims that are ready for the first phase: no hint or stray takes
// their expiry away, and no member of another site that can be reached.
func (e *Evictor) withoutPersisted(ctx context.Context, victims []victim) []victim {
	r := e.opts.Ring()
	away := func(m ring.Member) bool {
		return r.IsRemote(m.Name) && !(e.opts.Up(m.Name) && r.IsLinked(r.SiteOf(m.Name)))
	}
	return e.withoutObjections(ctx, victims, poll{
		members:   slices.DeleteFunc(slices.Clone(r.Everyone()), away),
		tolerated: e.writeQuorum() - 1,
		asks:      func(member string, v *victim) bool { return !slices.Contains(r.Lookup(v.key.Slot).Owners, member) },
		objects:   func(a *wire.Answer) bool { return a.Status == wire.Deferred || a.Cell.IsPersisted() },
	})
}

// withoutUnconfirmed returns the expired victims that are ready for the second phase. It asks twice,
// because a hint may move to its owner between their two answers.
func (e *Evictor) withoutUnconfirmed(ctx context.Context, victims []victim) []victim {
	scope := e.opts.Ring().Scope()
	victims = slices.DeleteFunc(victims, func(v victim) bool {
		return v.strict && (e.opts.Replica.PendingHints(v.key) > 0 || !e.isCovered(scope, v.key))
	})
	p := poll{
		members: ring.MembersOf(scope.Sites),
		asks:    func(string, *victim) bool { return true },
		objects: func(a *wire.Answer) bool { return a.Status != wire.Same && a.Status != wire.Absent },
	}
	return e.withoutObjections(ctx, e.withoutObjections(ctx, victims, p), p)
}

// isCovered reports whether no site outside a scope can have extended a key's expiry.
func (e *Evictor) isCovered(scope ring.Scope, key wire.Key) bool {
	if scope.Suspension == nil {
		return true
	}
	cell, err := e.opts.Replica.GetShallow(key)
	return err == nil && cell != nil && scope.Covers(cell)
}

// poll says which members are asked what they hold of the strict victims, and how their answers count.
type poll struct {
	members   []ring.Member
	tolerated int // members that may be silent
	asks      func(member string, v *victim) bool
	objects   func(*wire.Answer) bool
}

// withoutObjections returns a copy of victims without those to which a member objects. If too many
// members are silent, that is all strict ones.
func (e *Evictor) withoutObjections(ctx context.Context, victims []victim, p poll) (left []victim) {
	members := p.members
	objections, silent := make([][]int, len(members)), make([]bool, len(members))
	var all sync.WaitGroup
	for m := range members {
		name := members[m].Name
		var asked []int
		for i := range victims {
			if victims[i].strict && name != e.opts.Self && p.asks(name, &victims[i]) {
				asked = append(asked, i)
			}
		}
		if silent[m] = name != e.opts.Self && !e.opts.Up(name); !silent[m] && len(asked) > 0 {
			all.Go(func() {
				answers, err := e.readStripped(ctx, name, victims, asked)
				silent[m] = err != nil
				for j := range answers {
					if p.objects(&answers[j]) {
						objections[m] = append(objections[m], asked[j])
					}
				}
			})
		}
	}
	all.Wait()
	unknown := len(slices.DeleteFunc(silent, func(is bool) bool { return !is })) > p.tolerated
	objected := make([]bool, len(victims))
	for _, i := range slices.Concat(objections...) {
		objected[i] = true
	}
	for i, v := range victims {
		if !objected[i] && !(v.strict && unknown) {
			left = append(left, v)
		}
	}
	return left
}

// readStripped compares some victims with a member's copies, hints included. Those that differ come
// without their values.
func (e *Evictor) readStripped(ctx context.Context, member string, victims []victim, asked []int) (answers []wire.Answer, err error) {
	for len(asked) > 0 {
		var queries []wire.Query
		for size := 0; len(asked) > 0 && size < route.SoftFrameBytes; asked = asked[1:] {
			v := &victims[asked[0]]
			queries, size = append(queries, wire.Query{Key: v.key, Digest: v.digest}), size+queryBytes+len(v.key.Key)
		}
		body, _, err := peer.Ask(ctx, e.opts.Peers, member, peer.KindRead, wire.AppendRead(nil, queries, true), askTimeout)
		if err != nil {
			return nil, err
		}
		some, err := wire.DecodeAnswers(nil, body, len(queries))
		if err != nil {
			return nil, err
		}
		answers = append(answers, some...)
	}
	return answers, nil
}
