package quorum

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/quorum/get"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
)

// This file is the I/O of a get: it sends the digests of the local cells to the nodes that package get chooses, and decodes
// their answers.

// readCall is one group's request to one node.
type readCall struct {
	route.Call
	ask   get.Ask
	group *readGroup
	order wire.Order

	asked        []int         // the group's items that the request in flight asks for
	got          []wire.Answer // one for each item of the group
	isIncomplete bool          // as in [get.Answer]
}

// sendRequests sends a group's request to some nodes.
func (d *reader) sendRequests(g *readGroup, asks []get.Ask, now time.Time) {
	for _, ask := range asks {
		c := d.newCall(len(g.items))
		c.group, c.ask, c.Node, c.order = g, ask, ask.Node, 0
		if c.Node == g.First {
			c.order = g.order
		}
		if ask.IsRelayed {
			c.order &= wire.WithAge
		}
		d.sendCall(c, now)
	}
}

// sendCall asks for the items in c.asked.
func (d *reader) sendCall(c *readCall, now time.Time) {
	d.encodeRequest(c)
	wire.SetOrder(d.buf, c.order)
	c.Sent = now
	d.Hold()
	d.callNode(c, d.buf, d.AtLeast(d.q.router.Timeout()/4, now), c.Done)
}

// callNode sends a read to the node of c, by the same path.
func (d *reader) callNode(c *readCall, body []byte, deadline time.Time, done func(peer.Reply)) {
	if d.epoch != 0 && c.ask.IsOwner {
		body, done = d.withEpochs(c, body), d.checkingEpoch(c.Node, done)
	}
	if c.ask.IsRelayed {
		d.q.router.CallRelayed(d.origin, c.Node, peer.KindRead, body, deadline, done)
		return
	}
	d.q.peers.Call(c.Node, peer.Foreground, peer.KindRead, body, deadline, done)
}

// encoded says which request is in a reader's buffer, so that a group's request is encoded
// only once for all owners, and once for all fallbacks.
type encoded struct {
	group      *readGroup // nil: something else
	owner      bool
	withLeaves bool
}

// encodeRequest puts a call's request into d.buf: its keys, and the digests of their local
// cells. If the owner may have to read its store, it also gets their Merkle leaves, which can save that.
func (d *reader) encodeRequest(c *readCall) {
	g := c.group
	withLeaves := c.ask.IsOwner && !c.ask.IsRelayed && d.q.replica.MissesCache()
	var whole encoded
	if len(c.asked) == len(g.items) {
		whole = encoded{c.group, c.ask.IsOwner, withLeaves}
		if d.encoded == whole {
			return
		}
	}
	d.encoded = whole
	d.queries = d.queries[:0]
	for _, at := range c.asked {
		query := g.items[at].buildQuery(d.began.UnixMilli() - quietMillis)
		if withLeaves {
			query.Leaf = d.q.replica.LeafWith(query.Key, query.Digest)
		}
		d.queries = append(d.queries, query)
	}
	if c.ask.IsOwner {
		d.buf = wire.AppendRead(d.buf[:0], d.queries, false)
	} else {
		d.buf = wire.AppendFallbackRead(d.buf[:0], d.queries)
	}
}

// quietMillis is the age from which a small collection is compared by its digest alone.
// Replicas nearly always agree on it by then, and sending its clock costs more.
const quietMillis = 1000

// buildQuery returns the query for an item. A small collection that was written after the time recent,
// in Unix ms, is compared by its clock as well as its digest, unless the read has to find the replicas
// that are behind.
func (it *readItem) buildQuery(recent int64) wire.Query {
	a := wire.Query{Key: it.Key, Digest: it.local.Digest()}
	if it.local.IsHead() || it.local.IsCollection() && it.local.WrittenAfter(recent) && !it.Monotonic {
		a.Observed = it.local.Observed()
	}
	if !it.optimistic && (it.asFallback || it.diverged && it.canAskForFields()) { // the command cannot be redirected
		a.Names = it.Projection.Names
	} else {
		a.ForCommand = true
	}
	return a
}

// newCall returns a call that asks for all n items of its group.
func (d *reader) newCall(n int) *readCall {
	d.calls = route.Grow(d.calls)
	c := d.calls[len(d.calls)-1]
	if c == nil {
		c = &readCall{Call: route.Call{Index: len(d.calls) - 1}}
		c.Done = func(r peer.Reply) {
			if !c.ask.IsRelayed {
				d.q.router.Observe(c.Node, peer.KindRead, c.Sent, r.Err)
			}
			d.Deliver(&c.Call, r)
		}
		d.calls[len(d.calls)-1] = c
	}
	c.got = slices.Grow(c.got[:0], n)[:n]
	c.asked = c.asked[:0]
	for at := range n {
		c.asked = append(c.asked, at)
	}
	c.isIncomplete = false
	return c
}

// collectAnswers gives the answers that have arrived to their gets.
func (d *reader) collectAnswers(ctx context.Context) {
	for n, ok := d.NextAnswer(); ok; n, ok = d.NextAnswer() {
		c := d.calls[n]
		if c.group.isClosed {
			continue
		}
		if c.Err == nil {
			c.Err = d.parseAnswer(ctx, c)
		}
		now := time.Now()
		if c.Err == nil && len(c.asked) > 0 || errors.Is(c.Err, peer.ErrLate) && now.Before(d.Last) {
			d.sendCall(c, now)
			continue
		}
		d.sendRequests(c.group, c.group.Step(c.ask.Pos, get.Answer{Cells: c.got, IsIncomplete: c.isIncomplete, Err: c.Err}, now), now)
	}
}

// parseAnswer decodes a call's answer. It leaves in c.asked the items that have to be asked for again.
func (d *reader) parseAnswer(ctx context.Context, c *readCall) (err error) {
	if d.answers, err = wire.DecodeOrderedAnswers(d.answers[:0], c.Body, len(c.asked), c.order); err != nil {
		return err
	}
	for i, at := range c.asked {
		c.got[at] = wire.Answer{Status: wire.Same, Age: d.answers[i].Age, Now: d.answers[i].Now}
	}
	if err = d.resolveWithheld(ctx, c); err != nil {
		return err
	}
	later := c.asked[:0]
	for i, at := range c.asked {
		switch it, a := c.group.items[at], &d.answers[i]; {
		case it.Err == ErrDeferred || it.MayDefer && a.Status == wire.Deferred: // the batch has taken enough memory
			it.Err = ErrDeferred
		case a.Status == wire.Deferred || a.Status == statusAskAgain:
			later = append(later, at)
		case a.Status == wire.Same || a.Status == wire.Absent && it.local == nil || a.Cell == nil && a.Observed != nil:
		default:
			c.got[at].Status, c.got[at].Cell, c.got[at].Observed = a.Status, a.Cell, a.Observed
			if it.local.IsExcerpt() { // an excerpt can neither be merged nor repair other replicas
				d.loadWhole(it)
			}
		}
	}
	c.asked = later
	return nil
}
