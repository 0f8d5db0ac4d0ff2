package antientropy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dynaring/dynaring/antientropy/stall"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
)

// delivery sends cells to other nodes, and drops them here once every receiver has acknowledged
// them. Hinted handoff and the return of strays share it.
type delivery struct {
	self  string
	store *replica.Replica
	peers Peers
	// syncReceivers makes every receiver sync its log before the cells are dropped here. It is
	// set in durability modes in which replicas acknowledge before they sync.
	syncReceivers bool
	wan           bool // the receivers are in other sites
}

// shipment is a batch of local cells that all go to the same receivers.
type shipment struct {
	owner string // the owner that the cells are hints for; "": they are strays
	to    []string
	cells []wire.KeyedCell
	// readAt is when the cells were read, or earlier. They are sent within wire.OpLifetime of
	// it or not at all (invariant: no resurrection).
	readAt time.Time
}

// deliverAndDrop sends a shipment to all its receivers. It drops a cell here only if all receivers have
// acknowledged it, and ringUnchanged() is true after that. It returns the cells that were delivered: if a
// disk is full, those are some, and the error says so.
func (d *delivery) deliverAndDrop(ctx context.Context, p shipment, ringUnchanged func() bool) ([]wire.KeyedCell, error) {
	refused, full := make([][]wire.KeyedCell, len(p.to)), make([]error, len(p.to))
	g, gctx := errgroup.WithContext(ctx)
	for i, node := range p.to {
		g.Go(func() (err error) {
			if refused[i], err = d.sendTo(gctx, node, &p); len(refused[i]) > 0 {
				full[i], err = err, nil
			}
			return err
		})
	}
	if err := g.Wait(); err != nil {
		return nil, err
	}
	delivered := without(p.cells, slices.Concat(refused...))
	if len(delivered) == 0 {
		return nil, cmp.Or(full...)
	}
	if !ringUnchanged() {
		return nil, errRingChanged
	}
	if err := dropCells(ctx, d.store, p.owner, delivered); err != nil { // cells that changed meanwhile stay
		return nil, err
	}
	return delivered, cmp.Or(full...)
}

// errRingChanged: the ring changed while cells were in flight.
var errRingChanged = errors.New("the ring has changed meanwhile, or an owner does not confirm it")

// sendTo has one node merge the shipment's cells. A receiver already has most strays, so sendTo
// first asks which ones it lacks. If it returns cells, a full disk has refused them, and has synced all others.
func (d *delivery) sendTo(ctx context.Context, node string, p *shipment) (refused []wire.KeyedCell, err error) {
	cells, to := p.cells, receiver{by: d, name: node}
	checkConnection := d.peers.WatchConnection(node)
	if node != d.self && p.owner == "" {
		if cells, err = d.missingAt(ctx, node, p.cells); err != nil {
			return nil, err
		}
	}
	refused, full := to.store(ctx, cells, p.readAt)
	if full != nil && (!isDiskFull(full) || len(refused) == 0) {
		return nil, full
	}
	// The cells that the receiver already had may not be on its disk yet. This node's own precede their drop in its log.
	if mayHaveHad := len(cells) < len(p.cells) || to.diskFull() != nil; node != d.self && (d.syncReceivers || mayHaveHad) {
		if _, err := callNode(ctx, d.peers, node, peer.KindProbe, wire.ProbeSynced); err != nil {
			return nil, err
		}
		if err := checkConnection(); err != nil {
			return nil, fmt.Errorf("%s %w", node, err)
		}
	}
	return refused, full
}

// maxInspect bounds the cells in one KindInspect request. The receiver checks them between two
// groups of client writes.
const maxInspect = 128

// missingAt returns the cells that a node lacks, or holds with another digest.
func (d *delivery) missingAt(ctx context.Context, node string, cells []wire.KeyedCell) (out []wire.KeyedCell, _ error) {
	held, err := d.inspect(ctx, node, cells)
	for i := range held {
		if held[i].Digest != cells[i].Cell.Digest() {
			out = append(out, cells[i])
		}
	}
	return out, err
}

// inspect returns what a node holds of the key of each cell.
func (d *delivery) inspect(ctx context.Context, node string, cells []wire.KeyedCell) (all []wire.Inspected, _ error) {
	for some := range slices.Chunk(cells, maxInspect) {
		asks := make([]wire.Query, len(some))
		for i := range some {
			asks[i] = wire.Query{Key: some[i].Key, Digest: some[i].Cell.Digest()}
		}
		if node == d.self {
			b := &replica.InspectBatch{Queries: asks}
			if err := awaitReplica(ctx, func(done func(error)) { b.Done = done; d.store.Inspect(b) }); err != nil {
				return nil, err
			}
			all = append(all, b.Found...)
			continue
		}
		body, err := callNode(ctx, d.peers, node, peer.KindInspect, wire.AppendQueries(nil, asks))
		if err != nil {
			return nil, err
		}
		held, err := wire.DecodeInspected(body, len(asks))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", node, err)
		}
		all = append(all, held...)
	}
	return all, nil
}

// pushCells sends cells to a node in as many messages as they need, and waits until it has
// stored them all. For the head of a large collection, and for a large value that has to
// cross a WAN, it asks the node to pull the key instead.
func (d *delivery) pushCells(ctx context.Context, node string, cells []wire.KeyedCell, read time.Time) error {
	isPulled := func(kc wire.KeyedCell) bool {
		return kc.Cell.IsHead() || d.wan && cellBytes(&kc) >= d.store.Knobs.FrameBytes
	}
	if !slices.ContainsFunc(cells, isPulled) {
		return d.sendFrames(ctx, node, cells, read)
	}
	if err := d.sendFrames(ctx, node, slices.DeleteFunc(slices.Clone(cells), isPulled), read); err != nil {
		return err
	}
	for _, kc := range cells {
		if !isPulled(kc) {
			continue
		}
		_, err := callNode(ctx, d.peers, node, peer.KindPull, wire.AppendQueries(nil, []wire.Query{{Key: kc.Key}}))
		if errors.Is(err, peer.ErrTimeout) { // the node goes on pulling, and reports a failure itself
			return fmt.Errorf("%w: %w", stall.ErrBusy, err)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// sendFrames is pushCells for cells that are all sent.
func (d *delivery) sendFrames(ctx context.Context, node string, cells []wire.KeyedCell, read time.Time) error {
	frames := splitIntoFrames(cells, d.store.Knobs.FrameBytes)
	answers := make(chan error, len(frames))
	for _, f := range frames {
		// Call timestamps the message before it checks the deadline. So a message with a recent
		// timestamp never carries cells that were read long ago.
		d.peers.Call(node, peer.Bulk, peer.KindApply, wire.AppendApply(nil, f), read.Add(wire.OpLifetime),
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

// splitIntoFrames divides cells into batches that each fit into one message. The last cell of a
// batch may exceed frameBytes.
func splitIntoFrames(cells []wire.KeyedCell, frameBytes int) [][]wire.KeyedCell {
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

// SlotsOf returns the slot of each cell.
func SlotsOf(cells []wire.KeyedCell) []uint16 {
	slots := make([]uint16, len(cells))
	for i := range cells {
		slots[i] = cells[i].Key.Slot
	}
	return slots
}

// cellBytes estimates the size of a cell in a message.
func cellBytes(kc *wire.KeyedCell) int {
	return len(kc.Key.Key) + len(kc.Cell.Bytes())
}

func pageBytes(cells []wire.KeyedCell) (n int) {
	for i := range cells {
		n += cellBytes(&cells[i])
	}
	return n
}
