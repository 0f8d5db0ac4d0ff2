package coordinator

import (
	"slices"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/spec"
	"github.com/dynaring/dynaring/coordinator/plan"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/coordinator/txn"
	"github.com/dynaring/dynaring/ring/outlier"
)

// This file routes a pipeline's calls, and has package plan divide them into waves.

// Plan schedules the calls of a client, for [Pipeline.RunPlanned]. transactions lie between the calls: with any, the
// result only says whether to join them all.
func (p *Pipeline) Plan(transactions []plan.Transaction) plan.Plan {
	for i := range p.Calls {
		p.Calls[i].MayChunk, p.Calls[i].MayDefer = true, true
	}
	p.schedule(byClass, transactions)
	if p.plan.Join != plan.Never && !p.mayJoin() {
		p.plan.Join = plan.Never
	}
	return p.plan
}

// mayJoin reports whether the plan's join is worth its locks. An ejected node holds them for long, so it joins only what would
// otherwise take a round trip for each of many commands.
func (p *Pipeline) mayJoin() bool {
	if p.Cluster.Knobs().NoJoinedPipelines {
		return false
	}
	isStrict := p.plan.Order == plan.Strict
	if p.Cluster.Ejection() != (outlier.Ejection{}) {
		return isStrict && p.plan.Join == plan.Always
	}
	return isStrict || !p.TwoSites
}

// schedule gives each call its spot.
func (p *Pipeline) schedule(where placement, transactions []plan.Transaction) {
	p.refusePops()
	p.findUpdatedSlots()
	p.spots, p.wave.nodes = p.spots[:0], p.wave.nodes[:0]
	for len(p.spots) < len(p.Calls) {
		if rest := p.Calls[len(p.spots):]; rest[0].Err != nil {
			p.spots = append(p.spots, spot{done: true})
		} else {
			p.routeAtomicBatch(rest[:p.atomicBatchLen(rest, where)], where)
		}
	}
	if len(transactions) == 0 && p.needsNoOrder(where) {
		p.plan = plan.Plan{Waves: 1, HasSnapshots: readsSeveralSlots(p.Calls)}
		return
	}
	p.planWaves(where, transactions, 0)
}

// findUpdatedSlots notes the slots of the read-modify-writes, if there are also reads.
func (p *Pipeline) findUpdatedSlots() {
	p.updated = p.updated[:0]
	hasReads := false
	for i := range p.Calls {
		switch c := &p.Calls[i]; {
		case c.Err != nil:
		case c.Class == command.RMW:
			p.updated = append(p.updated, c.Key.Slot)
		case c.Class == command.Reading:
			hasReads = true
		}
	}
	if hasReads { // else nothing searches them
		slices.Sort(p.updated)
	}
}

// joinsUpdates reports whether a call is a short read that runs in the batch of its slot's updates. Otherwise each turn between
// reading and writing would cost a round trip. The pipeline waits for that slot's leader anyway.
func (p *Pipeline) joinsUpdates(c *command.Call) bool {
	if c.Class != command.Reading || c.Merge != command.MergeNone || c.ChunkHandler != nil || c.Internal || c.Quorum != 0 {
		return false
	}
	_, isUpdated := slices.BinarySearch(p.updated, c.Key.Slot)
	return isUpdated
}

// planWaves gives the calls that are not done their waves, from first on.
func (p *Pipeline) planWaves(where placement, transactions []plan.Transaction, first int32) {
	p.described = p.described[:0]
	for i := range p.Calls {
		c, at := &p.Calls[i], &p.spots[i]
		d := plan.Call{Slot: c.Key.Slot, Writes: c.Class != command.Reading || at.amongWrites, Continues: c.Continues, Attached: at.attached, Failed: at.done, Group: at.group}
		if at.isStrict && d.Writes { // strict writes travel in copies of their own, so the others on their slot get other waves
			d.Group = ^at.group
		}
		if !at.done { // else it may have no row
			d.ReleaseBarrier, d.Leaderless, d.Updates = c.ReleaseBarrier, c.Since == spec.Own && !c.Conditional, c.Class == command.RMW
		}
		p.described = append(p.described, d)
	}
	p.plan = p.planner.Plan(p.orderFor(where), p.described, transactions)
	p.plan.Waves += first
	for i := range p.spots {
		if !p.spots[i].done {
			p.spots[i].wave = first + p.described[i].Wave
		}
	}
}

// isClients reports whether a client of this node has sent the calls. Those that a command makes through Ask are never deferred.
func (p *Pipeline) isClients(where placement) bool {
	return where != here && len(p.Calls) > 0 && p.Calls[0].MayDefer
}

// needsNoOrder reports whether there is only one call, or there are only reads that are not several commands of a client.
func (p *Pipeline) needsNoOrder(where placement) bool {
	isClients := p.isClients(where)
	for i := 0; i < len(p.Calls) && len(p.Calls) > 1; i++ {
		if c := &p.Calls[i]; c.Err == nil && c.Class != command.Reading || isClients && i > 0 && !c.Continues {
			return false
		}
	}
	return true
}

func (p *Pipeline) orderFor(where placement) plan.Order {
	switch {
	case where == here: // the origin has put only calls into one frame that need no barrier
		return plan.SlotOnly
	case p.isClients(where), len(p.Calls) == 0: // with no calls, it has only a client's transactions
		return p.ClientOrder()
	}
	return plan.DataFirst
}

// ClientOrder returns the order that the client's commands get now. No leader orders writes that wait for only one replica.
func (p *Pipeline) ClientOrder() plan.Order {
	if p.Order == plan.Strict && !p.Cluster.IsOrdered(0, command.Blind, p.Quorum) {
		return plan.DataFirst
	}
	return p.Order
}

// isRefusal reports whether a call has not run, and its origin may try it again.
func isRefusal(err error) bool {
	return err != nil && (txn.WaitsForLargeKey(err) || isSentAgain(err) || route.NotStarted(err))
}

// holdBackSlots keeps calls from overtaking one on their slot that a wave has put off. After a forwarded call that was
// refused, the calls of later waves are refused too. After a deferred call, later reads are done again.
func (p *Pipeline) holdBackSlots(wave int32, where placement) {
	var held map[uint16]error
	for i := range p.Calls {
		switch c, at := &p.Calls[i], &p.spots[i]; {
		case c.Err != nil:
			if at.wave == wave && (c.Err == quorum.ErrDeferred || where == here && isRefusal(c.Err)) {
				if held == nil {
					held = map[uint16]error{}
				}
				held[c.Key.Slot] = c.Err
			}
		case held == nil, held[c.Key.Slot] == nil:
		case held[c.Key.Slot] == quorum.ErrDeferred && !c.MayDefer:
		case !at.done, c.Class == command.Reading && !at.amongWrites: // one among writes has shared their fate
			c.Release()
			c.Err, at.done = held[c.Key.Slot], true
		}
	}
}
