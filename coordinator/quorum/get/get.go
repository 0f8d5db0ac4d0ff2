package get

import (
	"iter"
	"math/bits"
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/quorum/tally"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/peer"
)

// This file decides which nodes answer a get. The get asks only as many owners as it needs, and then:
//
//   - If an owner is slow, it asks one more after that owner's hedge delay. Whoever answers first counts.
//   - If an owner fails, it asks one more at once.
//   - If no owner is left, it asks the silent ones again through the read's origin.
//   - If too few owners can be reached, fallbacks answer too: the sloppy quorum. They never answer for an owner that is
//     merely busy (invariant: read your writes).
//   - If [Plan.First] is slow, it waits, because no other node can answer in its place.

// Nodes is what a Get has to know about other nodes: a *route.Router.
type Nodes interface {
	Status(node string) route.Status
	HedgeDelay(node string, kind uint8) time.Duration // when its answer counts as late
	CanRelay(origin, node string) bool                // origin can relay requests to node
}

// Plan says which nodes a Get may ask, and which of them it has to hear.
type Plan struct {
	R       int
	List    *ring.Preference // of the keys
	Self    string
	IsOwner bool // Self is a current owner

	Owners    []string // the other owners that can be reached, in the order in which to ask them
	Direct    int      // how many of them can be called; the rest are asked through Origin
	Origin    string   // of a forwarded read, which can serve as a relay; "": none
	Fallbacks []string

	Required []string // owners that the quorum has to include
	First    string   // another such owner, which is asked first, and waited for until it is failing; "": none

	OwnersOnly bool // the quorum never becomes sloppy
	AsksAll    bool // all owners are asked at once
	SeeksHints bool // once the quorum is met, all other nodes are asked too
	// RerouteBy is until when a node that says it is no owner has the get repeated under a newer ring. Such a node has not
	// failed, so no fallback answers in its place: the get could miss a write that the new owners have acknowledged.
	RerouteBy time.Time
}

// Ask is a request that the driver has to send.
type Ask struct {
	Pos       int // for [Get.Step]
	Node      string
	IsOwner   bool // else it is a fallback, and answers with its hints
	IsRelayed bool // it goes through the origin
}

// Answer is what a node has said, or why it has not.
type Answer struct {
	Cells        []wire.Answer // one for each key, as compared with the local cell; nil: all are the same
	IsIncomplete bool          // the node has writes that it cannot send, so the others are asked too
	Err          error
}

// Positions of the tally. The other targets follow.
const (
	Self     = 0
	firstPos = 1 // of [Plan.First]
)

// Get is one get, of keys that have the same owners. The requests that a method returns are valid until the next call.
type Get struct {
	Plan
	nodes   Nodes
	tally   tally.Tally
	targets []string // position i+1 is targets[i]: owners, then fallbacks
	next    int      // target to ask next
	hedgeAt time.Time
	asks    []Ask
	answers []answer

	// Sets of positions.
	owners     uint64
	relayed    uint64
	askedTwice uint64 // relayed, while the direct request is still in flight
	overloaded uint64 // their failure may be due to their load
	refused    uint64 // see route.CannotServe

	lacksOwners  bool // from the start
	isSloppy     bool // fallbacks are among the targets
	isIncomplete bool // some answer is
	metNonOwner  bool // a node has answered that it does not own the slots
	isDone       bool
	needsReroute bool
}

// answer is the cells of the node at a position.
type answer struct {
	pos   int
	cells []wire.Answer
}

// Init makes g a new get, and keeps its memory.
func (g *Get) Init(p Plan, nodes Nodes) {
	clear(g.answers)
	*g = Get{Plan: p, nodes: nodes, targets: g.targets[:0], asks: g.asks[:0], answers: g.answers[:0]}
	if p.First != "" {
		g.targets = append(g.targets, p.First)
	}
	for i, node := range p.Owners {
		if node == p.First {
			continue
		}
		if g.targets = append(g.targets, node); i >= p.Direct {
			g.relayed |= tally.Bit(len(g.targets))
		}
	}
	if g.owners = (tally.Bit(len(g.targets)) - 1) << 1; p.IsOwner {
		g.owners |= tally.Bit(Self)
	}
	g.tally = tally.New(p.R, g.owners)
	g.tally.Groups = tally.JointGroups(p.List, p.R, p.Self, g.targets)
	g.tally.Loose = p.OwnersOnly && slices.ContainsFunc(p.List.Groups, func(group ring.Group) bool { return len(group.Owners) < p.R })
	for _, node := range p.Required {
		g.tally.Required |= g.setOf(node)
	}
	if p.First != "" {
		g.tally.Required |= tally.Bit(firstPos)
	}
	g.lacksOwners = g.tally.Outcome() == tally.Missed
}

// LacksOwners reports whether too few owners could be reached from the start.
func (g *Get) LacksOwners() bool { return g.lacksOwners }

// Reaches reports whether an owner is this node, or can be asked.
func (g *Get) Reaches(owner string) bool { return g.setOf(owner)&g.owners != 0 }

// Start returns the first requests. own is this node's answer, if it has one already. That of a fallback is its hints.
func (g *Get) Start(own *Answer, now time.Time) []Ask {
	if g.IsOwner {
		g.tally.MarkAsked(Self)
	}
	if g.lacksOwners && !g.OwnersOnly {
		if own != nil && !g.IsOwner {
			g.tally.AddFallback(Self)
		}
		g.addFallbacks()
	}
	if own != nil {
		g.record(Self, own)
	}
	for g.AsksAll && g.askNext(now) {
	}
	g.advance(now)
	return g.takeAsks()
}

// Step takes the answer of the node at a position, and returns the requests that follow from it.
func (g *Get) Step(pos int, a Answer, now time.Time) []Ask {
	switch node := tally.Bit(pos); {
	case a.Err != nil && g.askedTwice&node != 0: // the other request may still succeed
		g.askedTwice &^= node
	case route.MayBeCutOff(a.Err) && !g.isDone && g.askRelayed(node, now):
	default:
		g.record(pos, &a)
		g.advance(now)
	}
	return g.takeAsks()
}

// Tick returns the requests that are due because answers are late, and when to call it again, at the latest at next. From
// the time half on, fallbacks are asked in place of silent owners.
func (g *Get) Tick(now, half, next time.Time) ([]Ask, time.Time) {
	if g.isDone {
		return nil, next
	}
	if g.LacksFirst() {
		if g.nodes.Status(g.First).IsFailing() {
			g.tally.RecordAnswer(firstPos, false)
			g.advance(now)
		}
		return nil, route.Earlier(next, now.Add(route.PollInterval)) // a status has no signal
	}
	if g.mayAddFallbacks() && len(g.Fallbacks) > 0 {
		next = route.Earlier(next, g.replaceSilentOwners(now, half))
	}
	if !g.hedgeAt.IsZero() && !now.Before(g.hedgeAt) {
		g.hedge(now)
	}
	if !g.hedgeAt.IsZero() {
		next = route.Earlier(next, g.hedgeAt)
	}
	return g.takeAsks(), next
}

// IsDone reports whether the get needs no further answer, or can get none.
func (g *Get) IsDone() bool { return g.isDone }

// IsWaiting reports whether a node has been asked, and has not answered.
func (g *Get) IsWaiting() bool { return g.tally.Waiting() != 0 }

// NeedsReroute reports whether the get is to be repeated: see [Plan.RerouteBy].
func (g *Get) NeedsReroute() bool { return g.needsReroute }

// LacksFirst reports whether there is a [Plan.First], but no answer from it.
func (g *Get) LacksFirst() bool { return g.First != "" && g.tally.Succeeded&tally.Bit(firstPos) == 0 }

// record counts an answer.
func (g *Get) record(pos int, a *Answer) {
	if g.tally.RecordAnswer(pos, a.Err == nil); a.Err == nil {
		g.isIncomplete = g.isIncomplete || a.IsIncomplete
		if a.Cells != nil {
			g.answers = append(g.answers, answer{pos, a.Cells})
		}
		return
	}
	g.metNonOwner = g.metNonOwner || peer.CodeOf(a.Err) == peer.CodeNotOwner
	if route.MayBeOverload(a.Err) {
		g.overloaded |= tally.Bit(pos)
	}
	if route.CannotServe(a.Err) {
		g.refused |= tally.Bit(pos)
	}
}

// advance asks as many nodes as the quorum is short of, and ends the get once its outcome is known.
func (g *Get) advance(now time.Time) {
	for !g.isDone {
		switch g.tally.Outcome() {
		case tally.Pending:
			if g.tally.Shortfall() == 0 || !g.askNext(now) {
				return
			}
		case tally.Missed:
			g.needsReroute = g.metNonOwner && !g.LacksFirst() && now.Before(g.RerouteBy)
			lostRequired := g.tally.Required&g.tally.Failed != 0
			if g.isDone = g.needsReroute || lostRequired || !g.mayAddFallbacks() || g.ownersSuffice(); !g.isDone {
				g.addFallbacks()
			}
		case tally.Met:
			if g.SeeksHints && g.mayAddFallbacks() {
				for g.addFallbacks(); g.askNext(now); {
				}
			}
			if !g.isConclusive() && (g.tally.Waiting()&g.tally.Voters != 0 || g.askNext(now)) {
				return
			}
			g.isDone = true
		}
	}
}

// hedge asks one more node or, if none is left, the silent owners through the origin.
func (g *Get) hedge(now time.Time) {
	g.hedgeAt = time.Time{}
	if before := g.relayed; !g.askNext(now) && g.askRelayed(g.tally.Waiting(), now) {
		g.askedTwice |= g.relayed &^ before
	}
}

// replaceSilentOwners asks fallbacks if the time half has come and too few owners are left. It returns when to look again.
func (g *Get) replaceSilentOwners(now, half time.Time) time.Time {
	if now.Before(half) {
		return half
	}
	if g.ownersSuffice() {
		g.hedgeAt = now // an owner's link may be cut, and have a relay by now
	} else {
		g.addFallbacks()
		for n := g.R - g.tally.Acks(); n > 0 && g.askNext(now); n-- {
		}
	}
	return now.Add(route.PollInterval)
}

// askNext asks the next target, if there is one.
func (g *Get) askNext(now time.Time) bool {
	if g.next == len(g.targets) {
		return false
	}
	node := g.targets[g.next]
	g.next++
	g.tally.MarkAsked(g.next)
	g.hedgeAt = route.Later(g.hedgeAt, now.Add(g.nodes.HedgeDelay(node, peer.KindRead)))
	return true
}

// askRelayed asks some owners once more, through the origin, and reports whether it can for any of them.
func (g *Get) askRelayed(owners uint64, now time.Time) (some bool) {
	for pos := range positions(owners & g.owners &^ g.relayed &^ tally.Bit(Self)) {
		if g.nodes.CanRelay(g.Origin, g.nodeAt(pos)) {
			g.relayed |= tally.Bit(pos)
			g.tally.ResetAnswer(pos)
			some = true
		}
	}
	if some {
		g.hedgeAt = route.Later(g.hedgeAt, now.Add(g.nodes.HedgeDelay(g.Origin, peer.KindRead)))
	}
	return some
}

func (g *Get) mayAddFallbacks() bool { return !g.isSloppy && !g.OwnersOnly }

// addFallbacks makes the quorum sloppy: the reachable fallbacks become targets, degraded ones last.
func (g *Get) addFallbacks() {
	g.isSloppy, g.tally.Loose = true, true
	for _, last := range [...]bool{false, true} {
		for _, n := range g.Fallbacks {
			health := g.nodes.Status(n).Health()
			if n != g.Self && health != route.Unreachable && (health == route.Degraded) == last && len(g.targets) < route.MaxNodesPerRequest-1 {
				g.targets = append(g.targets, n)
				g.tally.AddFallback(len(g.targets))
			}
		}
	}
}

// ownersSuffice reports whether the owners that have answered, or are merely busy, are a quorum.
func (g *Get) ownersSuffice() bool {
	left := g.owners &^ (g.tally.Failed &^ g.overloaded)
	for pos := range positions(left &^ g.tally.Succeeded &^ tally.Bit(Self)) {
		if g.nodes.Status(g.nodeAt(pos)).NeedsHint() {
			left &^= tally.Bit(pos)
		}
	}
	return g.tally.Votes(left) >= g.R
}

// takeAsks returns the requests to the nodes that have been chosen since its last call.
func (g *Get) takeAsks() []Ask {
	g.asks = g.asks[:0]
	for pos := range positions(g.tally.TakeUnsent()) {
		g.asks = append(g.asks, Ask{pos, g.nodeAt(pos), g.owners&tally.Bit(pos) != 0, g.relayed&tally.Bit(pos) != 0})
	}
	return g.asks
}

func (g *Get) nodeAt(pos int) string {
	if pos == Self {
		return g.Self
	}
	return g.targets[pos-1]
}

// setOf returns the set with a node's position, which is empty if it has none.
func (g *Get) setOf(node string) uint64 {
	if at := slices.Index(g.targets, node); at >= 0 || node == g.Self {
		return tally.Bit(at + 1)
	}
	return 0
}

// positions yields the members of a set.
func positions(set uint64) iter.Seq[int] {
	return func(yield func(int) bool) {
		for left := set; left != 0 && yield(bits.TrailingZeros64(left)); left &= left - 1 {
		}
	}
}
