package txn

import (
	"bytes"
	"context"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/dynaring/dynaring/coordinator/commitpoint"
	"github.com/dynaring/dynaring/coordinator/leadership"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/coordinator/txn/receipt"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/outlier"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/codec"
	"github.com/dynaring/dynaring/storage/version/hlc"
)

// This file connects a participant to package receipt (invariant: exactly-once scripts).
//
//	KindReceipt  a [receipt.Request]
//	answer       of a holder: verdict 1, the outcome; of the delegate: nothing, once the request is over there

// receipts is a node's part as a holder, and as a delegate.
type receipts struct {
	running    quorum.InFlight    // the requests that were delegated to this node
	recoveries singleflight.Group // by transaction: all origins of a merged commit ask at once

	mu     sync.Mutex
	table  *receipt.Table
	starts map[string]uint64 // of each member's process
}

// SetProcess tells the participant which process runs a node. It is called for this node before any message arrives, and for
// a peer with each new connection.
func (p *Participant) SetProcess(h receipt.Holder) {
	s := &p.receipts
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.starts[h.Name] = h.Start; h.Name == p.router.Self() {
		s.table = receipt.NewTable(h)
	}
}

// holderAt returns the process that runs a node; Start is 0 if it is not known.
func (s *receipts) holderAt(node string) receipt.Holder {
	s.mu.Lock()
	defer s.mu.Unlock()
	return receipt.Holder{Name: node, Start: s.starts[node]}
}

func (s *receipts) keep(delegate string, id wire.TxnID, bundle []byte, uptime time.Duration) *receipt.Entry {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.table.Keep(delegate, id, bundle, uptime)
}

func (s *receipts) expire(uptime time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.table.Expire(uptime)
}

func (s *receipts) beginWithdrawal(id wire.TxnID) *receipt.Entry {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.table.BeginWithdrawal(id)
}

func (s *receipts) fence(r *receipt.Request) receipt.Finding {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.table.Fence(r)
}

// entryAnswerer gives an entry its state when the replica has answered.
type entryAnswerer struct {
	route.Answerer
	receipts      *receipts
	entry         *receipt.Entry
	done, refused receipt.State
}

func (a entryAnswerer) Reply(body []byte) {
	a.setState(a.done)
	a.Answerer.Reply(body)
}

func (a entryAnswerer) Fail(code peer.Code, text string) {
	if hasStoredNothing(code) || code == peer.CodeStale {
		a.setState(a.refused)
	}
	a.Answerer.Fail(code, text)
}

func (a entryAnswerer) setState(state receipt.State) {
	a.receipts.mu.Lock()
	defer a.receipts.mu.Unlock()
	a.entry.State = state
}

// ServePlainRecord has the replica store, delete or withdraw the commit record of a peer.KindCommitRecord request. It never blocks.
func (p *Participant) ServePlainRecord(body []byte, sent hlc.Timestamp, from route.Answerer) {
	if id, mode := wire.RecordHead(body); mode == wire.RecordWithdrawn {
		if e := p.receipts.beginWithdrawal(id); e != nil {
			from = entryAnswerer{from, &p.receipts, e, receipt.Void, receipt.Stored}
		}
	}
	p.replica.Serve(peer.KindCommitRecord, body, sent, from)
}

// BeginDelegated registers a request that this node runs as a delegate. The caller ends it before it answers.
func (p *Participant) BeginDelegated() *quorum.Generation { return p.receipts.running.Begin() }

// ServeReceipt answers a peer.KindReceipt request. It may wait for a commit or a recovery.
func (p *Participant) ServeReceipt(ctx context.Context, body []byte) []byte {
	d := codec.Read(body)
	r := receipt.ReadRequest(&d)
	if !d.Done() {
		return nil
	}
	if r.Delegate == p.router.Self() {
		ctx, cancel := context.WithTimeout(ctx, recoverTimeout)
		defer cancel()
		_ = p.receipts.running.Drain(ctx) // safety does not depend on it
		return nil
	}
	found := p.findReceipt(&r)
	return append([]byte{byte(found.Verdict)}, found.Outcome...)
}

// AwaitDelegate reports whether a request's delegate has failed, or has finished it. Until then the holders should not be
// asked: one of them might refuse a record that another has stored without an answer, which would leave all scripts of that
// commit in doubt, also those of the delegate's own clients.
func (p *Participant) AwaitDelegate(ctx context.Context, r *receipt.Request) bool {
	switch s := p.router.Status(r.Delegate); {
	case s.Service == outlier.Resigned, s.Contact == route.Gone && p.countReachable() == 1: // there is no prober
		return true
	case !s.IsReachable(): // a reset connection looks like the end of a process
		return p.Leadership.IsAbsent(r.Delegate)
	}
	return quorum.Gather(ctx, quorum.Round[receipt.Finding]{
		Nodes: []string{r.Delegate}, Up: p.isUnsuspected,
		Ask: func(_ int, done func(receipt.Finding, error)) { p.askAbout(r, r.Delegate, done) },
	}) > 0
}

func (p *Participant) isUnsuspected(node string) bool { return !p.router.Status(node).IsSuspected() }

// findReceipt fences a request here. If the request has committed, its writes are stored when findReceipt returns.
func (p *Participant) findReceipt(r *receipt.Request) receipt.Finding {
	found := p.receipts.fence(r)
	if found.Verdict != receipt.Committed {
		return found
	}
	if _, w := p.resolveQuorum(route.Quorum{}); w < r.W { // a recovery here would store too few copies
		return receipt.Finding{Verdict: receipt.Unknown}
	}
	_, err, _ := p.receipts.recoveries.Do(string(found.Txn[:]), func() (any, error) {
		return nil, p.recoverRecord(context.Background(), found.Txn)
	})
	if again := p.receipts.fence(r); err != nil || again.Txn != found.Txn {
		return receipt.Finding{Verdict: receipt.Unknown}
	}
	return found
}

// AskHolders returns what has become of a delegated request, as far as its holders can tell now. Its receipt may be in a copy,
// or in a record.
func (p *Participant) AskHolders(ctx context.Context, r *receipt.Request) receipt.Finding {
	inCopies := receipt.Finding{Verdict: receipt.Fenced}
	if r.Epoch != 0 {
		inCopies = p.settleCopies(r)
	}
	if inCopies.Verdict == receipt.Committed {
		return inCopies
	}
	if inRecords := p.askForRecord(ctx, r); inRecords.Verdict != receipt.Fenced {
		return inRecords
	}
	return inCopies
}

func requestIDOf(id receipt.ID) commitpoint.RequestID {
	return commitpoint.RequestID{Origin: id.Origin, Time: hlc.Timestamp(id.Time), Nonce: id.Nonce}
}

// settleCopies is rule 11 of package commitpoint, for a request whose holders are its named processes.
func (p *Participant) settleCopies(r *receipt.Request) receipt.Finding {
	d := quorum.Doubt{Leader: r.Delegate, Request: commitpoint.Request{ID: requestIDOf(r.ID), Epoch: leadership.Epoch(r.Epoch)}}
	for _, h := range r.Holders {
		d.Nodes, d.Request.Processes = append(d.Nodes, h.Name), d.Request.Processes.With(commitpoint.ProcessOf(h.Name, h.Start))
	}
	switch found := p.quorums.Settle(d, time.Now().Add(wire.MaxBusy)); {
	case len(found.Outcomes) > 0:
		first := codec.Read(found.Outcomes)
		return receipt.Finding{Verdict: receipt.Committed, Outcome: first.Bytes()}
	case found.IsComplete:
		return receipt.Finding{Verdict: receipt.Fenced}
	}
	return receipt.Finding{Verdict: receipt.Unknown}
}

func (p *Participant) askForRecord(ctx context.Context, r *receipt.Request) (found receipt.Finding) {
	nodes, fenced := make([]string, len(r.Holders)), 0
	for i, h := range r.Holders {
		nodes[i] = p.router.PeerName(h.Name)
	}
	quorum.Gather(ctx, quorum.Round[receipt.Finding]{
		Nodes: nodes, Deadline: time.Now().Add(recoverTimeout), Up: p.isUnsuspected,
		Ask: func(i int, done func(receipt.Finding, error)) { p.askAbout(r, nodes[i], done) },
		Answer: func(_ int, answer receipt.Finding, err error) bool {
			if err == nil && answer.Verdict == receipt.Fenced {
				fenced++
			}
			found = answer
			return answer.Verdict == receipt.Committed
		},
	})
	if found.Verdict != receipt.Committed && fenced < len(nodes) {
		return receipt.Finding{Verdict: receipt.Unknown}
	}
	return found
}

func (p *Participant) askAbout(r *receipt.Request, node string, done func(receipt.Finding, error)) {
	if node == "" {
		p.spawn(func() { done(p.findReceipt(r), nil) })
		return
	}
	p.peers.Call(node, peer.Foreground, peer.KindReceipt, r.Append(nil), time.Now().Add(recoverTimeout), func(reply peer.Reply) {
		found := receipt.Finding{Verdict: receipt.Unknown}
		if reply.Err == nil && len(reply.Body) > 0 {
			found = receipt.Finding{Verdict: receipt.Verdict(reply.Body[0]), Outcome: bytes.Clone(reply.Body[1:])}
		}
		done(found, reply.Err)
	})
}
