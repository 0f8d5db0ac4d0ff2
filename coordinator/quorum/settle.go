package quorum

import (
	"bytes"
	"context"
	"encoding/binary"
	"time"

	"github.com/dynaring/dynaring/coordinator/commitpoint"
	"github.com/dynaring/dynaring/coordinator/leadership"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/codec"
)

// This file finds out what has become of a request, for its origin or for its leader: rule 11 of package commitpoint.
//
//	KindSettle  leader as bytes, a [commitpoint.Request]
//	answer      of the leader: its last revoked epoch; of a named node: a [commitpoint.Finding], or nothing if it needs more time

// Doubt is a request without an answer.
type Doubt struct {
	Leader  string
	Request commitpoint.Request
	Nodes   []string // whose processes it has named
}

func (d *Doubt) encode() []byte { return d.Request.Append(codec.AppendBytes(nil, d.Leader)) }

// Settle returns what the named nodes know of a request by some time.
//
// It may take that long if this node is the one that fails. That is as it should be: once the client has its error, the request must
// be too old to begin.
func (q *Quorums) Settle(d Doubt, until time.Time) commitpoint.Finding {
	ctx, cancel := context.WithDeadline(context.Background(), until)
	defer cancel()
	q.Counters.Settled.Add(1)
	s := commitpoint.NewSettlement(d.Nodes)
	for isRevoked := d.Leader == q.router.Self(); ctx.Err() == nil; time.Sleep(route.PollInterval / 4) {
		if isRevoked = isRevoked || q.askToAbandon(ctx, &d) || q.leadership.Depose(d.Leader, until); isRevoked {
			q.askNamed(ctx, &d, s)
		}
		if isRevoked && len(s.Waiting()) == 0 || !isRevoked && q.isLeftAlone(d.Leader) {
			break
		}
	}
	return s.Finding()
}

// isLeftAlone reports whether a node's process has ended, and no prober can say so.
func (q *Quorums) isLeftAlone(node string) bool {
	names := q.router.Ring().Names()
	return q.router.Status(node).Contact == route.Gone && q.router.CountReachable(2, names) < 2 && !q.router.AnyMayBePaused()
}

// askToAbandon has the leader revoke the request's epoch, and reports whether it has. An origin may be the failing node, and so
// must not revoke the epoch of a leader that is well (rule 9).
func (q *Quorums) askToAbandon(ctx context.Context, d *Doubt) (ok bool) {
	if !q.peers.Up(d.Leader) || q.leadership.Epochs().IsAbsent(d.Leader) && q.router.Status(d.Leader).IsEjected() {
		return false
	}
	until := time.Now().Add(2 * maxDrain)
	Gather(ctx, Round[[]byte]{
		Nodes: []string{d.Leader}, Deadline: until, Up: q.peers.Up,
		Ask: func(_ int, done func([]byte, error)) { q.askToSettle(d.Leader, d, until, done) },
		Answer: func(_ int, answer []byte, err error) bool {
			r := codec.Read(answer)
			revoked := leadership.NodeEpoch{Node: d.Leader, Epoch: leadership.Epoch(r.Uint())}
			if ok = err == nil && r.Done(); ok {
				q.leadership.Step(leadership.Revoke{NodeEpoch: revoked})
			}
			return true
		},
	})
	return ok
}

// askNamed asks the nodes that have not answered, and gives up those that fail too.
func (q *Quorums) askNamed(ctx context.Context, d *Doubt, s *commitpoint.Settlement) {
	names, nodes, until := s.Waiting(), s.Waiting(), time.Now().Add(wire.BusyDisk)
	for i, name := range names {
		nodes[i] = q.router.PeerName(name)
	}
	Gather(ctx, Round[[]byte]{
		Nodes: nodes, Deadline: until, Up: q.peers.Up,
		Ask: func(i int, done func([]byte, error)) { q.askToSettle(nodes[i], d, until, done) },
		Answer: func(i int, answer []byte, err error) bool {
			if f, ok := commitpoint.DecodeFinding(answer); ok && err == nil {
				s.Add(names[i], f)
			}
			return false
		},
	})
	for _, node := range s.Waiting() {
		status := q.router.Status(node)
		if status.IsReachable() || status.Contact == route.Paused {
			continue
		}
		if q.leadership.IsAbsent(node) || q.isLeftAlone(node) {
			s.Add(node, commitpoint.Finding{})
		}
	}
}

func (q *Quorums) askToSettle(node string, d *Doubt, until time.Time, done func([]byte, error)) {
	if node == "" {
		go func() { done(q.ServeSettle(context.Background(), d.encode()), nil) }()
		return
	}
	q.peers.Call(node, peer.Foreground, peer.KindSettle, d.encode(), until, func(r peer.Reply) { done(bytes.Clone(r.Body), r.Err) })
}

// ServeSettle answers a peer.KindSettle request. It may wait.
func (q *Quorums) ServeSettle(ctx context.Context, body []byte) []byte {
	d := codec.Read(body)
	leader, request := string(d.Bytes()), commitpoint.ReadRequest(&d)
	if !d.Done() {
		return nil
	}
	if leader == q.router.Self() {
		q.abandon(request.Epoch, true)
		return binary.AppendUvarint(nil, uint64(q.leadership.Epochs().Revoked(leader)))
	}
	q.leadership.Step(leadership.Revoke{NodeEpoch: leadership.NodeEpoch{Node: leader, Epoch: request.Epoch}})
	ctx, cancel := context.WithTimeout(ctx, wire.BusyDisk/2)
	defer cancel()
	if len(q.AwaitSpread(ctx)) > 0 {
		return nil
	}
	q.tails.Lock()
	defer q.tails.Unlock()
	return q.tails.member.Find(leader, &request).Encode()
}
