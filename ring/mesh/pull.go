package mesh

import (
	"bytes"
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/dynaring/dynaring/ring/peer"
)

// Asker returns a function that sends a request to one peer, and waits up to limit for the reply.
func (m *Mesh) Asker(name string, class peer.Class, limit time.Duration) AskFunc {
	return func(kind uint8, body []byte) ([]byte, error) {
		answer := make(chan peer.Reply, 1)
		m.Peers.Call(name, class, kind, body, time.Now().Add(limit), func(r peer.Reply) {
			r.Body = bytes.Clone(r.Body)
			answer <- r
		})
		r := <-answer
		return r.Body, r.Err
	}
}

// PullPeriodically calls pull with one connected member after the other, until ctx ends. It is
// the anti-entropy of state that every member holds, and costs the same in a cluster of any size.
// Pulls may overlap, so that a member that hangs does not delay the next one.
func (m *Mesh) PullPeriodically(ctx context.Context, every time.Duration, pull func(name string)) {
	var pulls sync.WaitGroup
	defer pulls.Wait()
	tick := time.NewTicker(every)
	defer tick.Stop()
	for next := int(rand.Int32()); ; {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		members := m.View().Ring.Everyone()
		for range members {
			next++
			if name := members[next%len(members)].Name; name != m.Self && m.Peers.Up(name) {
				pulls.Go(func() { pull(name) })
				break
			}
		}
	}
}
