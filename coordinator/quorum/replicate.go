package quorum

import (
	"cmp"
	"math/bits"
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/version"
)

// This file is the replication of a write. Most of it runs not on the caller's goroutine, but
// on the lane that has applied the batch, on that lane's syncer, and on the connections'
// readers. So nothing here may block.

// writeLeg is a group's cells on their way to one node.
type writeLeg struct {
	leg      // as it was when it was sent
	d        *writeDriver
	group    int
	pos      int
	sent     time.Time
	deadline time.Time
	done     func(peer.Reply)

	// Guarded by d.Mu.
	unanswered int // frames without an answer
	err        error
}

func (l *writeLeg) kind() uint8 {
	if l.hint && l.node != l.owner {
		return peer.KindHint
	}
	return peer.KindApply
}

// fieldCost is how many bytes of a value take as long to store as one field of a large collection.
const fieldCost = 2 << 10

// applied sends the operations' deltas to the other owners. It runs on a lane.
func (d *writeDriver) applied() {
	size := 0
	for n := range d.batch.Ops {
		if op := &d.batch.Ops[n]; op.Err == nil && op.Delta != nil {
			d.deltas = append(d.deltas, delta{d.ops[n].key, op.Delta})
			if op.Base != nil {
				d.states[d.ops[n].key].base = op.Base
			}
			size += len(op.Next.Bytes()) + op.Delta.NumFields()*fieldCost // every owner reads and stores that much
			if d.states[d.ops[n].key].r > 0 {
				d.q.recent.add(op.Next)
			}
		}
	}
	d.mergeDeltas()
	d.Mu.Lock()
	d.appliedAt = time.Now()
	// If the local replica was slow, the other nodes still get time to answer.
	d.Deadline = route.Later(d.Deadline, d.appliedAt.Add(d.q.router.Timeout()/4))
	d.Extend(route.TransferTime(size))
	d.Mu.Unlock()
	for g := range d.groups {
		d.replicateGroup(g)
	}
	if d.ships {
		d.shipBatch()
	}
	for i := range d.claims {
		if k := &d.claims[i]; k.node != "" { // all of its first legs are sent
			k.finishLeg(0)
		}
	}
	d.Mu.Lock()
	d.stage = applied
	if d.open == 0 || d.overdue {
		d.Wake()
	}
	d.Mu.Unlock()
	d.updateConfirmation()
}

// delta is what one operation wrote to its key.
type delta struct {
	key  int32
	cell *version.Cell
}

// mergeDeltas merges the deltas of each key into one cell.
func (d *writeDriver) mergeDeltas() {
	byUnit := func(a, b delta) int { return cmp.Compare(a.key, b.key) }
	if !slices.IsSortedFunc(d.deltas, byUnit) {
		slices.SortStableFunc(d.deltas, byUnit)
	}
	for left := d.deltas; len(left) > 0; {
		state, n := left[0].key, 1
		for n < len(left) && left[n].key == state {
			n++
		}
		d.states[state].cell = mergeAll(left[:n])
		left = left[n:]
	}
}

// mergeAll merges by divide and conquer. Merged one by one, thousands of fields of a hash would
// each be copied thousands of times.
func mergeAll(all []delta) *version.Cell {
	if len(all) == 1 {
		return all[0].cell
	}
	half := len(all) / 2
	return version.Merge(mergeAll(all[:half]), mergeAll(all[half:]))
}

// replicateGroup sends a group's cells to the other owners, and to fallbacks for those that are
// unreachable.
func (d *writeDriver) replicateGroup(g int) {
	group := &d.groups[g]
	written := d.encodeGroup(group)
	d.Mu.Lock()
	if !written { // nothing has to be stored
		group.result = quorumMet
		d.open--
		d.Mu.Unlock()
		return
	}
	first := len(d.legs)
	d.startCopies(g, d.cells, route.TransferTime(len(group.body)))
	legs := d.legs[first:]
	d.Mu.Unlock()
	d.sendLegs(legs)
}

// startCopies makes the first legs of a group whose cells are encoded. Their answers may take extra
// time longer than usual. d.Mu is held.
func (d *writeDriver) startCopies(g int, cells []wire.KeyedCell, extra time.Duration) {
	group, now := &d.groups[g], time.Now()
	group.transferTime, group.expires = extra, d.appliedAt.Add(wire.OpLifetime)
	d.q.Counters.Missed.Add(uint64(group.lostPending + group.start(now, d.q.router)))
	d.awaitCounters(group, cells)
	d.makeLegs(g, now)
}

// encodeGroup puts what the batch has written to a group's keys into frames, and reports whether
// there is anything.
func (d *writeDriver) encodeGroup(g *writeGroup) bool {
	d.cells = d.cells[:0]
	for _, u := range g.keys {
		if cell := d.states[u].cell; cell != nil {
			d.cells = append(d.cells, wire.KeyedCell{Key: d.keys.keys[u].key, Cell: cell, Base: d.states[u].base})
		}
	}
	d.appendFrames(g, d.cells)
	return len(g.frames) > 0
}

// frame locates a request in its group's body. It is complete without the bases at its end, which are
// only for owners that know them.
type frame struct{ from, bases, to int }

// appendApply appends a KindApply request to dst.
func (d *writeDriver) appendApply(dst []byte, cells []wire.KeyedCell) []byte {
	from := len(dst)
	if dst = wire.AppendApply(dst, cells); d.drains {
		wire.MarkDrains(dst[from:])
	}
	return dst
}

// appendFrames encodes cells into a group's frames.
func (d *writeDriver) appendFrames(g *writeGroup, cells []wire.KeyedCell) {
	for len(cells) > 0 {
		n := cellsInFrame(cells, peer.MaxFrame-frameMargin)
		f := frame{from: len(g.body)}
		g.body = d.appendApply(g.body, cells[:n])
		if f.bases = len(g.body); f.bases-f.from <= 2*route.SoftFrameBytes { // else there may be no room for them
			g.body = wire.AppendBases(g.body, cells[:n])
		}
		f.to = len(g.body)
		g.frames = append(g.frames, f)
		cells = cells[n:]
	}
}

const (
	// frameMargin leaves room in a frame for the headers of the transport, of a hint and of a proxy.
	frameMargin = 1 << 20
	// cellOverhead bounds the bytes that a cell takes in a frame besides its key and its own bytes.
	cellOverhead = 16
)

// cellsInFrame returns how many cells, from the first on, travel in one frame. Consecutive cells of a
// slot share a frame, and so one atomic batch on each replica, because they may be a transaction's.
// Only where that would exceed limit bytes is a slot split.
func cellsInFrame(cells []wire.KeyedCell, limit int) (n int) {
	for size := 0; n < len(cells); n++ {
		more := cellOverhead + len(cells[n].Key.Key) + len(cells[n].Cell.Bytes())
		sameSlot := n > 0 && cells[n].Key.Slot == cells[n-1].Key.Slot
		if n > 0 && (size+more > limit || size >= route.SoftFrameBytes && !sameSlot) {
			break
		}
		size += more
	}
	return n
}

// makeLegs appends a leg to d.legs for each node that a group's copies have newly chosen. d.Mu
// is held. The caller sends the legs after releasing it.
func (d *writeDriver) makeLegs(g int, now time.Time) {
	group := &d.groups[g]
	for to := group.tally.takeUnsent(); to != 0; to &= to - 1 {
		d.legs = route.Grow(d.legs)
		l := d.legs[len(d.legs)-1]
		if l == nil {
			l = &writeLeg{d: d}
			l.done = l.answered
			d.legs[len(d.legs)-1] = l
		}
		pos := bits.TrailingZeros64(to)
		group.legs[pos].open++
		*l = writeLeg{leg: group.legs[pos], d: d, group: g, pos: pos, sent: now, deadline: d.Deadline, done: l.done, unanswered: len(group.frames)}
		if l.node == d.q.router.Self() {
			l.unanswered = 1 // the local replica takes no frames
		}
		if l.hint || l.retried || l.proxied { // a copy that is sent late gets a full timeout, until its cells expire
			l.deadline = route.Earlier(group.expires, route.Later(l.deadline, now.Add(d.q.router.Timeout()+group.transferTime)))
		}
		if l.hint && !l.retried {
			d.q.Counters.HintsSent.Add(1)
		}
	}
}

// maxHintHeader is the most bytes that a hint has before its cells.
const maxHintHeader = 272

// sendLegs sends the cells of legs to their nodes.
func (d *writeDriver) sendLegs(legs []*writeLeg) {
	for _, l := range legs {
		if l.node == d.q.router.Self() {
			d.Hold()
			go d.applyLocally([]*writeLeg{l}) // the replica may block, and a connection's reader must not
			continue
		}
		d.claims.forNode(l.node).addLeg()
		g := &d.groups[l.group]
		for _, f := range g.frames {
			body := g.body[f.from:f.bases]
			if l.kind() == peer.KindHint {
				body = wire.AppendHinted(make([]byte, 0, len(body)+maxHintHeader), l.owner, l.force, body)
			} else if f.to > f.bases && !l.proxied && d.q.peers.Speaks(l.node, peer.VersionLeaves) {
				body = g.body[f.from:f.to]
			}
			d.Hold()
			if l.proxied {
				d.q.router.CallProxied(g.origin, l.node, l.kind(), body, l.deadline, l.done)
			} else {
				d.q.peers.Call(l.node, peer.Foreground, l.kind(), body, l.deadline, l.done)
			}
		}
	}
}

// answered takes the answer to one frame, on a connection's reader. A node has answered once
// all of its frames have.
func (l *writeLeg) answered(r peer.Reply) {
	d := l.d
	d.Mu.Lock()
	if l.err == nil {
		l.err = r.Err
	}
	d.noteShadowed(r.Body)
	if l.unanswered--; l.unanswered > 0 {
		d.Mu.Unlock()
		d.Release()
		return
	}
	now, err, late := time.Now(), l.err, d.Gone
	group := &d.groups[l.group]
	first, watched := len(d.legs), len(group.hedgeDelays) > 0 && !l.proxied
	group.legs[l.pos].open--
	switch {
	case err == nil || group.legs[l.pos].open == 0:
		d.recordAnswer(l.group, l.pos, err, now)
	case l.proxied && group.result == pending && d.q.router.Bypassed(l.node): // the direct copy may still arrive
		group.replaceOwner(l.pos, now, d.q.router)
		d.makeLegs(l.group, now)
		d.decideGroup(l.group)
	}
	next := d.legs[first:]
	group.lostCopy = group.lostCopy || err != nil
	d.Mu.Unlock()
	d.updateConfirmation()
	if err == nil {
		d.q.router.WriteWindow(l.node).NoteProgress(now)
		d.claims.forNode(l.node).noteProgress(now)
	}
	d.claims.forNode(l.node).finishLeg(now.Sub(l.sent) - wire.SyncTime(r.Body))
	if watched || err != nil && !l.proxied {
		d.q.router.Observe(d.q.router.PeerName(l.node), l.kind(), l.sent, err)
	}
	if err == nil && late {
		d.q.Counters.Stragglers.Add(1)
	}
	d.sendLegs(next)
	if err != nil {
		d.Wake() // the caller has to time the next fallback, or has nothing left to wait for
	}
	d.Release()
}

// durable takes the local replica's own acknowledgement, on a lane or its syncer.
func (d *writeDriver) durable(err error) {
	defer d.Release()
	defer d.updateConfirmation()
	d.Mu.Lock()
	if d.stage == queued { // the replica has refused the batch
		d.stage, d.refusal, d.open = refused, err, 0
		d.Wake()
		d.Mu.Unlock()
		d.claims.releaseAll()
		return
	}
	d.stage = durable
	now, first, watched := time.Now(), len(d.legs), false
	for g := range d.groups {
		if group := &d.groups[g]; len(group.frames) > 0 {
			watched = watched || len(group.hedgeDelays) > 0
			d.recordAnswer(g, 0, err, now)
		}
	}
	next := d.legs[first:]
	d.Mu.Unlock()
	own := d.claims.forNode("")
	if err == nil {
		d.q.router.WriteWindow("").NoteProgress(now)
		own.noteProgress(now)
	}
	own.finishLeg(d.appliedAt.Sub(d.began))
	d.sendLegs(next)
	if watched {
		d.q.router.Observe("", peer.KindApply, d.appliedAt, nil)
	}
}

// recordAnswer counts a node's answer, and makes the legs for a retry or a hint if it has
// failed. d.Mu is held.
func (d *writeDriver) recordAnswer(g, pos int, err error, now time.Time) {
	group := &d.groups[g]
	switch {
	case err == nil || group.tally.succeeded&bit(pos) != 0:
		group.tally.recordAnswer(pos, true)
	case group.retryLate(pos, err, now, d.q.router):
	default:
		if remote, ok := err.(*peer.RemoteError); ok && remote.Code == peer.CodeRefused {
			d.diskFull = remote.Text
		}
		if group.legs[pos].hint {
			d.q.Counters.HintsFailed.Add(1)
		}
		if !group.recordFailure(pos, err, now, d.q.router) {
			d.q.Counters.Missed.Add(1)
		}
	}
	d.makeLegs(g, now)
	d.decideGroup(g)
}

// hedge makes the legs that replace late copies. It returns when to call it again, at the
// latest at next. d.Mu is held.
func (d *writeDriver) hedge(now, next time.Time) time.Time {
	first := len(d.legs)
	for g := range d.groups {
		next = d.groups[g].hedge(now, next, d.q.router)
		d.makeLegs(g, now)
		d.decideGroup(g) // hints that were stored earlier may count now
	}
	for _, l := range d.legs[first:] {
		if l.hint { // else the copy goes to its owner again, through the origin
			d.q.Counters.LateCovered.Add(1)
		}
	}
	return next
}

// decideGroup counts a group as done once it has its result, and wakes the caller after the
// last one. d.Mu is held.
func (d *writeDriver) decideGroup(g int) {
	if !d.groups[g].decideResult() {
		return
	}
	if d.open--; d.open == 0 && d.stage != queued {
		d.Wake()
	}
}
