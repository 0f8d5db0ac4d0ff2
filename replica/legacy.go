package replica

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/codec"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/version"
)

// inferHighWater returns the mark of a row in the old data format, which stored none. If the actor
// that wrote the row is still in use, it may have dropped the key earlier; the floor covers those
// dots, so the mark is at least the floor. If a crash has ended that actor, it may have minted more
// than the disk shows, but it mints no more.
func inferHighWater(store *storage.Store, row []byte, c *version.Cell) storage.HighWater {
	writer := store.LegacyActor()
	high := c.Highest(writer)
	if high == 0 {
		return storage.HighWater{}
	}
	if writer == store.Actor() {
		high = max(high, store.Floor(binary.BigEndian.Uint16(row[1:])))
	}
	return storage.HighWater{Incarnation: writer.Inc, Counter: high}
}

// Older data directories may hold a row set without a head: older releases received a peer's large
// collection into a new row set, and wrote the head last. What follows deletes what an unclean stop has
// left of that.

// metaHeadlessRows is the store's row that names the last such row set.
const metaHeadlessRows = "fields without a head"

// deleteLegacyHeadlessRows deletes that row set, unless a head names it by now.
func deleteLegacyHeadlessRows(store *storage.Store) error {
	b, err := store.GetMeta(metaHeadlessRows)
	if err != nil || len(b) == 0 {
		return err
	}
	m := codec.Read(b)
	row := m.Bytes()
	if len(m.Rest) != 4 || !rowkey.IsCell(row) {
		return fmt.Errorf("row %s: %w", metaHeadlessRows, wire.ErrMalformed)
	}
	rowSet := binary.LittleEndian.Uint32(m.Rest)
	value, _, err := store.GetCell(row)
	if err != nil {
		return nil // the row is damaged, and its fields are not touched
	}
	if head, err := version.DecodeCell(value); err == nil && head.HasRowSet(rowSet) {
		return nil
	}
	left := store.NewBatch()
	left.MarkFreesSpace()
	left.DeleteRange(rowkey.GenerationRows(row, rowSet))
	left.SetMeta(metaHeadlessRows, nil)
	if err = store.Write(left); errors.Is(err, storage.ErrDiskFull) {
		return nil // the next start tries again
	}
	return err
}
