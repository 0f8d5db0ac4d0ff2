package mesh

import (
	"encoding/binary"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/ring/peer"
)

// network holds the requests of a queue until the test delivers or loses them, in any order.
type network struct {
	now      path
	inFlight []packet
	receiver senders
	served   []uint32
}

type packet struct {
	request []byte
	done    func(peer.Reply)
}

func (n *network) path() path { return n.now }

func (n *network) call(_ path, request []byte, _ time.Time, done func(peer.Reply)) {
	n.inFlight = append(n.inFlight, packet{slices.Clone(request), done})
}

func (n *network) take(i int) packet {
	p := n.inFlight[i]
	n.inFlight = slices.Delete(n.inFlight, i, i+1)
	return p
}

func (n *network) serve(p packet) (reply peer.Reply) {
	h, body, _ := cutHeader(p.request)
	refusal := n.receiver.admit(h, func() {
		if h.kind != 0 {
			n.served = append(n.served, binary.BigEndian.Uint32(body))
		}
	})
	if refusal != 0 {
		reply.Err = &peer.RemoteError{Code: refusal}
	}
	return reply
}

// heal delivers everything on a new path.
func (n *network) heal(q *sendQueue) {
	for n.now = (path{via: "relay", connection: 9}); !q.isEmpty() || len(n.inFlight) > 0; q.retry() {
		for len(n.inFlight) > 0 {
			p := n.take(0)
			p.done(n.serve(p))
		}
	}
}

func TestOrderedRequestsSurviveAnyPath(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		n := new(network)
		q := newSendQueue(n)
		var outcomes []int
		var needed []uint32
		for range 200 {
			switch step := rapid.IntRange(0, 9).Draw(t, "step"); {
			case step < 3:
				id, d := uint32(len(outcomes)), Delivery(step > 0)
				outcomes = append(outcomes, 0)
				q.add(d, peer.KindBroadcast, binary.BigEndian.AppendUint32(nil, id), time.Time{}, func(r peer.Reply) {
					if outcomes[id]++; d == EvenLate || r.Err == nil {
						needed = append(needed, id)
					}
				})
			case step == 3:
				n.now = path{connection: rapid.Int64Range(0, 2).Draw(t, "connection")}
			case step == 4:
				q.retry()
			case len(n.inFlight) > 0:
				p := n.take(rapid.IntRange(0, len(n.inFlight)-1).Draw(t, "packet"))
				failure := rapid.SampledFrom([]error{peer.ErrLost, peer.ErrTimeout, &peer.RemoteError{Code: peer.CodeNotRelayed}}).Draw(t, "failure")
				switch step {
				case 5:
					p.done(peer.Reply{Err: failure})
				case 6: // it still arrives
					p.done(peer.Reply{Err: failure})
					n.inFlight = append(n.inFlight, packet{p.request, func(peer.Reply) {}})
				default:
					p.done(n.serve(p))
				}
			}
		}
		n.heal(q)
		if !slices.IsSorted(n.served) || len(slices.Compact(slices.Clone(n.served))) != len(n.served) {
			t.Errorf("served out of order, or twice: %v", n.served)
		}
		if slices.ContainsFunc(needed, func(id uint32) bool { return !slices.Contains(n.served, id) }) {
			t.Errorf("served %v, but not all of %v", n.served, needed)
		}
		if slices.ContainsFunc(outcomes, func(n int) bool { return n != 1 }) || q.bytes != 0 {
			t.Errorf("the calls have %v outcomes, and %d bytes are left", outcomes, q.bytes)
		}
	})
}

func TestSendQueueKeepsTheLatestRequests(t *testing.T) {
	t.Parallel()
	n := new(network)
	q := newSendQueue(n)
	const size, kept, all = 2048, maxUnackedBytes / 2048, 5000
	for id := range uint32(all) {
		body := make([]byte, size-headerBytes-requestBytes)
		binary.BigEndian.PutUint32(body, id)
		q.add(EvenLate, peer.KindBroadcast, body, time.Time{}, func(peer.Reply) {})
	}
	if n.heal(q); len(n.served) != kept || n.served[0] != all-kept || !slices.IsSorted(n.served) {
		t.Errorf("%d requests are served, beginning with %v", len(n.served), n.served[:1])
	}
}

// A write is acknowledged when its report fails, so the refusal of one request must not fail the next.
func TestRefusalHoldsUpNoLaterRequest(t *testing.T) {
	t.Parallel()
	n := &network{now: path{connection: 1}}
	q := newSendQueue(n)
	q.add(NowOrNever, peer.KindScriptStore, make([]byte, 4), time.Time{}, nil)
	refused := n.take(0)
	n.serve(refused)
	refused.done(peer.Reply{Err: &peer.RemoteError{Code: peer.CodeFailed}})
	q.add(EvenLate, peer.KindReport, make([]byte, 4), time.Time{}, func(r peer.Reply) {
		if r.Err != nil {
			t.Errorf("the next request: %v", r.Err)
		}
	})
	if n.heal(q); len(n.served) != 2 {
		t.Errorf("%d requests are served, want 2", len(n.served))
	}
}
