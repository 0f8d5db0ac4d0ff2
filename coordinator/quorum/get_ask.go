package quorum

import (
	"context"
	"errors"
	"math/bits"
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/quorum/tally"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
)

// This file is the I/O of a quorum read: it sends the digests of the local cells to the nodes
// that get_poll.go chooses, and decodes their answers.

// readCall is one call of a quorum read: one group's request to one node.
type readCall struct {
	route.Call
	group   int
	pos     int
	owner   bool // a current owner; else a fallback
	relayed bool // sent through the read's origin
	order   wire.Order

	asked []int32       // the group's items that the request in flight asks for
	got   []wire.Answer // one for each item of the group
	same  bool          // all of them match the local cells
}

// sendRequests sends a group's request to the nodes that its poll has newly chosen, and reports
// whether there are any.
func (d *readDriver) sendRequests(g int, now time.Time) bool {
	group := &d.groups[g]
	to := group.tally.TakeUnsent()
	for left := to; left != 0; left &= left - 1 {
		c := d.newCall(len(group.items))
		c.group, c.pos = g, bits.TrailingZeros64(left)
		c.Node, c.owner = group.targets[c.pos-1], group.owners&tally.Bit(c.pos) != 0
		c.relayed = group.relayed&tally.Bit(c.pos) != 0
		d.encodeRequest(c)
		d.sendCall(c, now)
	}
	return to != 0
}

// sendCall sends the request in d.buf.
func (d *readDriver) sendCall(c *readCall, now time.Time) {
	c.Sent, c.order = now, d.orderOf(c)
	wire.SetOrder(d.buf, c.order)
	d.Hold()
	d.callNode(c, d.buf, d.AtLeast(d.q.router.Timeout()/4, now), c.Done)
}

// callNode sends a read to the node of c, by the same path.
func (d *readDriver) callNode(c *readCall, body []byte, deadline time.Time, done func(peer.Reply)) {
	if d.epoch != 0 && c.owner {
		body, done = d.withEpochs(c, body), d.checkingEpoch(c.Node, done)
	}
	if c.relayed {
		d.q.router.CallRelayed(d.origin, c.Node, peer.KindRead, body, deadline, done)
		return
	}
	d.q.peers.Call(c.Node, peer.Foreground, peer.KindRead, body, deadline, done)
}

// encoded says which request is in a readDriver's buffer, so that a group's request is encoded
// only once for all owners, and once for all fallbacks.
type encoded struct {
	group      int // -1: something else
	owner      bool
	withLeaves bool
}

// encodeRequest puts a call's request into d.buf: its keys, and the digests of their local
// cells. If the owner may have to read its store, it also gets their Merkle leaves, which can save that.
func (d *readDriver) encodeRequest(c *readCall) {
	g := &d.groups[c.group]
	withLeaves := c.owner && !c.relayed && d.q.replica.MissesCache()
	whole := encoded{group: -1}
	if len(c.asked) == len(g.items) {
		whole = encoded{c.group, c.owner, withLeaves}
		if d.encoded == whole {
			return
		}
	}
	d.encoded = whole
	d.asks = d.asks[:0]
	for _, at := range c.asked {
		query := d.items[g.items[at]].buildQuery(d.began.UnixMilli() - quietMillis)
		if withLeaves {
			query.Leaf = d.q.replica.LeafWith(query.Key, query.Digest)
		}
		d.asks = append(d.asks, query)
	}
	if c.owner {
		d.buf = wire.AppendRead(d.buf[:0], d.asks, false)
	} else {
		d.buf = wire.AppendFallbackRead(d.buf[:0], d.asks)
	}
}

// quietMillis is the age from which a small collection is compared by its digest alone.
// Replicas nearly always agree on it by then, and sending its clock costs more.
const quietMillis = 1000

// buildQuery returns the query for an item. A small collection that was written after the time recent,
// in Unix ms, is compared by its clock as well as its digest, unless the read has to find the replicas
// that are behind.
func (it *readItem) buildQuery(recent int64) wire.Query {
	a := wire.Query{Key: it.key, Digest: it.local.Digest()}
	if it.local.IsHead() || it.local.IsCollection() && it.local.WrittenAfter(recent) && !it.monotonic {
		a.Observed = it.local.Observed()
	}
	if !it.optimistic && (it.asFallback || it.diverged && it.canAskForFields()) { // the command cannot be redirected
		a.Names = it.projection.Names
	} else {
		a.ForCommand = true
	}
	return a
}

// newCall returns a call that asks for all n items of its group.
func (d *readDriver) newCall(n int) *readCall {
	d.calls = route.Grow(d.calls)
	c := d.calls[len(d.calls)-1]
	if c == nil {
		c = &readCall{Call: route.Call{Index: len(d.calls) - 1}}
		c.Done = func(r peer.Reply) {
			if !c.relayed {
				d.q.router.Observe(c.Node, peer.KindRead, c.Sent, r.Err)
			}
			d.Deliver(&c.Call, r)
		}
		d.calls[len(d.calls)-1] = c
	}
	c.got = slices.Grow(c.got[:0], n)[:n]
	c.asked = c.asked[:0]
	for at := range n {
		c.asked = append(c.asked, int32(at))
	}
	c.same = true
	return c
}

// collectAnswers counts the answers that have arrived.
func (d *readDriver) collectAnswers(ctx context.Context) {
	for n, ok := d.NextAnswer(); ok; n, ok = d.NextAnswer() {
		c := d.calls[n]
		g := &d.groups[c.group]
		if c.group < d.first {
			continue
		}
		if c.Err == nil {
			c.Err = d.parseAnswer(ctx, g, c)
		}
		now := time.Now()
		if c.Err == nil && len(c.asked) > 0 || errors.Is(c.Err, peer.ErrLate) && now.Before(d.Last) {
			d.encodeRequest(c)
			d.sendCall(c, now)
			continue
		}
		switch {
		case c.Err == nil:
			g.answers = append(g.answers, c)
		case g.askedTwice&tally.Bit(c.pos) != 0:
			g.askedTwice &^= tally.Bit(c.pos) // the node was asked both directly and through a relay: the other request may still succeed
			continue
		case route.MayBeCutOff(c.Err) && g.retryRelayed(tally.Bit(c.pos), now, d.q.router):
			d.sendRequests(c.group, now)
			continue
		}
		g.notOwner = g.notOwner || peer.CodeOf(c.Err) == peer.CodeNotOwner
		if c.Err != nil && route.MayBeOverload(c.Err) {
			g.overloaded |= tally.Bit(c.pos)
		}
		if c.Err != nil && route.CannotServe(c.Err) {
			g.refused |= tally.Bit(c.pos)
		}
		g.tally.RecordAnswer(c.pos, c.Err == nil)
		d.advance(c.group, now)
	}
}

// parseAnswer decodes a call's answer. It leaves in c.asked the items that have to be asked for
// again.
func (d *readDriver) parseAnswer(ctx context.Context, g *readGroup, c *readCall) (err error) {
	if d.answers, err = wire.DecodeOrderedAnswers(d.answers[:0], c.Body, len(c.asked), c.order); err != nil {
		return err
	}
	for i := 0; c.order != 0 && i < len(c.asked); i++ {
		it := &d.items[g.items[c.asked[i]]]
		it.leadersAge, it.leadersNow = d.answers[i].Age, d.answers[i].Now
	}
	if err = d.resolveWithheld(ctx, g, c); err != nil {
		return err
	}
	later := c.asked[:0]
	for i, at := range c.asked {
		it, a := &d.items[g.items[at]], d.answers[i]
		if it.err == ErrDeferred || it.mayDefer && a.Status == wire.Deferred { // the batch has taken enough memory
			c.got[at], it.err = wire.Answer{Status: wire.Same}, ErrDeferred
			continue
		}
		switch {
		case a.Status == wire.Deferred || a.Status == statusAskAgain:
			later = append(later, at)
			continue
		case a.Status == wire.Same || a.Status == wire.Absent && it.local == nil || a.Cell == nil && a.Observed != nil:
			c.got[at] = wire.Answer{Status: wire.Same}
		default:
			c.got[at], c.same = a, false
			if it.local.IsExcerpt() { // an excerpt can neither be merged nor repair other replicas
				d.loadWhole(it)
			}
		}
	}
	c.asked = later
	return nil
}

// loadWhole replaces an item's excerpt. A later state than the one that the leader has been asked about may have a write that it holds.
func (d *readDriver) loadWhole(it *readItem) {
	asked := it.local.Digest()
	if it.local, it.err = d.q.replica.Get(it.key); it.err == nil && it.leader != "" && it.local.Digest() != asked {
		it.err = d.redirectTo(it.leader)
	}
}
