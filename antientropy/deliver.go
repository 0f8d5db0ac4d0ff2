package antientropy

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/peer"
	"github.com/dynaring/dynaring/replica/wire"
)

// frameBytes is about what one message carries. The last cell of a message may exceed it.
const frameBytes = 1 << 20

// delivery hands cells to other nodes, and drops them here once every one of
// them has said that it holds them.
type delivery struct {
	self  string
	store *replica.Replica
	peers Peers
	// syncReceivers makes every receiver put what it holds on disk before the cells are dropped here.
	// It is set where replicas acknowledge from memory.
	syncReceivers bool
}

// shipment is cells of this node for others.
type shipment struct {
	owner string // whose hints the cells are; "": they are this node's own cells
	to    []string
	cells []wire.KeyedCell
	// readAt is when the cells were read, or earlier. They are sent within wire.OpLifetime of
	// it or not at all: no cell may live longer than that in memory alone (see DESIGN.md).
	readAt time.Time
}

// deliverAndDrop delivers a parcel to all its receivers. It drops the cells here only when all have
// acknowledged, and still then reports that this is allowed.
func (d *delivery) deliverAndDrop(ctx context.Context, p shipment, still func() bool) error {
	g, gctx := errgroup.WithContext(ctx)
	for _, node := range p.to {
		g.Go(func() error { return d.sendTo(gctx, node, &p) })
	}
	if err := g.Wait(); err != nil {
		return err
	}
	if !still() {
		return errRingChanged
	}
	return dropCells(ctx, d.store, p.owner, p.cells) // cells that changed meanwhile stay
}

// errRingChanged: the ring changed while cells were on their way.
var errRingChanged = errors.New("the ring has changed meanwhile")

// sendTo has one node merge the parcel's cells. The receiver has most of this node's own cells
// already, so give asks which ones it lacks before it sends them.
func (d *delivery) sendTo(ctx context.Context, node string, p *shipment) error {
	if node == d.self {
		return applyCells(ctx, d.store, p.cells, p.readAt)
	}
	cells, probe := p.cells, d.syncReceivers
	if p.owner == "" {
		var err error
		if cells, err = d.missingAt(ctx, node, p.cells); err != nil {
			return err
		}
		// What the receiver had already may be in its memory only.
		probe = probe || len(cells) < len(p.cells)
	}
	if err := d.pushCells(ctx, node, cells, p.readAt); err != nil {
		return err
	}
	if !probe {
		return nil
	}
	_, err := ask(ctx, d.peers, node, wire.KindProbe, nil)
	return err
}

// maxInspect bounds the cells that a node is asked about in one message: it looks at them
// between two groups of client writes.
const maxInspect = 128

// missingAt returns those of the cells that a node does not hold as they are.
func (d *delivery) missingAt(ctx context.Context, node string, cells []wire.KeyedCell) (out []wire.KeyedCell, err error) {
	for some := range slices.Chunk(cells, maxInspect) {
		if out, err = d.appendMissing(ctx, node, some, out); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// appendMissing is lacking for at most maxInspect cells. It appends to out.
func (d *delivery) appendMissing(ctx context.Context, node string, cells, out []wire.KeyedCell) ([]wire.KeyedCell, error) {
	asks := make([]wire.Ask, len(cells))
	for i := range cells {
		asks[i] = wire.Ask{Key: cells[i].Key, Digest: cells[i].Cell.Digest()}
	}
	body, err := ask(ctx, d.peers, node, wire.KindInspect, wire.AppendAsks(nil, asks))
	if err != nil {
		return nil, err
	}
	held, err := wire.DecodeInspected(body, len(asks))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", node, err)
	}
	for i := range held {
		if held[i].Digest != asks[i].Digest {
			out = append(out, cells[i])
		}
	}
	return out, nil
}

// pushCells sends cells to a node, in as many messages as they need, and waits
// until it holds them all. Where it is given a head, the node has to take the collection by itself.
func (d *delivery) pushCells(ctx context.Context, node string, cells []wire.KeyedCell, read time.Time) error {
	isHead := func(kc wire.KeyedCell) bool { return kc.Cell.IsLarge() }
	if slices.ContainsFunc(cells, isHead) {
		for _, kc := range cells {
			if !isHead(kc) {
				continue
			}
			if _, err := ask(ctx, d.peers, node, wire.KindPull, wire.AppendAsks(nil, []wire.Ask{{Key: kc.Key}})); err != nil {
				return err
			}
		}
		cells = slices.DeleteFunc(slices.Clone(cells), isHead)
	}
	frames := splitIntoFrames(cells)
	answers := make(chan error, len(frames))
	for _, f := range frames {
		// Call puts the time on the message before it checks the deadline. So a message that
		// looks young never carries cells that were read long ago.
		d.peers.Call(node, peer.Bulk, wire.KindApply, wire.AppendApply(nil, f), read.Add(wire.OpLifetime),
			func(r peer.Reply) { answers <- r.Err })
	}
	var failed error
	for range frames {
		select {
		case err := <-answers:
			if err != nil && failed == nil {
				failed = fmt.Errorf("%s: %w", node, err)
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return failed
}

// splitIntoFrames divides cells into parts that each go into one message.
func splitIntoFrames(cells []wire.KeyedCell) [][]wire.KeyedCell {
	var out [][]wire.KeyedCell
	for len(cells) > 0 {
		n, size := 0, 0
		for ; n < len(cells) && (n == 0 || size < frameBytes); n++ {
			size += cellBytes(&cells[n])
		}
		out = append(out, cells[:n:n])
		cells = cells[n:]
	}
	return out
}

// cellBytes is about how many bytes a cell takes in a message.
func cellBytes(kc *wire.KeyedCell) int {
	return len(kc.Key.Key) + len(kc.Cell.Bytes())
}

func pageBytes(cells []wire.KeyedCell) (n int) {
	for i := range cells {
		n += cellBytes(&cells[i])
	}
	return n
}
