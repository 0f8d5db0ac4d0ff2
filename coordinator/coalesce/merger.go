package coalesce

import (
	"sync"

	"github.com/dynaring/dynaring/coordinator/batcher"
	"github.com/dynaring/dynaring/replica"
)

// An operation has the size 1, and 1 more for every unitBytes that it carries.
const (
	unitBytes      = 1 << 10
	maxRequestSize = 64 // a larger request has little to gain, and runs by itself
	maxBatchSize   = 256
)

// merger merges requests whose operations have the type Op.
type merger[Op any] struct {
	batcher batcher.Batcher[batchKey, []Op]
	buffers sync.Pool // of *[]Op
	errOf   func(*Op) *error
}

// runFunc runs operations, and fills in their outcomes. shared says that they are those of
// several clients.
type runFunc[Op any] func(ops []Op, shared bool)

func (m *merger[Op]) init(errOf func(*Op) *error) {
	m.batcher.MaxSize = maxBatchSize
	m.buffers.New = func() any { return new([]Op) }
	m.errOf = errOf
}

// run returns when a request's operations have their outcomes. If the client that runs their batch
// panics, they end with afterPanic.
func (m *merger[Op]) run(n *needs, ops []Op, afterPanic error, run runFunc[Op]) {
	if n.alone {
		run(ops, false)
		return
	}
	m.batcher.Do(n.batchKey, ops, n.size, func(requests [][]Op) {
		if len(requests) == 1 {
			run(ops, false)
		} else {
			m.runMerged(requests, afterPanic, run)
		}
	})
	m.repeatAlone(ops, run)
}

// runMerged runs the operations of several requests as one batch.
func (m *merger[Op]) runMerged(requests [][]Op, afterPanic error, run runFunc[Op]) {
	buf := m.buffers.Get().(*[]Op)
	all := *buf
	for _, ops := range requests {
		all = append(all, ops...)
		for i := range ops {
			*m.errOf(&ops[i]) = afterPanic
		}
	}
	run(all, true)
	rest := all
	for _, ops := range requests {
		rest = rest[copy(ops, rest):]
	}
	clear(all)
	*buf = all[:0]
	m.buffers.Put(buf)
}

// repeatAlone runs those operations again that the shared batch has refused. It refuses all of a
// key's writes or none, so they keep their order.
func (m *merger[Op]) repeatAlone(ops []Op, run runFunc[Op]) {
	var again []Op
	var places []int
	for i := range ops {
		if *m.errOf(&ops[i]) == replica.ErrNotShared {
			again, places = append(again, ops[i]), append(places, i)
		}
	}
	if len(again) == 0 {
		return
	}
	run(again, false)
	for n, i := range places {
		ops[i] = again[n]
	}
}
