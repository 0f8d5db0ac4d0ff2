package mesh

import (
	"bytes"
	"context"
	"maps"
	"net"
	"slices"
	"time"

	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/gossip"
	"github.com/dynaring/dynaring/ring/outlier"
	"github.com/dynaring/dynaring/ring/peer"
)

// Mesh is one node's access to the other members.
type Mesh struct {
	Self   string         // this node's name
	Gossip *gossip.Gossip // set before the node runs
	Peers  Peers
	Relays Relays // set before the node runs; nil: there are none

	Outliers outlier.Detector

	queues  sendQueues
	senders senders
}

// AskFunc sends a request to one peer and waits for the reply.
type AskFunc = func(kind uint8, body []byte) ([]byte, error)

// AskTimeout is the usual limit for [Mesh.Ask].
const AskTimeout = 500 * time.Millisecond

// View returns the current membership.
func (m *Mesh) View() *gossip.View { return m.Gossip.View() }

// Others returns the names of the site's members but this one.
func (m *Mesh) Others(r *ring.Ring) []string {
	return slices.DeleteFunc(r.Names(), func(name string) bool { return name == m.Self })
}

// AllOthers is Others for the members of all sites.
func (m *Mesh) AllOthers(r *ring.Ring) (names []string) {
	for _, member := range r.Everyone() {
		if member.Name != m.Self {
			names = append(names, member.Name)
		}
	}
	return names
}

// Up reports whether a member is usable: gossip considers it alive, and its connection works.
func (m *Mesh) Up(v *gossip.View, name string) bool {
	return name == m.Self || v.Alive[name] && m.Peers.Up(name)
}

// State returns "up" or "down", as replies show the result of Up.
func (m *Mesh) State(v *gossip.View, name string) string {
	if m.Up(v, name) {
		return "up"
	}
	return "down"
}

// AnyPeerUp reports whether at least one other member is up.
func (m *Mesh) AnyPeerUp() bool {
	v := m.View()
	return slices.ContainsFunc(slices.Collect(maps.Keys(v.Alive)), func(name string) bool { return name != m.Self && m.Up(v, name) })
}

// Ask sends a request to several nodes at once, and returns their replies by name. Empty
// replies, errors and timeouts are left out.
func (m *Mesh) Ask(ctx context.Context, names []string, kind uint8, question []byte, limit time.Duration) map[string][]byte {
	return gather(ctx, names, func(name string, done func(peer.Reply)) {
		m.Peers.Call(name, peer.Foreground, kind, question, time.Now().Add(limit), done)
	})
}

// AskInOrder is Ask with ordered requests, which also cross a cut link.
func (m *Mesh) AskInOrder(ctx context.Context, names []string, kind uint8, question []byte, limit time.Duration) map[string][]byte {
	return gather(ctx, names, func(name string, done func(peer.Reply)) {
		m.CallInOrder(name, NowOrNever, kind, question, time.Now().Add(limit), done)
	})
}

func gather(ctx context.Context, names []string, call func(name string, done func(peer.Reply))) map[string][]byte {
	type answer struct {
		name string
		body []byte // empty if the call failed
	}
	answers := make(chan answer, len(names))
	for _, name := range names {
		call(name, func(r peer.Reply) { answers <- answer{name, bytes.Clone(r.Body)} })
	}
	found := map[string][]byte{}
	for range names {
		select {
		case a := <-answers:
			if len(a.body) > 0 {
				found[a.name] = a.body
			}
		case <-ctx.Done():
			return found
		}
	}
	return found
}

// tellTimeout bounds the wait for the replies that TellOtherSites ignores.
const tellTimeout = 2 * time.Second

// TellOtherSites sends a request to the members of all other sites that are up, at most once, and waits for nothing.
func (m *Mesh) TellOtherSites(kind uint8, body []byte) {
	for _, site := range m.View().Ring.OtherSites() {
		for _, member := range site.Members() {
			if m.Peers.Up(member.Name) {
				m.Peers.Call(member.Name, peer.Foreground, kind, body, time.Now().Add(tellTimeout), func(peer.Reply) {})
			}
		}
	}
}

// waitingError is a ring.ErrLoading that says what this node waits for.
type waitingError string

func (e waitingError) Error() string { return string(e) }

// Is reports that it is a ring.ErrLoading.
func (e waitingError) Is(target error) bool { return target == ring.ErrLoading }

// LoadingError returns the error of a node that is not a member yet.
func (m *Mesh) LoadingError() error {
	if text := m.Gossip.Waiting(); text != "" {
		return waitingError(text)
	}
	if err := m.View().Ring.CheckServes(); err != nil {
		return err
	}
	if m.Gossip.View().Ring != nil { // there is a cluster, so nobody is to found one
		return waitingError("this node or another one is just joining the cluster, try again shortly")
	}
	return ring.ErrLoading
}

// KnownIP returns the IP address at which gossip reaches a member; "" if the member is down.
func (m *Mesh) KnownIP(name string) string {
	ip, _, _ := net.SplitHostPort(m.View().Resolved[name])
	return ip
}

// TrackAddresses keeps p's peer addresses up to date with the membership until ctx ends.
func (m *Mesh) TrackAddresses(ctx context.Context, p *peer.Peers) error {
	for {
		changed := m.Gossip.Changed()
		addrs := map[string]string{}
		for name, meta := range m.View().Members {
			if name != m.Self && meta.PeerAddr != "" {
				addrs[name] = meta.PeerAddr
			}
		}
		p.SetPeers(addrs)
		select {
		case <-changed:
		case <-ctx.Done():
			return nil
		}
	}
}

const (
	// pollEvery is how often a starting node checks its connections.
	pollEvery = 5 * time.Millisecond
	// firstPeerTimeout bounds the wait for the first member. Without any answer, the node may
	// serve with an old ring from which it has since been removed.
	firstPeerTimeout = 2 * time.Second
	// connectTimeout is ample for gossip to bring a new member's address, and for the handshake.
	connectTimeout = 2 * time.Second
)

// AwaitPeers waits for connections to the other members before clients are served. Otherwise a
// restarted node would answer NOQUORUM although a quorum is up. It waits up to timeout for all
// members, and up to firstPeerTimeout for the first. A completed handshake means that the
// member has sent the history that this node missed, and has found no duplicate of this
// process.
func (m *Mesh) AwaitPeers(ctx context.Context, timeout time.Duration) {
	others := m.Others(m.View().Ring)
	began := time.Now()
	pollUntil(ctx, timeout, func() bool { return !slices.ContainsFunc(others, func(name string) bool { return !m.Peers.Up(name) }) })
	pollUntil(ctx, firstPeerTimeout-time.Since(began), func() bool { return slices.ContainsFunc(others, m.Peers.Up) || !m.Peers.Connecting() })
}

// AwaitMember waits up to connectTimeout until a node is up, unless it is no member.
func (m *Mesh) AwaitMember(name string) {
	pollUntil(context.Background(), connectTimeout, func() bool {
		v := m.View()
		_, member := v.Ring.Member(name)
		return !member || m.Up(v, name)
	})
}

// pollUntil waits until met returns true, but no longer than most.
func pollUntil(ctx context.Context, most time.Duration, met func() bool) {
	ctx, cancel := context.WithTimeout(ctx, most)
	defer cancel()
	tick := time.NewTicker(pollEvery)
	defer tick.Stop()
	for !met() {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}
