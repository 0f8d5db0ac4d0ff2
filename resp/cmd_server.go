package resp

import (
	"context"

	"github.com/dynaring/dynaring/replica/wire"
)

// CountKeys counts the keys of a database that the client sees: on the cluster view, those that this
// node leads.
func (b *batch) CountKeys(ctx context.Context, db uint8) (wire.KeyCount, error) {
	mine := b.LedSlots()
	if mine != nil && len(mine) == 0 {
		return wire.KeyCount{}, nil
	}
	return b.s.opts.Backend.Count(ctx, db, mine...)
}

// Keyspace counts the keys that the client sees in each database that has some, in order.
func (b *batch) Keyspace(ctx context.Context) (all []wire.DBCount, err error) {
	main, err := b.CountKeys(ctx, 0)
	if err == nil && b.ss.View == PlainView && b.s.opts.Databases > 1 {
		all, err = b.s.opts.Backend.CountOthers(ctx)
	}
	if err == nil && main.Live > 0 {
		all = wire.AddDB(all, wire.DBCount{KeyCount: main})
	}
	return all, err
}

func dbSize(b *batch, _ [][]byte) any {
	k, err := b.CountKeys(b.Context, b.ss.DB)
	if err != nil {
		return err
	}
	added, err := b.addedKeys()
	if err != nil {
		return err
	}
	return int64(k.Live) + added
}

// waitTimeout checks the timeout of WAIT, which has no effect: WAIT never has to wait,
// because the number that it answers does not grow with time.
func waitTimeout(arg []byte) error {
	n, err := parseInt(arg)
	switch {
	case err != nil:
		return fault("ERR timeout is not an integer or out of range")
	case n < 0:
		return fault("ERR timeout is negative")
	}
	return nil
}

// copies returns how many nodes have a write of this connection when the write is
// acknowledged.
func (b *batch) copies() int64 {
	_, _, w := b.s.opts.Cluster.Quorum()
	if b.ss.W > 0 {
		w = b.ss.W
	}
	return int64(min(w, b.s.opts.Cluster.Members()))
}

// wait answers how many nodes besides the first have acknowledged this
// connection's writes.
func wait(b *batch, args [][]byte) any {
	_, err := parseInt(args[1])
	if err == nil {
		err = waitTimeout(args[2])
	}
	if err != nil {
		return err
	}
	return max(b.copies()-1, 0)
}

// waitAOF, a command of Redis 7.2, answers whether this node has the connection's writes on
// disk, and how many other nodes have.
func waitAOF(b *batch, args [][]byte) any {
	local, err := parseInt(args[1])
	if err == nil && (local < 0 || local > 1) {
		err = fault("ERR value is out of range, must be between 0 and 1")
	}
	if err == nil {
		var others int64
		if others, err = parseInt(args[2]); err == nil && others < 0 {
			err = fault("ERR value is out of range, must be positive")
		}
	}
	if err == nil {
		err = waitTimeout(args[3])
	}
	if err != nil {
		return err
	}
	others := int64(0)
	if b.s.opts.AllOnDisk {
		others = max(b.copies()-1, 0)
	}
	return []any{b.s.opts.OnDisk, others}
}
