package command

import (
	"bytes"
	"encoding/binary"

	"github.com/dynaring/dynaring/storage/version/hlc"
)

// SlotTxn is the state that the calls of a single-slot transaction share. The replica runs
// these calls without any other write to the slot in between. If a watched key has changed,
// none of them runs. All their writes get the same timestamp, so that if two concurrent
// transactions write the same keys, plain reads show the same transaction in all of these keys.
type SlotTxn struct {
	changed bool
	time    hlc.Timestamp // 0: nothing was written yet
}

// ErrChanged answers the calls that are skipped because a watched key has changed. The client
// sees EXEC answer null.
const ErrChanged = Fault("ERR a watched key has changed: nothing was done to the keys of this hash slot")

// WatchState is what WATCH remembers of a key: a digest of its writes, and whether it exists,
// so that expiry counts as a change. So does the expiry of a sibling that another one outlives.
func (tx *Tx) WatchState() []byte {
	b := binary.BigEndian.AppendUint64(nil, tx.cell.Fingerprint())
	if !tx.Exists() {
		return append(b, 0)
	}
	if at := tx.cell.Succession(tx.Now); at != 0 {
		b = binary.BigEndian.AppendUint64(b, uint64(at))
	}
	return append(b, 1)
}

// watch handles [Watch]: it answers the key's WatchState.
func watch(tx *Tx, _ *Call) Reply { return Bulk(tx.WatchState()) }

// unchanged handles [Unchanged]: it aborts the single-slot transaction unless the key's
// WatchState equals the argument.
func unchanged(tx *Tx, c *Call) Reply {
	if bytes.Equal(tx.WatchState(), c.Args[2]) {
		return OK()
	}
	if c.SlotTxn != nil {
		c.SlotTxn.changed = true
	}
	return tx.Fail(ErrChanged)
}
