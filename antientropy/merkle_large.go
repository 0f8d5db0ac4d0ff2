package antientropy

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/dynaring/dynaring/antientropy/pace"
	"github.com/dynaring/dynaring/antientropy/stall"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/wakeup"
)

// Large collections are never pushed. The replica that lacks part of one pulls it, page by
// page.

// A large collection that was written a moment ago is not pulled at once: the write may still
// be in flight, and may be all that this node lacks. If such a wait times out, as on a node
// that was down, later pulls do not wait for the next inFlightBackoff.
const (
	inFlightWait    = 5 * time.Second
	inFlightPoll    = 100 * time.Millisecond
	inFlightBackoff = time.Minute
)

// pullCollection merges another node's large collection into the local one.
func (e *Exchange) pullCollection(ctx context.Context, from *remoteTree, k wire.Key) error {
	if here, err := e.waitForInFlightWrite(ctx, from, k); here || err != nil {
		return err
	}
	select {
	case e.pulling <- struct{}{}:
		defer func() { <-e.pulling }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if merged, err := e.mergeRecentWrites(ctx, from, k); merged || err != nil {
		return err
	}
	err := e.store.PullCollection(ctx, k, func(ctx context.Context, rows uint32, after []byte) (wire.FieldsPage, error) {
		return from.readFields(ctx, k, rows, after)
	})
	if errors.Is(err, replica.ErrGenerations) || errors.Is(err, replica.ErrNotLarge) && e.opts.WAN {
		return e.pullWhole(ctx, from, k)
	}
	return err
}

// mergeRecentWrites merges the writes to a large collection that this node lacks, and reports whether
// the peer could tell them. That is so if the collection has just been pulled from another owner, and
// it is then not pulled again (invariant: repair costs what differs).
func (e *Exchange) mergeRecentWrites(ctx context.Context, from *remoteTree, k wire.Key) (merged bool, err error) {
	local, err := e.store.GetShallow(k)
	if err != nil || !local.IsHead() {
		return false, err
	}
	read, end := e.beginRead(k)
	defer end()
	remote, err := from.readCell(ctx, wire.Query{Key: k, Digest: local.Digest(), Observed: local.Observed(), Exchange: true}, false)
	if err != nil || remote.Cell == nil {
		return remote.Status == wire.Same && err == nil, err
	}
	return true, applyCells(ctx, e.store, []wire.KeyedCell{{Key: k, Cell: remote.Cell}}, read())
}

// pullWhole is pullCollection for the rare collections that cannot be merged page by
// page, and for large values in another site.
func (e *Exchange) pullWhole(ctx context.Context, from *remoteTree, k wire.Key) error {
	read, end := e.beginRead(k)
	defer end()
	unpaced := *from // a cell that has waited for the limiter may be too old to be stored
	unpaced.limiter = pace.Unlimited{}
	remote, err := unpaced.readCell(ctx, wire.Query{Key: k}, false)
	if peer.CodeOf(err) == peer.CodeNotOwner {
		remote.Cell, err = unpaced.readStray(ctx, k)
	}
	if err != nil || remote.Cell == nil {
		return err
	}
	cells := []wire.KeyedCell{{Key: k, Cell: remote.Cell}}
	return cmp.Or(applyCells(ctx, e.store, cells, read()), from.limiter.Wait(ctx, pageBytes(cells)))
}

// readFields fetches one page of a large collection. Any node answers, whether it owns the key or not.
func (r *remoteTree) readFields(ctx context.Context, k wire.Key, rows uint32, after []byte) (wire.FieldsPage, error) {
	body, err := r.ask(ctx, peer.KindFields, wire.AppendFieldsRequest(nil, k, rows, after))
	if err != nil {
		return wire.FieldsPage{}, err
	}
	return wire.DecodeFields(body)
}

// readStray assembles a whole collection from its pages. That fails if the collection is written
// meanwhile, which a stray rarely is.
func (r *remoteTree) readStray(ctx context.Context, k wire.Key) (*version.Cell, error) {
	page, err := r.readFields(ctx, k, 0, nil)
	head, fields := page.Head, page.Fields
	for err == nil && page.More {
		page, err = r.readFields(ctx, k, page.RowSet, page.After())
		fields = append(fields, page.Fields...)
	}
	if err != nil {
		return nil, err
	}
	if head.Cell() != nil {
		if whole := head.Join(fields); whole.Digest() == head.Digest() {
			return whole, nil
		}
	}
	return nil, replica.ErrNotLarge
}

// waitForInFlightWrite reports whether the local collection equals the peer's. If the peer's
// was written recently, it waits a while for that write to arrive.
func (e *Exchange) waitForInFlightWrite(ctx context.Context, from *remoteTree, k wire.Key) (here bool, err error) {
	for n := time.Duration(0); ; n++ {
		local, err := e.store.GetShallow(k)
		if err != nil || local.HasSpilledPasts() || local.IsHead() && local.NumFields() > e.store.Knobs.HeadFields {
			return false, err
		}
		remote, err := from.readCell(ctx, wire.Query{Key: k, Digest: local.Digest()}, true)
		if err != nil || remote.Status == wire.Same {
			return err == nil, err
		}
		if n == inFlightWait/inFlightPoll {
			e.lastFutileWait.Store(time.Now().UnixNano())
		}
		written := remote.Cell.Context().Past.Latest()
		if time.Now().UnixMilli()-written.Millis() > inFlightWait.Milliseconds() || time.Since(time.Unix(0, e.lastFutileWait.Load())) < inFlightBackoff {
			return false, nil
		}
		if err := wakeup.Sleep(ctx, inFlightPoll); err != nil {
			return false, err
		}
	}
}

// ServePull answers a KindPull request once this node has merged the sender's large collection.
func (e *Exchange) ServePull(ctx context.Context, req *peer.Request, body []byte) {
	asks, err := wire.DecodeQueries(body)
	if err != nil || len(asks) != 1 {
		req.Fail(peer.CodeMalformed, "it does not name one collection")
		return
	}
	from := &remoteTree{name: req.From.Name, peers: e.peers, limiter: e.opts.Pace, bytes: &e.counts.bytes}
	began := time.Now()
	if err = e.pullCollection(ctx, from, asks[0].Key); err == nil || time.Since(began) >= compareWait { // else the sender records the error
		_ = e.opts.Stalls.Job(stall.Repair, "the pull of large keys from "+from.name).Record(asks[0].Key.Slot, err)
	}
	if isDiskFull(err) {
		req.Fail(peer.CodeRefused, err.Error())
	} else if err != nil {
		req.Fail(peer.CodeFailed, err.Error())
	} else {
		req.Reply(nil)
	}
}
