package route

import (
	"slices"
	"sync/atomic"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/peer"
)

// RefuseUnowned fails a read, scan or count of slots of which this node is not a current owner,
// and reports whether it did. A peer with an older ring may ask for cells that this node has
// given up, or not received yet, and would conclude that they do not exist. It never blocks.
//
// Three kinds of read are let through. A read without values counts for no quorum, and shows what
// a pending owner holds. A fallback read is safe because the asker does not trust its "absent".
// Anti-entropy's read of the writes that a large collection lacks counts for no quorum either: an
// owner sends it when this node returns the collection as a stray.
func (rt *Router) RefuseUnowned(kind uint8, body []byte, from Answerer) bool {
	r := rt.Ring()
	if r == nil {
		from.Fail(peer.CodeLoading, ring.ErrLoading.Error())
		return true
	}
	if rt.ownership.ownsEverySlot(r, rt.opts.Self) || rt.answersFor(r, kind, body) {
		return false
	}
	from.Fail(peer.CodeNotOwner, "this node is not a current owner of all the slots it was asked about")
	return true
}

// answersFor reports whether this node is a current owner of all slots that a request is
// about. A malformed request is left to the replica.
func (rt *Router) answersFor(r *ring.Ring, kind uint8, body []byte) bool {
	switch kind {
	case peer.KindRead:
		asks, stripped, err := wire.DecodeRead(body)
		return err != nil || stripped || wire.IsFallbackRead(body) || !slices.ContainsFunc(asks, func(a wire.Query) bool {
			missingWrites := a.Exchange && a.Observed != nil
			return !missingWrites && !slices.Contains(r.Lookup(a.Key.Slot).Owners, rt.opts.Self)
		})
	case peer.KindScan:
		s, err := wire.DecodeScan(body)
		return err != nil || s.Of != wire.ScanOwned || ownsAll(r, rt.opts.Self, s.First, s.Last)
	case peer.KindKeys:
		q, err := wire.DecodeKeysRequest(body)
		return err != nil || !slices.ContainsFunc(q.Ranges, func(s wire.KeyRange) bool { return !ownsAll(r, rt.opts.Self, s.First, s.Last) })
	case peer.KindRows:
		first, last, _, err := wire.DecodeRowsRequest(body)
		return err != nil || ownsAll(r, rt.opts.Self, first, last)
	default:
		n, err := wire.DecodeCount(body)
		return err != nil || !slices.ContainsFunc(n.Ranges, func(s wire.SlotRange) bool {
			return !ownsAll(r, rt.opts.Self, s.First, s.Last)
		})
	}
}

// ownsAll reports whether a node is a current owner of all slots of a range.
func ownsAll(r *ring.Ring, node string, first, last uint16) bool {
	var owned *ring.Preference
	for slot := int(first); slot <= int(last); slot++ {
		p := r.Lookup(uint16(slot))
		if p == owned {
			continue
		}
		if !slices.Contains(p.Owners, node) {
			return false
		}
		owned = p
	}
	return true
}

// ownershipCache remembers whether this node owns every slot of the latest ring. In a cluster
// of N nodes it does, and no request has to be decoded.
type ownershipCache struct{ known atomic.Pointer[ownership] }

type ownership struct {
	ring *ring.Ring
	all  bool
}

func (e *ownershipCache) ownsEverySlot(r *ring.Ring, node string) bool {
	k := e.known.Load()
	if k == nil || k.ring != r {
		k = &ownership{r, ownsAll(r, node, 0, ring.Slots-1)}
		e.known.Store(k)
	}
	return k.all
}

// Answerer is the part of a *peer.Request that answers it.
type Answerer interface {
	Reply(body []byte)
	Fail(code peer.Code, text string)
	Delayed(why peer.Delay)
}
