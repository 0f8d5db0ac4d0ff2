package keyspace

import (
	"context"
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/peer"
)

// This file reads the keys of a page as a digest read. One owner of each span lists its keys, and R owners send a hash of
// the span's cells. If the hashes are equal, the list is that of a quorum read (invariant: read your writes). Otherwise the
// span is read again, by merging the owners' cells (scan.go). All spans that a page is expected to need are asked for in one
// round, with one request to each node.

// maxRoundKeys bounds the keys that the spans of a round are expected to have, with or without the prefix.
const maxRoundKeys = 3 * wire.MaxPage

// lister is the state of one ScanPage.
type lister struct {
	sc   *Scanner
	walk walk
	db   uint8
	page KeyPage
	// wholeSlots has the page go on to the end of a slot. Any node can continue from there without a search.
	wholeSlots bool

	rounds int
	spans  []span   // of the last round, as far as they are not in the page yet
	failed []string // nodes that have failed to answer, and are not asked again
}

// span is consecutive slots with the same owners, and the answers of R of these. The first answer has the keys. There are none
// if too few owners could be asked.
type span struct {
	slots   ring.Range
	answers []spanAnswer
}

// spanAnswer is the part of a node's answer that is about one span.
type spanAnswer struct {
	*nodeList
	index int // of the span in the request
}

// nodeList is a node's part in a round.
type nodeList struct {
	node    string // "" is this one
	request wire.KeysRequest
	list    *wire.KeyList // nil: no answer
}

// agreedList returns a list with the span's keys, or nil unless R owners have the same cells.
func (s *span) agreedList() *wire.KeyList {
	if len(s.answers) == 0 {
		return nil
	}
	first := s.answers[0]
	for _, a := range s.answers {
		if a.list == nil || a.list.Hashes[a.index] != first.list.Hashes[first.index] {
			return nil
		}
	}
	return first.list
}

// step is the [walkStep] of a page: it adds the keys of one span.
func (l *lister) step(ctx context.Context, at Position) (Position, error) {
	if len(l.spans) == 0 || l.spans[0].slots.Lo != at.Slot {
		l.askOwners(ctx, at)
	}
	s := l.spans[0]
	l.spans = l.spans[1:]
	list := s.agreedList()
	if list == nil {
		return l.sc.mergeSpan(ctx, &l.walk, at, s.slots.Hi)
	}
	if err := l.sc.router.Ring().CheckServes(); err != nil { // the site may have lost its last owners meanwhile
		return at, err
	}
	if list.Next.Slot < at.Slot { // the list has ended in an earlier span, which was merged
		l.spans = nil
		return at, nil
	}
	return l.addKeys(list, s.slots, s.answers[0].request.Limit), nil
}

// addKeys adds a list's keys in some slots to the page, as far as they are wanted, and returns where it has stopped. The
// list was asked to have limit keys.
func (l *lister) addKeys(list *wire.KeyList, slots ring.Range, limit int) (next Position) {
	firstIn := func(slot uint16) int {
		i, _ := slices.BinarySearchFunc(list.Keys, slot, func(k wire.Key, slot uint16) int { return int(k.Slot) - int(slot) })
		return i
	}
	from, to := firstIn(slots.Lo), firstIn(slots.Hi+1)
	next = Position{Slot: slots.Hi + 1}
	if list.Next.Slot <= slots.Hi {
		next, l.walk.skippedMany = list.Next, len(list.Keys) < limit
	}
	if last := from + max(l.walk.wanted(), 1) - 1; last < to {
		if end := firstIn(list.Keys[last].Slot + 1); end < to {
			to, next = end, Position{Slot: list.Keys[end].Slot}
		}
	}
	if len(l.page.Keys) == 0 && to == len(list.Keys) { // the page can have the list's memory
		l.page.Keys, l.page.Shapes = list.Keys[from:], list.Shapes[from:]
		return next
	}
	l.page.Keys, l.page.Shapes = append(l.page.Keys, list.Keys[from:to]...), append(l.page.Shapes, list.Shapes[from:to]...)
	return next
}

// askOwners runs a round for the spans from a position on. If a node fails, other owners are asked.
func (l *lister) askOwners(ctx context.Context, at Position) {
	wanted := min(max(l.walk.wanted(), 1), wire.MaxPage)
	request := wire.KeysRequest{DB: l.db, Now: l.walk.live, After: at.After, Prefix: l.walk.prefix, Limit: wanted, WholeSlots: l.wholeSlots}
	// The earlier rounds have found too few keys, perhaps for the prefix. So each looks twice as far.
	expected := min(wanted<<min(l.rounds, 12), maxRoundKeys)
	l.rounds++
	for {
		v := l.sc.router.View()
		var nodes []*nodeList
		l.spans = l.spans[:0]
		for slots := range l.sc.forecast(v.Ring, &request, at.Slot, l.walk.to, expected) {
			s := span{slots: slots}
			for i, owner := range l.chooseOwners(&v, slots) {
				n := listOf(&nodes, owner, request)
				s.answers = append(s.answers, spanAnswer{n, len(n.request.Ranges)})
				n.request.Ranges = append(n.request.Ranges, wire.KeyRange{First: slots.Lo, Last: slots.Hi, Listed: i == 0})
			}
			l.spans = append(l.spans, s)
		}
		failed := l.sc.fetchLists(ctx, nodes)
		if l.failed = append(l.failed, failed...); len(failed) == 0 || ctx.Err() != nil {
			return
		}
	}
}

// listOf returns a node's part in a round, and adds it if there is none.
func listOf(nodes *[]*nodeList, node string, request wire.KeysRequest) *nodeList {
	for _, n := range *nodes {
		if n.node == node {
			return n
		}
	}
	n := &nodeList{node: node, request: request}
	*nodes = append(*nodes, n)
	return n
}

// chooseOwners returns the R owners of a span to ask, or none if there are too few. This node, "", comes first if it is among them.
func (l *lister) chooseOwners(v *route.View, slots ring.Range) []string {
	b := block{slots: slots}
	b.owners, b.need = l.sc.countingOwners(v, l.walk.quorum.R, slots.Lo, l.failed)
	b.owners = slices.DeleteFunc(b.owners, func(node string) bool { return node != "" && !l.sc.peers.Speaks(node, peer.VersionKeyLists) })
	if !b.require(l.sc.quorums.RequiredOwners(v, l.walk.quorum, slots.Lo, slots.Hi)) || len(b.owners) < b.need {
		return nil
	}
	owners := b.owners[:b.need]
	if self := slices.Index(owners, ""); self > 0 {
		owners[0], owners[self] = "", owners[0]
	}
	return owners
}

// fetchLists sends the requests of a round at once, and returns the nodes that have failed, or are late.
func (sc *Scanner) fetchLists(ctx context.Context, nodes []*nodeList) (failed []string) {
	type answer struct {
		to   *nodeList
		list wire.KeyList
		err  error
	}
	answers, deadline := make(chan answer, len(nodes)), sc.router.Deadline(ctx, time.Now())
	var own *nodeList
	for _, n := range nodes {
		if n.node == "" {
			own = n
			continue
		}
		sc.peers.Call(n.node, peer.Bulk, peer.KindKeys, wire.AppendKeysRequest(nil, n.request), deadline, func(r peer.Reply) {
			a := answer{to: n, err: r.Err}
			if r.Err == nil {
				a.list, a.err = wire.DecodeKeyList(r.Body, n.request)
			}
			answers <- a
		})
	}
	if own != nil {
		list, err := sc.replica.ListKeys(ctx, own.request)
		answers <- answer{own, list, err}
	}
	late := time.NewTimer(quorum.ScanHedgeDelay)
	defer late.Stop()
	for left := len(nodes); left > 0; left-- {
		select {
		case a := <-answers:
			if a.err == nil {
				a.to.list = &a.list
			}
		case <-late.C:
			left = 0
		case <-ctx.Done():
			left = 0
		}
	}
	for _, n := range nodes {
		if n.list == nil {
			failed = append(failed, n.node)
		}
	}
	return failed
}
