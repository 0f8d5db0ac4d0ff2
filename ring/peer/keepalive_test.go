package peer

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

// However many peers an idle node has, it sends a bounded number of pings, keeps all connections, and finds the dead ones.
func TestKeepAliveBudget(t *testing.T) {
	const nodes, turns = 24, 10
	synctest.Test(t, func(t *testing.T) {
		n, addrs := newNetwork(), map[string]string{}
		var all []*Peers
		for i := range nodes {
			name := fmt.Sprint("n", i)
			p, _ := n.node(t, name, nil)
			all, addrs[name] = append(all, p), name
		}
		for _, p := range all {
			p.SetPeers(addrs)
		}
		time.Sleep(turns*keepAliveEvery + sweepEvery)
		var frames uint64
		for _, p := range all {
			frames += p.Sent().Frames
			for _, s := range p.Stats() {
				if !s.Connected || s.Dials > 0 {
					t.Fatalf("an idle connection was lost: %+v", s)
				}
			}
		}
		if most := uint64(2 * maxKeepAlives * turns * nodes); frames == 0 || frames > most {
			t.Errorf("%d pings and pongs, want at most %d", frames, most)
		}
		defer n.freeze()()
		time.Sleep(turns * keepAliveEvery)
		for _, s := range all[0].Stats() {
			if s.For > turns*keepAliveEvery {
				t.Fatalf("a dead connection is kept: %+v", s)
			}
		}
	})
}
