package antientropy

import (
	"context"
	"fmt"
	"sync/atomic"

	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/merkle"
	"github.com/dynaring/dynaring/replica/wire"
)

// maxListed bounds the items of a page of a listing.
const maxListed = 1024

// remote is a peer's replica. What is moved for it is paced and counted.
type remote struct {
	name    string
	peers   Peers
	limiter Limiter
	bytes   *atomic.Uint64
}

func (r *remote) ask(ctx context.Context, kind uint8, body []byte) ([]byte, error) {
	answer, err := ask(ctx, r.peers, r.name, kind, body)
	if err != nil {
		return nil, err
	}
	return answer, r.moved(ctx, len(body)+len(answer))
}

// read asks for one cell.
func (r *remote) read(ctx context.Context, a wire.Ask, stripped bool) (wire.Answer, error) {
	body, err := r.ask(ctx, wire.KindRead, wire.AppendRead(nil, []wire.Ask{a}, stripped))
	if err != nil {
		return wire.Answer{}, err
	}
	answers, err := wire.DecodeAnswers(nil, body, 1)
	if err != nil {
		return wire.Answer{}, err
	}
	return answers[0], nil
}

// moved accounts for bytes after they were moved, since their number is known only then. The
// next piece of work waits for them.
func (r *remote) moved(ctx context.Context, bytes int) error {
	r.bytes.Add(uint64(bytes))
	return r.limiter.Wait(ctx, bytes)
}

func (r *remote) hashes(ctx context.Context, ranges []wire.SlotRange) ([]uint64, error) {
	return r.hashed(ctx, ranges, false, len(ranges))
}

func (r *remote) leaves(ctx context.Context, slots []uint16) ([]leaves, error) {
	flat, err := r.hashed(ctx, singles(slots), true, merkle.LeavesPerSlot*len(slots))
	if err != nil {
		return nil, err
	}
	out := make([]leaves, len(slots))
	for i := range out {
		copy(out[i][:], flat[i*merkle.LeavesPerSlot:])
	}
	return out, nil
}

func (r *remote) hashed(ctx context.Context, ranges []wire.SlotRange, deep bool, n int) ([]uint64, error) {
	body, err := r.ask(ctx, wire.KindHashes, wire.AppendHashes(nil, ranges, deep))
	if err != nil {
		return nil, err
	}
	hashes, err := wire.DecodeHashed(body, n)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", r.name, err)
	}
	return hashes, nil
}

func (r *remote) list(ctx context.Context, slot, set uint16, after []byte) (wire.Listing, error) {
	body, err := r.ask(ctx, wire.KindList, wire.AppendList(nil, slot, set, after, maxListed))
	if err != nil {
		return wire.Listing{}, err
	}
	l, err := wire.DecodeListing(body)
	if err != nil {
		return wire.Listing{}, fmt.Errorf("%s: %w", r.name, err)
	}
	return l, nil
}

// local is this node's replica as a side.
type local struct{ replica *replica.Replica }

func (l local) hashes(_ context.Context, ranges []wire.SlotRange) ([]uint64, error) {
	out := make([]uint64, len(ranges))
	for i, r := range ranges {
		out[i] = l.replica.RangeHash(r.First, r.Last)
	}
	return out, nil
}

func (l local) leaves(_ context.Context, slots []uint16) ([]leaves, error) {
	out := make([]leaves, len(slots))
	for i, slot := range slots {
		out[i] = l.replica.Leaves(slot)
	}
	return out, nil
}

func (l local) list(ctx context.Context, slot, set uint16, after []byte) (wire.Listing, error) {
	return l.replica.List(ctx, slot, set, after, maxListed)
}
