package sites

import (
	"bytes"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/dynaring/dynaring/antientropy/pace"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/pin"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/mesh"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/wakeup"
)

const (
	// relayBytes is the size from which further messages wait for the next quorum write.
	relayBytes = 256 << 10
	// maxRelayQueue bounds the bytes of the messages that wait in one queue. Further ones are refused.
	maxRelayQueue = 64 << 20
	// slowDown acknowledges hints that slow the writes of this node's clients.
	slowDown = "slow"
)

// relay stores the writes of other sites at this site's W. New writes and hints have a queue and a
// worker each. A worker stores the messages that wait in one quorum write, as a lane commits a group.
type relay struct {
	mesh     *mesh.Mesh
	replica  *replica.Replica
	quorums  *quorum.Quorums
	throttle *pace.Throttle
	queues   [peer.Bulk + 1]relayQueue
	checks   sync.WaitGroup // of dependencies; the requests in flight on a connection bound them
}

type relayQueue struct {
	ready chan struct{} // capacity 1: there are arrivals

	mu       sync.Mutex
	open     bool // a worker runs
	arrivals []arrival
	bytes    int
}

// arrival is a request of kind [peer.KindShip], which has the form of a KindApply request, or of
// kind [peer.KindShipChecked].
type arrival struct {
	req  *peer.Request
	body []byte

	cells, dependencies []wire.KeyedCell // once body is decoded
	err                 error
}

func newRelay(m *mesh.Mesh, r *replica.Replica, q *quorum.Quorums, t *pace.Throttle) *relay {
	rl := &relay{mesh: m, replica: r, quorums: q, throttle: t}
	for i := range rl.queues {
		rl.queues[i].ready = make(chan struct{}, 1)
	}
	return rl
}

// ServeShip queues the cells of another site. It never blocks.
func (s *Sites) ServeShip(req *peer.Request) {
	q, a := &s.relay.queues[req.Class], arrival{req: req, body: bytes.Clone(req.Body)}
	q.mu.Lock()
	taken := q.open && q.bytes < maxRelayQueue
	if taken {
		q.arrivals, q.bytes = append(q.arrivals, a), q.bytes+len(a.body)
	}
	q.mu.Unlock()
	if wakeup.Signal(q.ready); !taken {
		req.Fail(peer.CodeOverloaded, "this node takes no more writes of other sites now")
	}
}

// run stores arrivals until ctx ends, and then those that are left.
func (rl *relay) run(ctx context.Context) error {
	var workers sync.WaitGroup
	for i := range rl.queues {
		q := &rl.queues[i]
		workers.Go(func() {
			for open := true; open; {
				open = ctx.Err() == nil
				for some := q.take(open); len(some) > 0; some = q.take(open) {
					rl.store(context.WithoutCancel(ctx), some)
				}
				select {
				case <-q.ready:
				case <-ctx.Done():
				}
			}
		})
	}
	workers.Wait()
	rl.checks.Wait()
	return nil
}

// take removes the next arrivals from the queue. It takes further ones only if open is set.
func (q *relayQueue) take(open bool) (some []arrival) {
	q.mu.Lock()
	defer q.mu.Unlock()
	n, size := 0, 0
	for ; n < len(q.arrivals) && size < relayBytes; n++ {
		size += len(q.arrivals[n].body)
	}
	some = slices.Clone(q.arrivals[:n])
	q.arrivals, q.bytes, q.open = slices.Delete(q.arrivals, 0, n), q.bytes-size, open
	return some
}

// store stores the cells of the arrivals that are fresh, and answers all.
func (rl *relay) store(ctx context.Context, arrivals []arrival) {
	var all []wire.KeyedCell
	bytes := 0
	for i := range arrivals {
		a := &arrivals[i]
		if a.req.Kind == peer.KindShipChecked {
			a.cells, a.dependencies, a.err = wire.DecodeShipChecked(a.body)
		} else {
			a.cells, a.err = wire.DecodeApply(a.body)
		}
		all, bytes = append(all, a.cells...), bytes+len(a.body)
	}
	if rl.quorums.TakesLong(all, bytes) {
		defer rl.replica.PinKeys(pin.KeysOf(all))()
	}
	var fresh []arrival
	all, accepted := all[:0], time.Now() // before the checks of their age
	for _, a := range arrivals {
		switch {
		case a.err != nil:
			a.req.Fail(peer.CodeMalformed, a.err.Error())
		case rl.replica.IsStale(a.req.Sent):
			a.req.Fail(peer.CodeStale, "the message was sent too long ago")
		default:
			all, fresh = append(all, a.cells...), append(fresh, a)
		}
	}
	stored := len(all) == 0 || rl.quorums.Relay(ctx, all, accepted)
	for _, a := range fresh {
		switch {
		case !stored:
			a.req.Fail(peer.CodeFailed, "too few nodes of this site have stored the writes")
		case a.req.Kind == peer.KindShipChecked: // not on this worker: the check may wait for a later arrival
			rl.checks.Go(func() {
				a.req.Reply(wire.AppendRead(nil, rl.quorums.CheckDependencies(ctx, rl.mesh.View().Ring, a.dependencies), false))
			})
		case a.req.Class == peer.Bulk && rl.throttle.Receive(len(a.body)):
			a.req.Reply([]byte(slowDown))
		default:
			a.req.Reply(nil)
		}
	}
}
