package keyspace

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/version"
)

const (
	// countTimeout bounds counting where the caller's context does not.
	countTimeout = 30 * time.Second
	// countSlots is how many slots are compared at once, as long as their owners
	// agree.
	countSlots = 16
	// countTries is how often a slot's owners are asked until R of them agree. countPause gives
	// writes in flight time to arrive.
	countTries = 4
	countPause = time.Millisecond
)

// block is consecutive slots with the same owners. Each owner reports how many keys it has in
// them, and a hash of its cells. If R owners report the same hash, they hold the same cells,
// and their count is that of a quorum read.
type block struct {
	slots  ring.Range
	owners []string        // "" is this node
	need   int             // R
	counts []*wire.Counted // nil: no answer yet
	// required is how many of owners, from the first on, have to be among those that agree: see [quorum.ScanQuorum].
	required int
}

// require puts some of the owners first, and reports whether all of them can be asked.
func (b *block) require(first []string) bool {
	if len(first) == 0 {
		return true
	}
	others := slices.DeleteFunc(slices.Clone(b.owners), func(node string) bool { return slices.Contains(first, node) })
	areAsked := len(first)+len(others) == len(b.owners)
	b.owners, b.required, b.need = append(first, others...), len(first), max(b.need, len(first))
	return areAsked
}

// agreed returns the count that R owners agree on.
func (b *block) agreed() (n *wire.Counted, ok bool) {
	for _, one := range b.counts {
		same := 0
		for _, other := range b.counts {
			if one != nil && other != nil && one.Hash == other.Hash {
				same++
			}
		}
		differs := func(other *wire.Counted) bool { return other == nil || other.Hash != one.Hash }
		if same >= b.need && !slices.ContainsFunc(b.counts[:b.required], differs) {
			return one, true
		}
	}
	return nil, false
}

// Count returns how many keys of a database are alive in ranges of slots (none: in all slots),
// and their times to live, as R owners of each slot know them. Every write and deletion that
// was acknowledged before is reflected; keys that have expired a moment ago may still be
// counted. Count fails with *route.NoQuorumError if fewer than R of a slot's owners can be
// reached, with quorum.ErrLeaderMissed, and with ring.ErrLoading.
//
// Owners maintain the counts, so that no key is read. If owners disagree, a write is nearly
// always in flight, so all owners are asked again, slot by slot. Slots on which R owners still
// disagree are scanned and merged.
func (sc *Scanner) Count(ctx context.Context, q quorum.ScanQuorum, db uint8, in ...ring.Range) (n wire.KeyCount, err error) {
	total, err := sc.count(ctx, q, wire.CountRequest{Others: db > 0, DB: db}, in)
	for _, o := range total.Others {
		n = o.KeyCount
	}
	n.Add(total.KeyCount)
	return n, err
}

// CountOthers is Count of each database but 0 that has keys, in order.
func (sc *Scanner) CountOthers(ctx context.Context, r int) ([]wire.DBCount, error) {
	total, err := sc.count(ctx, quorum.ScanQuorum{R: r}, wire.CountRequest{Others: true}, nil)
	return total.Others, err
}

// CountLocked returns how many of some keys are alive as they are stored. The caller holds the locks of their slots.
// CountLocked fails with quorum.ErrLeaderMissed if a healthy owner does not answer.
func (sc *Scanner) CountLocked(ctx context.Context, r int, keys []wire.Key) (live int64, err error) {
	now := sc.opts.Now().UnixMilli()
	for some := range slices.Chunk(keys, wire.MaxPage) {
		reads := make([]quorum.Read, len(some))
		for i, key := range some {
			reads[i] = quorum.Read{Key: key, R: sc.quorumUnderLock(r, key.Slot), Projection: version.Projection{Head: true, Bytes: version.NoBytes}, AsFallback: true}
		}
		sc.quorums.Read(ctx, quorum.Request{}, reads)
		for i := range reads {
			isLive, err := reads[i].Cell.End() > now, reads[i].Err
			if _, isElsewhere := errors.AsType[*route.RedirectError](err); isElsewhere { // no owner sends a large collection to this node
				isLive, err = sc.scanFinds(ctx, reads[i].Key, quorum.ScanQuorum{R: reads[i].R, Now: now})
			}
			switch _, missed := errors.AsType[*route.NoQuorumError](err); {
			case missed:
				return 0, quorum.ErrLeaderMissed
			case err != nil:
				return 0, err
			case isLive:
				live++
			}
		}
	}
	return live, nil
}

// scanFinds reports whether a key is alive. It is then the first of those that begin with its name.
func (sc *Scanner) scanFinds(ctx context.Context, k wire.Key, q quorum.ScanQuorum) (_ bool, err error) {
	page := KeyPage{Next: Position{Slot: k.Slot}}
	for err == nil && len(page.Keys) == 0 && !page.Done {
		page, err = sc.ScanPage(ctx, q, k.DB, k.Key, page.Next, k.Slot, 1)
	}
	return len(page.Keys) > 0 && wire.CompareKeys(page.Keys[0], k) == 0, err
}

func (sc *Scanner) count(ctx context.Context, q quorum.ScanQuorum, what wire.CountRequest, in []ring.Range) (none wire.Counted, err error) {
	v := sc.router.View()
	if v.Ring == nil {
		return none, ring.ErrLoading
	}
	if _, ok := ctx.Deadline(); !ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, countTimeout)
		defer cancel()
	}
	sc.quorums.AwaitAnnounced(ctx)
	for failed := (time.Time{}); ; v = sc.router.View() {
		k := counter{sc: sc, v: &v, quorum: q, what: what}
		if err = k.countRanges(ctx, orAllSlots(in)); err == nil {
			return k.total, sc.router.Ring().CheckServes() // the site may have lost its last owners meanwhile
		}
		if missed, ok := errors.AsType[*route.NoQuorumError](err); ok && k.notOwner {
			missed.NotOwner = true
		}
		if failed = cmp.Or(failed, time.Now()); !sc.router.AwaitReroute(ctx, err, v.Ring, failed) {
			return none, err
		}
	}
}

// countRanges adds up the keys of ranges of slots, under one ring.
func (k *counter) countRanges(ctx context.Context, in []ring.Range) error {
	differing, err := k.countAgreed(ctx, slices.Clone(in), countSlots)
	for try := 1; err == nil && len(differing) > 0 && try < countTries; try++ {
		if try > 1 {
			time.Sleep(countPause * time.Duration(try-1))
		}
		differing, err = k.countAgreed(ctx, differing, 1)
	}
	for i := 0; err == nil && i < len(differing); i++ {
		err = k.countMerged(ctx, differing[i])
	}
	return err
}

// counter is the state of one Count.
type counter struct {
	sc       *Scanner
	v        *route.View
	quorum   quorum.ScanQuorum
	what     wire.CountRequest
	failed   []string // nodes that have failed to answer, and are not asked again
	notOwner bool     // one of them has answered that it does not own its slots
	total    wire.Counted
}

func (k *counter) add(n *wire.Counted) {
	k.total.Add(n.KeyCount)
	for _, o := range n.Others {
		k.total.Others = wire.AddDB(k.total.Others, o)
	}
}

// countAgreed adds up the keys of the slots that R owners agree on, and returns the other
// slots. It compares size slots at once. If size is 1, it asks all owners and not only R.
func (k *counter) countAgreed(ctx context.Context, todo []ring.Range, size int) (differing []ring.Range, err error) {
	for len(todo) > 0 {
		blocks, err := k.blocks(todo, size)
		if err != nil {
			return nil, err
		}
		failed := k.countBlocks(ctx, blocks)
		k.failed = append(k.failed, failed...)
		todo = todo[:0]
		for i := range blocks {
			b := &blocks[i]
			n, ok := b.agreed()
			switch {
			case ok:
				k.add(n)
			case slices.Contains(b.counts, nil):
				todo = append(todo, b.slots)
			default:
				differing = appendRange(differing, b.slots)
			}
		}
	}
	return differing, nil
}

// appendRange appends a range of slots, or extends the last range if they are neighbours.
func appendRange(to []ring.Range, r ring.Range) []ring.Range {
	if n := len(to); n > 0 && to[n-1].Hi+1 == r.Lo {
		to[n-1].Hi = r.Hi
		return to
	}
	return append(to, r)
}

// orAllSlots returns ranges of slots, or, if there are none, all slots.
func orAllSlots(in []ring.Range) []ring.Range {
	if len(in) == 0 {
		return []ring.Range{{Lo: 0, Hi: ring.Slots - 1}}
	}
	return in
}

// blocks cuts ranges into blocks of at most size slots, each with its owners that can be
// reached and have not failed.
func (k *counter) blocks(ranges []ring.Range, size int) (out []block, err error) {
	for _, r := range ranges {
		for lo, hi := int(r.Lo), 0; lo <= int(r.Hi); lo = hi + 1 {
			hi = int(spanEnd(k.v.Ring, uint16(lo), r.Hi))
			owners, need := k.sc.countingOwners(k.v, k.quorum.R, uint16(lo), k.failed)
			if len(owners) < need {
				missed := &route.NoQuorumError{Op: route.OpCount, Need: need, Got: len(owners), Slots: []ring.Range{{Lo: uint16(lo), Hi: uint16(hi)}}}
				k.sc.addUnreachable(missed, k.v, k.quorum.R, ranges, k.failed)
				return nil, missed
			}
			for first := lo; first <= hi; first += size {
				b := block{slots: ring.Range{Lo: uint16(first), Hi: uint16(min(first+size-1, hi))}, owners: owners, need: need}
				if !b.require(k.sc.quorums.RequiredOwners(k.v, k.quorum, b.slots.Lo, b.slots.Hi)) {
					return nil, k.missLeader(b.slots)
				}
				if size > 1 {
					b.owners = b.owners[:b.need]
				}
				b.counts = make([]*wire.Counted, len(b.owners))
				out = append(out, b)
			}
		}
	}
	return out, nil
}

// missLeader returns the error for a required owner that has failed. If it no longer owns the slots, the count begins again.
func (k *counter) missLeader(slots ring.Range) error {
	if k.notOwner {
		return &route.NoQuorumError{Op: route.OpCount, Need: 1, Slots: []ring.Range{slots}}
	}
	return quorum.ErrLeaderMissed
}

// countingOwners returns the owners of a slot that can be reached and are not in failed, with
// this node, "", first. need is R.
func (sc *Scanner) countingOwners(v *route.View, r int, slot uint16, failed []string) (owners []string, need int) {
	p := v.Ring.Lookup(slot)
	owners = sc.router.AppendReachable(nil, v, sc.router.RankedOwners(v.Ring, p))
	if slices.Contains(p.Owners, sc.router.Self()) {
		owners = slices.Insert(owners, 0, "")
	}
	owners = slices.DeleteFunc(owners, func(n string) bool { return slices.Contains(failed, n) })
	of := func(width int) int { return sc.router.ReadQuorum(r, width) }
	if need = max(of(p.Width), p.Enough(of)); route.QuorumLost(p, need) {
		need = max(1, len(p.Owners)) // pending owners cannot be asked
	}
	return owners, need
}

// addUnreachable has an error name all slots in some ranges that have too few countingOwners. Its numbers are those of the
// first slot that it has got.
func (sc *Scanner) addUnreachable(e *route.NoQuorumError, v *route.View, r int, ranges []ring.Range, failed []string) {
	for _, in := range ranges {
		for lo, hi := int(in.Lo), uint16(0); lo <= int(in.Hi); lo = int(hi) + 1 {
			hi = spanEnd(v.Ring, uint16(lo), in.Hi)
			if owners, need := sc.countingOwners(v, r, uint16(lo), failed); len(owners) < need {
				if e.Slots = append(e.Slots, ring.Range{Lo: uint16(lo), Hi: hi}); len(e.Slots) == 1 {
					e.Need, e.Got = need, len(owners)
				}
			}
		}
	}
	e.Slots = ring.JoinRanges(e.Slots)
}

// task is one request to a node about blocks: for their counts, or for their hashes.
type task struct {
	node   string
	counts bool
}

// countBlocks asks the owners of all blocks at once, and returns the nodes that have failed. If
// all of a block's owners have to agree anyway, only the first counts keys, and the others send
// just hashes.
func (k *counter) countBlocks(ctx context.Context, blocks []block) (failed []string) {
	sc := k.sc
	tasks := map[task][]int{} // to the indexes of blocks
	for i := range blocks {
		for pos, node := range blocks[i].owners {
			t := task{node, pos == 0 || len(blocks[i].owners) > blocks[i].need}
			tasks[t] = append(tasks[t], i)
		}
	}
	// This node comes last, as it counts on this goroutine.
	order := slices.SortedFunc(maps.Keys(tasks), func(a, b task) int { return cmp.Compare(b.node, a.node) })
	nodes := make([]string, len(order))
	for i, t := range order {
		nodes[i] = t.node
	}
	now := sc.opts.Now().UnixMilli()
	// ctx does not end the round: every request ends by its deadline, and has to be noted as failed.
	quorum.Gather(context.WithoutCancel(ctx), quorum.Round[[]wire.Counted]{
		Nodes: nodes,
		Ask: func(i int, done func([]wire.Counted, error)) {
			sc.askCounts(ctx, nodes[i], order[i].request(blocks, tasks[order[i]], now, k.what), done)
		},
		Answer: func(i int, counted []wire.Counted, err error) (stop bool) {
			if err != nil {
				failed, k.notOwner = append(failed, nodes[i]), k.notOwner || peer.CodeOf(err) == peer.CodeNotOwner
				return false
			}
			for j, at := range tasks[order[i]] {
				b := &blocks[at]
				b.counts[slices.Index(b.owners, nodes[i])] = &counted[j]
			}
			return false
		},
	})
	return failed
}

// askCounts sends a count request to a node; "" is this one.
func (sc *Scanner) askCounts(ctx context.Context, node string, request wire.CountRequest, done func([]wire.Counted, error)) {
	if node == "" {
		done(sc.replica.Count(ctx, request))
		return
	}
	deadline, _ := ctx.Deadline()
	sc.peers.Call(node, peer.Bulk, peer.KindCount, wire.AppendCount(nil, request), deadline, func(r peer.Reply) {
		if r.Err != nil {
			done(nil, r.Err)
			return
		}
		done(wire.DecodeCounted(r.Body, request))
	})
}

func (t task) request(blocks []block, of []int, now int64, n wire.CountRequest) wire.CountRequest {
	n.Now, n.Hashes, n.Others = now, !t.counts, n.Others && t.counts
	for _, i := range of {
		n.Ranges = append(n.Ranges, wire.SlotRange{First: blocks[i].slots.Lo, Last: blocks[i].slots.Hi})
	}
	return n
}

// countMerged counts the keys of slots whose owners disagree, by merging the scans of R owners.
func (k *counter) countMerged(ctx context.Context, in ring.Range) (err error) {
	now, dbs := k.sc.opts.Now().UnixMilli(), wire.OnlyDB(k.what.DB)
	if k.what.Others && k.what.DB == 0 {
		dbs = wire.AllDBs
	}
	var n wire.Counted
	w := walk{quorum: k.quorum, dbs: dbs, to: in.Hi, live: now, wanted: func() int { return wire.MaxPage }} // there is no limit
	w.found = func(key wire.Key, copies []*version.Cell) {
		one := wire.DBCount{DB: key.DB}
		switch one.AddCell(copies[0], now); {
		case one.Live == 0 || k.what.Others && key.DB == 0:
		case key.DB == 0:
			n.Add(one.KeyCount)
		default:
			n.Others = wire.AddDB(n.Others, one)
		}
	}
	for at, done := (Position{Slot: in.Lo}), false; !done; {
		if at, done, err = k.sc.walk(ctx, &w, at); err != nil {
			return err
		}
	}
	k.add(&n)
	return nil
}
