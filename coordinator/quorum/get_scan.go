package quorum

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/quorum/get"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/peer"
)

// ScanHedgeDelay is how long a page may take until another owner is asked for it.
const ScanHedgeDelay = 200 * time.Millisecond

// ErrLeaderMissed says that a leader which a [ScanQuorum] has to include has not answered.
var ErrLeaderMissed = errors.New("the leader of a locked slot has not answered")

// ScanQuorum says which owners a scan or a count has to hear, and which of their keys are alive.
type ScanQuorum struct {
	R int // as the client has asked for it; 0: the node's R
	// LockedAt returns the nodes at which the reader's transaction has locked slots of a range; "" is this node. A lock is
	// passed on as soon as the leader has the last holder's writes, so each is a part of the quorum. It may be nil.
	LockedAt func(first, last uint16) []string
	// Now is the time of that transaction in Unix ms, by which a scan judges expiries; 0: the present.
	Now int64
}

// RequiredOwners returns the owners of some slots that a quorum has to include; "" is this node. The slots have the same owners.
func (q *Quorums) RequiredOwners(v *route.View, asked ScanQuorum, first, last uint16) []string {
	if asked.LockedAt == nil {
		return nil
	}
	owners := v.Ring.Lookup(first).Owners
	return slices.DeleteFunc(asked.LockedAt(first, last), func(node string) bool { return !slices.Contains(owners, cmp.Or(node, q.router.Self())) })
}

// ScanNode reads a page of a scan from one node, which may be this one.
func (q *Quorums) ScanNode(ctx context.Context, node string, s wire.ScanRequest) (wire.Page, error) {
	if node == q.router.Self() {
		return q.replica.Scan(ctx, s)
	}
	answer := make(chan pageAnswer, 1)
	q.peers.Call(node, peer.Bulk, peer.KindScan, wire.AppendScan(nil, s), q.router.Deadline(ctx, time.Now()), func(r peer.Reply) {
		answer <- pageAnswer{body: bytes.Clone(r.Body), err: r.Err}
	})
	return (<-answer).page()
}

// ScanOwners reads one page of slots that have the same owners, and returns each owner's
// version of it. It asks a quorum or, with all, every owner that answers soon.
func (q *Quorums) ScanOwners(ctx context.Context, v *route.View, s wire.ScanRequest, asked ScanQuorum, all bool, deadline time.Time) ([]wire.Page, error) {
	p := v.Ring.Lookup(s.First)
	need := q.router.ReadQuorum(asked.R, p.Width)
	if route.QuorumLost(p, need) {
		need = max(1, len(p.Owners)) // pending owners cannot be scanned
	}
	plan := q.planGet(v, p, need, "", nil)
	plan.OwnersOnly, plan.AsksAll = true, all // fallbacks cannot be scanned either
	for _, owner := range q.RequiredOwners(v, asked, s.First, s.Last) {
		plan.Required = append(plan.Required, cmp.Or(owner, plan.Self))
	}
	d := scanDriver{q: q, deadline: deadline, request: s, answers: make(chan pageAnswer, 2*len(plan.Owners))} // a relay asks again
	if d.Init(plan, scanPeerState{q.router}); slices.ContainsFunc(plan.Required, func(owner string) bool { return !d.Reaches(owner) }) {
		return nil, ErrLeaderMissed
	}
	d.sendRequests(d.Start(nil, time.Now()))
	if d.IsOwner {
		page, err := q.replica.Scan(ctx, s)
		d.recordPage(get.Self, page, err)
	}
	if d.run(ctx, all); d.LacksRequired() && !d.MetNonOwner() { // else the caller asks the slots' new owners
		return nil, ErrLeaderMissed
	}
	if !d.IsMet() {
		return nil, &route.NoQuorumError{
			Op: route.OpScan, Need: need, Got: d.Votes(), NotOwner: d.MetNonOwner(), Slots: []ring.Range{{Lo: s.First, Hi: s.Last}},
		}
	}
	return d.pages, nil
}

// scanDriver reads one page from R owners.
type scanDriver struct {
	get.Get
	q        *Quorums
	deadline time.Time
	request  wire.ScanRequest
	answers  chan pageAnswer
	pages    []wire.Page
}

// pageAnswer is one owner's answer to a scan.
type pageAnswer struct {
	pos  int
	body []byte
	err  error
}

// page decodes the answer.
func (a pageAnswer) page() (wire.Page, error) {
	if a.err != nil {
		return wire.Page{}, a.err
	}
	return wire.DecodePage(a.body)
}

// scanPeerState hedges later than the Router does: a page takes longer than a read.
type scanPeerState struct{ *route.Router }

func (scanPeerState) HedgeDelay(string, uint8) time.Duration { return ScanHedgeDelay }

// sendRequests sends the request to some owners.
func (d *scanDriver) sendRequests(asks []get.Ask) {
	for _, ask := range asks {
		d.q.peers.Call(ask.Node, peer.Bulk, peer.KindScan, wire.AppendScan(nil, d.request), d.deadline, func(r peer.Reply) {
			d.answers <- pageAnswer{ask.Pos, bytes.Clone(r.Body), r.Err}
		})
	}
}

func (d *scanDriver) recordPage(pos int, page wire.Page, err error) {
	if d.sendRequests(d.Step(pos, get.Answer{Err: err}, time.Now())); err == nil {
		page.Cells = slices.DeleteFunc(page.Cells, func(kc wire.KeyedCell) bool { return !bytes.HasPrefix(kc.Key.Key, d.request.Prefix) })
		d.pages = append(d.pages, page)
	}
}

// run waits for R pages. With all, it also waits up to ScanHedgeDelay for the other owners. Requests
// to busy owners outlast the deadline (wire.Patience).
func (d *scanDriver) run(ctx context.Context, all bool) {
	soon, last := time.Time{}, d.deadline.Add(wire.MaxBusy)
	if all {
		soon = time.Now().Add(ScanHedgeDelay)
	}
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		now := time.Now()
		asks, next := d.Tick(now, last, last)
		if d.sendRequests(asks); d.IsDone() {
			next = route.Earlier(soon, d.deadline)
		}
		if !now.Before(next) || d.IsDone() && !d.IsWaiting() || ctx.Err() != nil {
			return
		}
		timer.Reset(next.Sub(now))
		select {
		case a := <-d.answers:
			page, err := a.page()
			d.recordPage(a.pos, page, err)
		case <-timer.C:
		case <-ctx.Done():
		}
	}
}
