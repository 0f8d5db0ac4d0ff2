package storage

import (
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"

	"github.com/dynaring/dynaring/storage/writeback"
)

// Go compiles a generic type's methods anew in each package that can reach the type, even through unexported fields
// and methods. Pebble's take two seconds, and most of the module reaches a Store. So no field or method of an exported
// type names Pebble's database, batches, iterators or options.

// engine is a store's Pebble.
type engine struct {
	db           *pebble.DB
	buffer       *writeback.Buffer // in front of db: see drain
	tableOptions sstable.WriterOptions
	lastMetrics  atomic.Pointer[pebble.Metrics]
}

func engineOf(s *Store) *engine { return s.engine.(*engine) }

func pebbleBatch(b *Batch) *pebble.Batch { return b.p.(*pebble.Batch) }

func rowsOf(n *Snapshot) *writeback.Snapshot { return n.p.(*writeback.Snapshot) }

// rowWriter is an *sstable.Writer.
type rowWriter interface {
	Set(row, stored []byte) error
	Close() error
}
