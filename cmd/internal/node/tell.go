package node

import (
	"bytes"
	"time"

	"github.com/dynaring/dynaring/replica/changefeed"
	"github.com/dynaring/dynaring/replica/peer"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
)

// tellTimeout bounds how long Tell's answers waits for a member. One that is silent for
// longer is soon known to be down, and then nobody waits for it.
const tellTimeout = 100 * time.Millisecond

func (n *Node) newFollow() *changefeed.Feed {
	return changefeed.New(changefeed.Options{
		Self: n.cfg.Name, Peers: &n.peers, Owners: n.settledOwners, Report: n.report,
		Others: func() []string { return n.others(n.gossip.View().Ring) },
		Hear:   func(news *wire.ChangeBatch) { n.resp.Learn(news) },
		Wants:  func() wire.Subscription { return n.resp.Wants() },
	})
}

// settledOwners returns the owners of a slot; nil while they change, or some are lost.
func (n *Node) settledOwners(slot uint16) []string {
	r := n.gossip.View().Ring
	if r == nil || slot >= ring.Slots {
		return nil
	}
	if p := r.Lookup(slot); !p.Changing() && len(p.Owners) == p.Width {
		return p.Owners
	}
	return nil
}

// report has fn told of all that is stored here, and of keys that expire; nil: nobody wants to know.
func (n *Node) report(fn func(*wire.ChangeBatch) (heard <-chan struct{})) {
	if n.coordinator.WatchEnds(fn != nil); fn == nil {
		n.replica.Report(nil)
		return
	}
	n.replica.Report(func(news *wire.ChangeBatch) <-chan struct{} {
		n.coordinator.NoteEnds(news)
		return fn(news)
	})
}

// Broadcast sends a message to all other members. Those that do not look alive may
// get it too, but nobody waits for them. It is never sent twice.
func (c cluster) Broadcast(message []byte) (answers func() [][]byte) {
	v := c.n.gossip.View()
	if v.Ring == nil {
		return func() [][]byte { return nil }
	}
	members := v.Ring.Members()
	came, waiting := make(chan []byte, len(members)), 0
	until := time.Now().Add(tellTimeout)
	for i := range members {
		name := members[i].Name
		if name == c.n.cfg.Name {
			continue
		}
		up := v.Alive[name] && c.n.peers.Up(name)
		if up {
			waiting++
		}
		c.n.peers.Call(name, peer.Foreground, wire.KindBroadcast, message, until, func(r peer.Reply) {
			switch {
			case !up:
			case r.Err != nil:
				came <- nil
			default:
				came <- bytes.Clone(r.Body)
			}
		})
	}
	return func() (all [][]byte) {
		for ; waiting > 0; waiting-- {
			if answer := <-came; len(answer) > 0 {
				all = append(all, answer)
			}
		}
		return all
	}
}
