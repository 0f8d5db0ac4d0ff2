package antientropy

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/dynaring/dynaring/antientropy/pace"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/merkle"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
)

// Limits of one request in a comparison.
const (
	maxRanges    = 256 // hashes asked for at once
	maxLeafSlots = 64  // slots whose leaves are asked for at once
	// compareWorkers bounds the differing slots that are examined at once.
	compareWorkers = 4
	// maxRepair bounds the cells that are repaired at once.
	maxRepair = 128
)

// merkleTree is the Merkle tree of one of the two compared replicas. Its levels are ranges of
// slots, single slots, the leaves of a slot, and the keys and digests in a leaf.
type merkleTree interface {
	hashes(ctx context.Context, ranges []wire.SlotRange) ([]uint64, error)
	leaves(ctx context.Context, slots []uint16) ([]leaves, error)
	list(ctx context.Context, slot, set uint16, after []byte) (wire.Listing, error)
}

// comparison descends two Merkle trees from the top to find the cells that differ, and has them
// repaired. It always queries the remote tree first. Both answers cover at least what the two
// replicas held when the comparison began. So a leaf that is seen equal once is in sync as of
// that beginning, however it differs before or after.
type comparison struct {
	local, remote merkleTree
	workers       int // slots that are repaired at once; 0: compareWorkers
	// repair brings these cells in sync on both sides. sure is false if the slot must be
	// compared again to know that they are. It leaves the deferred keys to another call.
	repair func(ctx context.Context, keys []wire.Key) (deferred []wire.Key, sure bool, err error)
	// diffLogs is [diffHistories] of a set of a slot's leaves. nil: the keys are always listed.
	diffLogs func(ctx context.Context, slot, set uint16) (keys []wire.Key, unknown uint16, err error)
	// awaitWrites gives writes in flight the time to arrive. nil: none are expected.
	awaitWrites func(ctx context.Context) error
	outcome
	differed func(slot uint16) // called for each slot whose keys are compared
	repaired func()            // called when some cells have been repaired; it may be nil
}

// suspect is a slot that may differ.
type suspect struct {
	slot   uint16
	leaves uint16 // bit set: the leaves that have not been seen equal in this comparison
}

// allLeaves is the bit set of all leaves of a slot.
const allLeaves = 1<<merkle.LeavesPerSlot - 1

// outcome receives the result of each slot, once. Several goroutines call it concurrently.
type outcome struct {
	synced, unsure func(slots []uint16)
	// failed returns the error that ends the comparison, or nil to go on.
	failed func(slot uint16, err error) error
}

// run compares slots. Neighbouring slots should be adjacent in the list, so that they share a
// hash.
func (c *comparison) run(ctx context.Context, slots []uint16) error {
	suspects, err := c.findSuspects(ctx, slots)
	if err != nil {
		return err
	}
	if suspects, err = c.ruleOutWritesInFlight(ctx, suspects); err != nil {
		return err
	}
	// A node that has missed writes is compared with all other owners at once. In the same order,
	// each comparison would list and repair every slot. In random order, the first one does, and
	// the others find its leaves equal.
	parts := slices.Collect(slices.Chunk(suspects, maxLeafSlots))
	rand.Shuffle(len(parts), func(i, j int) { parts[i], parts[j] = parts[j], parts[i] })
	for _, part := range parts {
		differing, err := c.compareLeaves(ctx, part)
		if err != nil {
			return err
		}
		if err := c.repairSlots(ctx, differing); err != nil {
			return err
		}
	}
	return nil
}

// findSuspects returns the slots whose hashes differ.
func (c *comparison) findSuspects(ctx context.Context, slots []uint16) ([]suspect, error) {
	var suspects []suspect
	for part := range slices.Chunk(slotRanges(slots), maxRanges) {
		exact, wide, err := c.compareRanges(ctx, part)
		if err != nil {
			return nil, err
		}
		for narrow := range slices.Chunk(singleSlotRanges(wide), maxRanges) {
			more, _, err := c.compareRanges(ctx, narrow)
			if err != nil {
				return nil, err
			}
			exact = append(exact, more...)
		}
		for _, slot := range exact {
			suspects = append(suspects, suspect{slot, allLeaves})
		}
	}
	return suspects, nil
}

// ruleOutWritesInFlight compares the suspects' leaves an extra time, and then waits. A leaf
// that differs only by writes in flight rarely differs both before and after the wait, and
// comparing hashes costs far less than listing keys, which reads the disk.
func (c *comparison) ruleOutWritesInFlight(ctx context.Context, suspects []suspect) ([]suspect, error) {
	if c.awaitWrites == nil {
		return suspects, nil
	}
	var left []suspect
	for part := range slices.Chunk(suspects, maxLeafSlots) {
		differing, err := c.compareLeaves(ctx, part)
		if err != nil {
			return nil, err
		}
		left = append(left, differing...)
	}
	if len(left) == 0 {
		return nil, nil
	}
	return left, c.awaitWrites(ctx)
}

// compareRanges compares the hashes of slot ranges. It returns in exact the ranges of one slot
// that differ, and in wide all slots of the longer ranges that differ.
func (c *comparison) compareRanges(ctx context.Context, ranges []wire.SlotRange) (exact, wide []uint16, err error) {
	remote, err := c.remote.hashes(ctx, ranges)
	if err != nil {
		return nil, nil, err
	}
	local, err := c.local.hashes(ctx, ranges)
	if err != nil {
		return nil, nil, err
	}
	var same []uint16
	for i, r := range ranges {
		switch {
		case local[i] == remote[i]:
			same = appendSlots(same, r)
		case r.First == r.Last:
			exact = append(exact, r.First)
		default:
			wide = appendSlots(wide, r)
		}
	}
	c.synced(same)
	return exact, wide, nil
}

// compareLeaves compares the leaf hashes of suspects, and returns those that still differ.
func (c *comparison) compareLeaves(ctx context.Context, suspects []suspect) ([]suspect, error) {
	slots := make([]uint16, len(suspects))
	for i, s := range suspects {
		slots[i] = s.slot
	}
	remote, err := c.remote.leaves(ctx, slots)
	if err != nil {
		return nil, err
	}
	local, err := c.local.leaves(ctx, slots)
	if err != nil {
		return nil, err
	}
	var differing []suspect
	var same []uint16
	for i, s := range suspects {
		if s.leaves &= merkle.DifferingLeaves(&local[i], &remote[i]); s.leaves != 0 {
			differing = append(differing, s)
		} else {
			same = append(same, s.slot)
		}
	}
	c.synced(same)
	return differing, nil
}

// repairSlots finds and repairs the differing cells of several slots at once.
func (c *comparison) repairSlots(ctx context.Context, differing []suspect) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(cmp.Or(c.workers, compareWorkers))
	for _, s := range differing {
		g.Go(func() error {
			if err := c.compareKeys(ctx, s.slot, s.leaves); err != nil {
				return c.failed(s.slot, err)
			}
			return nil
		})
	}
	return g.Wait()
}

// compareKeys has the differing cells in a set of a slot's leaves repaired. Where the leaf logs do not name them, it
// lists the keys and digests on both sides, which walks the slot. It goes on if a disk is full, as later cells may be deletes.
func (c *comparison) compareKeys(ctx context.Context, slot, set uint16) (err error) {
	c.differed(slot)
	var keys, batch []wire.Key
	if c.diffLogs != nil {
		if keys, set, err = c.diffLogs(ctx, slot, set); err != nil {
			return err
		}
	}
	local, remote := listing{done: set == 0}, listing{done: set == 0}
	var full error
	allSure := true
	for !local.ended() || !remote.ended() || len(keys) > 0 {
		if err := fetchNextPage(ctx, &remote, c.remote, slot, set); err != nil {
			return err
		}
		if err := fetchNextPage(ctx, &local, c.local, slot, set); err != nil {
			return err
		}
		keys = diffListings(keys, &local, &remote)
		ended := local.ended() && remote.ended()
		for len(batch) > 0 || len(keys) >= maxRepair || ended && len(keys) > 0 {
			if len(batch) == 0 {
				n := min(len(keys), maxRepair)
				batch, keys = keys[:n], keys[n:]
			}
			deferred, sure, err := c.repair(ctx, batch)
			if err != nil && !isDiskFull(err) {
				return err
			}
			if err == nil && c.repaired != nil {
				c.repaired()
			}
			batch, allSure, full = deferred, allSure && sure, cmp.Or(full, err)
		}
	}
	if full != nil {
		return full
	}
	if allSure {
		c.synced([]uint16{slot})
	} else {
		c.unsure([]uint16{slot})
	}
	return nil
}

// fetchNextPage fetches the listing's next page once the previous one has been compared.
func fetchNextPage(ctx context.Context, l *listing, from merkleTree, slot, set uint16) error {
	if !l.needsPage() {
		return nil
	}
	p, err := from.list(ctx, slot, set, l.next)
	if err == nil {
		l.add(p)
	}
	return err
}

// maxListed bounds the items of a page of a listing.
const maxListed = 1024

// remoteTree is a peer's Merkle tree. Its traffic is counted and rate limited.
type remoteTree struct {
	name    string
	peers   Peers
	limiter pace.Limiter
	bytes   *atomic.Uint64
}

func (r *remoteTree) ask(ctx context.Context, kind uint8, body []byte) ([]byte, error) {
	answer, err := callNode(ctx, r.peers, r.name, kind, body)
	if err != nil {
		return nil, err
	}
	return answer, r.chargeBytes(ctx, len(body)+len(answer))
}

// readCell fetches one cell.
func (r *remoteTree) readCell(ctx context.Context, a wire.Query, stripped bool) (wire.Answer, error) {
	body, err := r.ask(ctx, peer.KindRead, wire.AppendRead(nil, []wire.Query{a}, stripped))
	if err != nil {
		return wire.Answer{}, err
	}
	answers, err := wire.DecodeAnswers(nil, body, 1)
	if err != nil {
		return wire.Answer{}, err
	}
	return answers[0], nil
}

// chargeBytes counts bytes and charges them to the limiter. It runs after the transfer, because
// the size is known only then.
func (r *remoteTree) chargeBytes(ctx context.Context, bytes int) error {
	r.bytes.Add(uint64(bytes))
	return r.limiter.Wait(ctx, bytes)
}

func (r *remoteTree) hashes(ctx context.Context, ranges []wire.SlotRange) ([]uint64, error) {
	return r.fetchHashes(ctx, ranges, false, len(ranges))
}

func (r *remoteTree) leaves(ctx context.Context, slots []uint16) ([]leaves, error) {
	flat, err := r.fetchHashes(ctx, singleSlotRanges(slots), true, merkle.LeavesPerSlot*len(slots))
	if err != nil {
		return nil, err
	}
	out := make([]leaves, len(slots))
	for i := range out {
		copy(out[i][:], flat[i*merkle.LeavesPerSlot:])
	}
	return out, nil
}

func (r *remoteTree) fetchHashes(ctx context.Context, ranges []wire.SlotRange, deep bool, n int) ([]uint64, error) {
	body, err := r.ask(ctx, peer.KindHashes, wire.AppendHashes(nil, ranges, deep))
	if err != nil {
		return nil, err
	}
	hashes, err := wire.DecodeHashed(body, n)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", r.name, err)
	}
	return hashes, nil
}

func (r *remoteTree) list(ctx context.Context, slot, set uint16, after []byte) (wire.Listing, error) {
	body, err := r.ask(ctx, peer.KindList, wire.AppendList(nil, slot, set, after, maxListed))
	if err != nil {
		return wire.Listing{}, err
	}
	l, err := wire.DecodeListing(body)
	if err != nil {
		return wire.Listing{}, fmt.Errorf("%s: %w", r.name, err)
	}
	return l, nil
}

// diffLogs is [comparison.diffLogs] of this tree and the local one.
func (r *remoteTree) diffLogs(ctx context.Context, local *merkle.Tree, slot, set uint16) (keys []wire.Key, unknown uint16, err error) {
	since := merkle.Leaves{Slot: slot, Set: set, Hash: local.Leaves(slot)}
	body, err := r.ask(ctx, peer.KindLeafHistory, wire.AppendLeaves(nil, &since))
	if err != nil {
		return nil, 0, err
	}
	theirs, err := wire.DecodeLeafHistory(body, since)
	if err != nil {
		return nil, 0, fmt.Errorf("%s: %w", r.name, err)
	}
	ours := local.LeafHistory(theirs.Leaves)
	keys, unknown = diffHistories(&ours, &theirs)
	return keys, unknown, nil
}

// localTree is this node's Merkle tree.
type localTree struct{ replica *replica.Replica }

func (l localTree) hashes(_ context.Context, ranges []wire.SlotRange) ([]uint64, error) {
	out := make([]uint64, len(ranges))
	for i, r := range ranges {
		out[i] = l.replica.RangeHash(r.First, r.Last)
	}
	return out, nil
}

func (l localTree) leaves(_ context.Context, slots []uint16) ([]leaves, error) {
	out := make([]leaves, len(slots))
	for i, slot := range slots {
		out[i] = l.replica.Leaves(slot)
	}
	return out, nil
}

func (l localTree) list(ctx context.Context, slot, set uint16, after []byte) (wire.Listing, error) {
	return l.replica.List(ctx, slot, set, after, maxListed)
}
