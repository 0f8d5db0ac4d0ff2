package node

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/dynaring/dynaring/antientropy"
	"github.com/dynaring/dynaring/coordinator"
	"github.com/dynaring/dynaring/replica/peer"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
)

// statusTimeout bounds how long this node waits for what other members say of themselves.
const statusTimeout = 500 * time.Millisecond

// status returns what this node knows about itself.
func (n *Node) status() antientropy.Status {
	b, v := &n.background, n.gossip.View()
	s := antientropy.Status{
		Node: n.cfg.Name, Now: n.deps.Now().UnixMilli(), History: v.History.Digest(), Peers: map[string]bool{}, Apart: n.apart(),
		Hints: n.replica.HintStats(), Records: n.replica.NumCommitRecords(),
		Scrub: b.scrubber.Status(), Damage: n.replica.DamageStats(), Slices: b.pacer.Granted(), Rate: b.pacer.Rate(),
	}
	if cells, _ := n.replica.MayHold(0, ring.Slots-1); cells {
		s.Stored = n.store.Metrics().DiskBytes
	}
	s.Reads = readsByVersions(n.coordinator.Stats())
	maps.Copy(s.Apart, n.otherClusters())
	s.Certificate, s.Clock, s.Disk = n.certs.warning(), n.clockWarning(), diskWarning(n.cfg.Name, n.store.SyncPending())
	c := n.condition()
	s.Condition, s.Reason = c.Status, c.Reason
	if v.Ring == nil {
		return s
	}
	for _, m := range v.Ring.Members() {
		if m.Name != n.cfg.Name {
			s.Peers[m.Name] = v.Alive[m.Name] && n.peers.Up(m.Name)
		}
	}
	s.Sights, s.Silent, s.Failures = n.sights(v, s.Peers), n.peers.silent(v.Alive), n.failures.all()
	coming := v.Ring.ComingOf(n.cfg.Name)
	for _, a := range coming {
		s.Coming += a.Range.Len()
	}
	if s.Coming > 0 {
		s.Takeover = b.takeover.Progress()
		s.Pulled = b.takeover.PulledSlots(coming)
	}
	b.exchange.FillStatus(&s)
	s.Strays, s.Collect = b.strays.Count(), b.collect.Status()
	s.Handoff, s.Returned = b.handoff.Status(), b.strays.Status()
	return s
}

// diskHangs is how long a sync has to take before status reports it. A busy disk takes a second or two.
const diskHangs = 5 * time.Second

// diskWarning says what is wrong with a node's disk, on which a sync is pending for so long; "" if nothing is.
func diskWarning(name string, pending time.Duration) string {
	if pending < diskHangs {
		return ""
	}
	return fmt.Sprintf("the disk of %s has not answered for %v, so it stores no writes: see the kernel's log on its machine", name, pending.Round(time.Second))
}

// readsByVersions returns how many of the keys that were read had one version at most,
// two, three …
func readsByVersions(s coordinator.Stats) []uint64 {
	reads := append([]uint64{s.Reads}, s.Diverged[:]...)
	for _, n := range s.Diverged {
		reads[0] -= min(n, reads[0])
	}
	return reads
}

// serveStatus answers another node with this node's status. If the request names a key, it
// answers with what this node holds of the key instead.
func (n *Node) serveStatus(req *peer.Request) {
	if len(req.Body) > 0 {
		n.serveHolding(req)
		return
	}
	s := n.status()
	req.Reply(s.Encode())
}

// statuses asks all members about themselves at once. Those that do not answer
// in time are left out.
func (n *Node) statuses(ctx context.Context, r *ring.Ring) map[string]antientropy.Status {
	found := map[string]antientropy.Status{}
	if _, member := r.Member(n.cfg.Name); member {
		found[n.cfg.Name] = n.status()
	}
	for name, body := range n.ask(ctx, n.others(r), wire.KindStatus, nil, statusTimeout) {
		if s, err := antientropy.DecodeStatus(body); err == nil {
			found[name] = s
		}
	}
	return found
}

// others returns the names of all members but this one.
func (n *Node) others(r *ring.Ring) []string {
	return slices.DeleteFunc(r.Names(), func(name string) bool { return name == n.cfg.Name })
}

// ask puts a question to other nodes at once, and returns their answers by name. Empty ones are
// left out, and nodes that do not answer in time.
func (n *Node) ask(ctx context.Context, names []string, kind uint8, question []byte, limit time.Duration) map[string][]byte {
	type answer struct {
		name string
		body []byte // empty if the call failed
	}
	answers := make(chan answer, len(names))
	for _, name := range names {
		n.peers.Call(name, peer.Foreground, kind, question, time.Now().Add(limit), func(r peer.Reply) {
			answers <- answer{name, bytes.Clone(r.Body)}
		})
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
