package mesh

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/dynaring/dynaring/ring/gossip"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/wakeup"
)

// Ordered requests reach a member in the order of their calls and at most once, whichever path they take: the direct
// connection, a relay around a cut link, or a new connection. The technique is go-back-N. The sender numbers its requests
// and keeps them until they are acknowledged (send_queue.go), and the receiver serves only the next number (receive.go).

// resendEvery is how often a node looks for requests that it has to send again.
const resendEvery = 100 * time.Millisecond

// Relays knows the ways around cut links.
type Relays interface {
	// RelayTo returns the member that relays the requests to a peer; "": none does.
	RelayTo(name string) string
	// CallThrough is [Peers.Call] by way of another member.
	CallThrough(via, to string, kind uint8, body []byte, deadline time.Time, done func(peer.Reply))
}

// Delivery says what becomes of an ordered request whose call has failed.
type Delivery bool

const (
	// NowOrNever: it is not sent again.
	NowOrNever Delivery = false
	// EvenLate: it is sent again, within [maxUnackedBytes] and [ResendFor].
	EvenLate Delivery = true
)

// sendQueues has the queue for each member.
type sendQueues struct {
	mu       sync.Mutex
	byMember map[string]*sendQueue
}

// path is the way to a member. The zero path leads nowhere.
type path struct {
	via        string // "": the direct connection
	connection int64  // of the first hop
}

// CallInOrder is [Peers.Call] for an ordered request. done gets the first outcome. After an error, the request
// may still take effect, but not after a later one.
func (m *Mesh) CallInOrder(to string, d Delivery, kind uint8, body []byte, deadline time.Time, done func(peer.Reply)) {
	m.queueTo(to).add(d, kind, body, deadline, done)
}

func (m *Mesh) queueTo(name string) *sendQueue {
	m.queues.mu.Lock()
	defer m.queues.mu.Unlock()
	if m.queues.byMember == nil {
		m.queues.byMember = map[string]*sendQueue{}
	}
	if m.queues.byMember[name] == nil {
		m.queues.byMember[name] = newSendQueue(member{m, name})
	}
	return m.queues.byMember[name]
}

// relayTo returns the member that relays ordered requests to another; "": none does.
func (m *Mesh) relayTo(name string) string {
	if m.Relays == nil {
		return ""
	}
	return m.Relays.RelayTo(name)
}

// HasPath reports whether a member can be expected to answer ordered requests.
func (m *Mesh) HasPath(name string) bool { return m.Peers.Up(name) || m.relayTo(name) != "" }

// UpOrRelayed is [Mesh.Up] for ordered requests.
func (m *Mesh) UpOrRelayed(v *gossip.View, name string) bool {
	return name == m.Self || v.Alive[name] && m.HasPath(name)
}

// Connection identifies the path that ordered requests to a member take; 0: there is none.
func (m *Mesh) Connection(name string) int64 {
	if via := m.relayTo(name); via != "" {
		return -m.Peers.Connection(via)
	}
	return m.Peers.Connection(name)
}

// member is the [transport] to one member.
type member struct {
	*Mesh
	name string
}

func (m member) path() path {
	if via := m.relayTo(m.name); via != "" {
		return path{via, m.Peers.Connection(via)}
	}
	return path{connection: m.Peers.Connection(m.name)}
}

func (m member) call(p path, request []byte, deadline time.Time, done func(peer.Reply)) {
	if p.via == "" {
		m.Peers.Call(m.name, peer.Foreground, peer.KindOrdered, request, deadline, done)
	} else {
		m.Relays.CallThrough(p.via, m.name, peer.KindOrdered, request, deadline, withDeadline(deadline, done))
	}
}

// withDeadline returns a done function that times out by itself. A relayed call outlasts its deadline while the
// member may be paused, but a write must not wait so long for its invalidations.
func withDeadline(deadline time.Time, done func(peer.Reply)) func(peer.Reply) {
	if deadline.IsZero() {
		return done
	}
	timer := time.AfterFunc(time.Until(deadline), func() { done(peer.Reply{Err: peer.ErrTimeout}) })
	return func(r peer.Reply) {
		if timer.Stop() {
			done(r)
		}
	}
}

// ResendInOrder sends again the ordered requests that may be lost, and forgets former members, until ctx ends.
func (m *Mesh) ResendInOrder(ctx context.Context) error {
	for wakeup.Sleep(ctx, resendEvery) == nil {
		for _, q := range m.membersQueues() {
			q.retry()
		}
		m.senders.forgetIdle()
	}
	return nil
}

// membersQueues returns the queues in the order of the members' names, and drops those of former members.
func (m *Mesh) membersQueues() (all []*sendQueue) {
	v := m.View()
	m.queues.mu.Lock()
	defer m.queues.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(m.queues.byMember)) {
		if _, isMember := v.Members[name]; isMember || !m.queues.byMember[name].isEmpty() {
			all = append(all, m.queues.byMember[name])
		} else {
			delete(m.queues.byMember, name)
		}
	}
	return all
}
