package antientropy

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/version"
)

// slowReads are peers whose cells take a while to arrive.
type slowReads struct {
	Peers
	delay time.Duration
}

func (p slowReads) Call(to string, class peer.Class, kind uint8, body []byte, deadline time.Time, done func(peer.Reply)) {
	p.Peers.Call(to, class, kind, body, deadline, func(r peer.Reply) {
		if kind != peer.KindRead {
			done(r)
			return
		}
		r.Body = append([]byte(nil), r.Body...)
		time.AfterFunc(p.delay, func() { done(r) })
	})
}

// A cell may cross a WAN for longer than a message lives, because no tombstone of its key is collected meanwhile.
func TestSlowRepairPinsItsKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := startCluster(t, 3)
		defer o.close()
		o.awaitInSync(time.Minute)
		here, there, k := o.nodes[0], o.nodes[1], testKey(1)
		isPinned := func() bool {
			b := &replica.InspectBatch{Queries: []wire.Query{{Key: k}}}
			if err := awaitReplica(t.Context(), func(done func(error)) { b.Done = done; here.Inspect(b) }); err != nil {
				t.Fatal(err)
			}
			return b.Found[0].Hinted
		}
		there.put(wire.KeyedCell{Key: k, Cell: newMinter(101).write(t, nil, version.Write{Value: []byte("v")})})
		wan := NewExchange(ExchangeOptions{Self: here.name, WAN: true}, here.Replica, slowReads{here.peers, 4 * wire.OpLifetime}, o)
		compared := make(chan error, 1)
		go func() { compared <- wan.Compare(t.Context(), there.name, []uint16{k.Slot}) }()

		if time.Sleep(3 * wire.OpLifetime); !isPinned() {
			t.Error("the key is not pinned while its cell is in flight")
		}
		if err := <-compared; err != nil {
			t.Error(err)
		}
		if isPinned() {
			t.Error("the key stays pinned")
		}
	})
}
