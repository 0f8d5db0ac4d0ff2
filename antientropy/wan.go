package antientropy

import (
	"time"

	"github.com/dynaring/dynaring/replica/pin"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
)

// Between sites, one value may take longer to arrive than a message may live. So a large value is not
// pushed. The node that lacks it pulls it, and keeps the collector away from its key meanwhile.

const (
	// wanTimeout is how much longer a call to another site may take. It ends earlier if the connection falls silent.
	wanTimeout = 10 * time.Minute
	// wanWorkers is how many differing slots are repaired at once. Each takes three round trips.
	wanWorkers = 32
)

// wanPeers are the nodes of other sites.
type wanPeers struct{ Peers }

// Call adds wanTimeout to the deadline, unless the request itself carries cells.
func (p wanPeers) Call(to string, class peer.Class, kind uint8, body []byte, deadline time.Time, done func(peer.Reply)) {
	if kind != peer.KindApply {
		deadline = deadline.Add(wanTimeout)
	}
	p.Peers.Call(to, class, kind, body, deadline, done)
}

// beginRead is called before some keys are read, here or at a peer. Until end is called, read returns the
// time from which the age of their cells counts.
//
// Over a WAN the keys are pinned, and their cells do not age. A tombstone is then collected after two
// confirmations. Either the second one meets the pin, or all owners had the tombstone before the read
// (invariant: no resurrection).
func (e *Exchange) beginRead(keys ...wire.Key) (read func() time.Time, end func()) {
	if !e.opts.WAN {
		began := time.Now()
		return func() time.Time { return began }, func() {}
	}
	pins := make([]pin.Key, len(keys))
	for i, k := range keys {
		pins[i] = pin.KeyOf(k.DB, k.Key)
	}
	return time.Now, e.store.PinKeys(pins)
}
