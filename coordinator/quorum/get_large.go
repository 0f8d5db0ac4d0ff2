package quorum

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/version"
)

// This file decides what a read does when a peer's cell differs, and is too large for an answer
// (wire.Query.ForCommand). No client's command has the cell sent for itself (invariant: repair costs
// what differs):
//
//   - If the peer is the one that is behind, the local cell is the answer.
//   - If this node lacks a collection, the command is redirected to the peer (route.RedirectError), and
//     anti-entropy pulls the collection, page by page.
//   - If both lack many of the other's writes, they compare the fields that the command names.
//   - What has no pages, such as a long string, is fetched once for all commands that wait for it.

// isWithheld reports whether a peer has kept its cell out of an answer.
func isWithheld(a *wire.Answer) bool { return a.IsAhead() || a.Status == wire.Diverged }

// resolveWithheld replaces the withheld cells among a call's answers. An answer that is still IsAhead
// redirects the command.
func (d *reader) resolveWithheld(ctx context.Context, c *readCall) error {
	var queries []wire.Query
	var places []int // of their answers
	for i, at := range c.asked {
		switch it, a := c.group.items[at], &d.answers[i]; {
		case !isWithheld(a) || it.Err == ErrDeferred:
		case !c.ask.IsOwner || it.asFallback && it.optimistic:
			*a = d.askForFields(c, it)
		case a.IsAhead() && it.local.IsHead() && d.canRunAt(c): // the peer has compared the clocks
		default:
			queries, places = append(queries, wire.Query{Key: it.Key, Digest: it.local.Digest()}), append(places, i)
		}
	}
	if len(queries) == 0 {
		return nil
	}
	heads, err := d.askAndWait(c, queries, true)
	for n := 0; err == nil && n < len(heads); n++ {
		i := places[n]
		d.answers[i], err = d.compareHeads(ctx, c, c.group.items[c.asked[i]], &heads[n])
	}
	return err
}

// compareHeads returns the answer that stands for a withheld cell. head has that cell without values.
func (d *reader) compareHeads(ctx context.Context, c *readCall, it *readItem, head *wire.Answer) (wire.Answer, error) {
	switch theirs := head.Cell; {
	case theirs == nil:
		return *head, nil
	case it.local.Covers(theirs):
		return wire.Answer{Status: wire.Absent}, nil // so the peer gets a read repair
	case theirs.IsCollection() && d.canRunAt(c) && d.q.canCatchUp(it, theirs):
		return wire.Answer{Status: wire.Delta}, nil
	case !it.isOwner || it.local.IsHead() || theirs.IsCollection() && (len(it.Projection.Names) > 0 || it.optimistic):
		return d.askForFields(c, it), nil
	case it.MayDefer && d.fetched > d.q.replica.Knobs.ReadBudget:
		return wire.Answer{Status: wire.Deferred}, nil
	}
	cell, err := d.fetchOnce(ctx, c, it.Key, head.Cell)
	if cell == nil {
		return wire.Answer{Status: wire.Absent}, err
	}
	it.isLater = it.isLater || !head.Cell.Covers(cell) // it has been written since the peer has sent its head
	d.fetched += footprint(cell)
	return wire.Answer{Status: wire.Found, Cell: cell}, err
}

// canRunAt reports whether the owner that a call has asked can run a command. If only the origin reaches
// that owner, the origin redirects the command.
func (d *reader) canRunAt(c *readCall) bool {
	health := d.q.router.Status(c.Node).Health()
	return health > route.Degraded || c.ask.IsRelayed && health == route.Unreachable
}

// canCatchUp reports whether a peer that has theirs can get what it lacks of an item from this node in
// one answer, so that it does not pass a command back.
func (q *Quorums) canCatchUp(it *readItem, theirs *version.Cell) bool {
	if !it.local.IsHead() || it.local.Size() < q.replica.Knobs.PagedBytes || theirs.Covers(it.local) {
		return true
	}
	_, _, ok := q.replica.MissingWrites(it.Key, theirs.Observed())
	return ok
}

// askForFields has a peer that cannot run an item's command asked again, for what the command needs. If
// the peer cannot send that, the other owners are asked too: one of them may run the command.
func (d *reader) askForFields(c *readCall, it *readItem) wire.Answer {
	it.diverged, d.encoded = true, encoded{}
	if it.optimistic { // its operation fails, whatever the others answer
		return wire.Answer{Status: wire.Same}
	}
	if !it.canAskForFields() {
		c.isIncomplete = true
		return wire.Answer{Status: wire.Same}
	}
	return wire.Answer{Status: statusAskAgain}
}

// statusAskAgain stands for an answer that has to be asked for again, and must not be deferred. No
// peer sends it.
const statusAskAgain = wire.Diverged + 1

// canAskForFields reports whether a peer can send what the command needs of a collection: the fields
// that it names, or all of them. These would not help a command on a part of a large local collection.
func (it *readItem) canAskForFields() bool {
	return len(it.Projection.Names) > 0 || it.Projection.SelectsAllOf(it.local) || !it.local.IsHead()
}

// fetched is the outcome of a fetch.
type fetched struct {
	cell *version.Cell
	from string
}

// fetchOnce returns the whole cell of a peer that has sent its head, or a later cell of that peer. Concurrent reads of a key
// share one fetch, which ends when the local replica has merged the cell.
func (d *reader) fetchOnce(ctx context.Context, c *readCall, key wire.Key, head *version.Cell) (*version.Cell, error) {
	for {
		own := false
		got, err, _ := d.q.fetches.Do(fmt.Sprintf("%d %s", key.DB, key.Key), func() (any, error) {
			own = true
			cell, err := d.fetchCell(ctx, c, key, head)
			return fetched{cell, c.Node}, err
		})
		f := got.(fetched)
		isAnswer := f.cell.Digest() == head.Digest() || f.from == c.Node && f.cell.Covers(head)
		switch {
		case own, err == nil && isAnswer:
			return f.cell, err
		case !time.Now().Before(d.Last):
			return nil, errors.Join(err, peer.ErrTimeout)
		}
	}
}

// fetchCell is fetchOnce for one caller.
func (d *reader) fetchCell(ctx context.Context, c *readCall, key wire.Key, head *version.Cell) (*version.Cell, error) {
	if local, err := d.q.replica.Head(key); err == nil && local.Digest() == head.Digest() { // an earlier fetch has just ended
		if cell, err := d.q.replica.Get(key); err == nil && cell.Digest() == head.Digest() {
			return cell, nil
		}
	}
	read := time.Now()
	answers, err := d.askAndWait(c, []wire.Query{{Key: key}}, false)
	if err != nil || answers[0].Cell == nil {
		return nil, err
	}
	cell := answers[0].Cell
	// If this fails, the reads merge the cell in memory, and queue a read repair.
	_ = d.q.catchUp(ctx, []wire.KeyedCell{{Key: cloneKey(key), Cell: cell}}, read, d.Last, d.Last, true)
	return cell, nil
}

// askAndWait sends a further read to the owner that a call has asked, and returns its answers.
func (d *reader) askAndWait(c *readCall, queries []wire.Query, stripped bool) ([]wire.Answer, error) {
	replies := make(chan peer.Reply, 1)
	d.Deadline = d.AtLeast(d.q.router.Timeout(), time.Now())
	d.callNode(c, wire.AppendRead(nil, queries, stripped), d.Deadline, func(r peer.Reply) {
		replies <- peer.Reply{Body: bytes.Clone(r.Body), Err: r.Err}
	})
	r := <-replies
	if r.Err != nil {
		return nil, r.Err
	}
	return wire.DecodeAnswers(nil, r.Body, len(queries))
}
