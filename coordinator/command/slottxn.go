package command

import (
	"bytes"
	"encoding/binary"

	"github.com/dynaring/dynaring/storage/version"
)

// SlotTxn is what the calls of a transaction on the keys of one slot have in common. They
// have one turn. Where a key that the client watches has changed, none of them is carried
// out. All that they write has the same time. So where two concurrent transactions have
// written the same keys, plain reads of these keys all show the same transaction.
type SlotTxn struct {
	changed bool
	time    version.Timestamp // 0: nothing was written yet
}

// ErrChanged answers the calls that are not carried out because a watched key has changed.
// Clients are told in Redis's way: EXEC answers null.
const ErrChanged = Fault("ERR a watched key has changed: nothing was done to the keys of this hash slot")

// watchState is what WATCH remembers of a key: which writes it has, and whether it exists. A key that
// expires has changed.
func (tx *Tx) watchState() []byte {
	b := binary.BigEndian.AppendUint64(nil, tx.cell.Mark())
	if tx.Exists() {
		return append(b, 1)
	}
	return append(b, 0)
}

// watch answers a key's state.
func watch(tx *Tx, _ *Call) Reply { return Bulk(tx.watchState()) }

// unchanged ends the transaction on its slot unless the key's state is still the same.
func unchanged(tx *Tx, c *Call) Reply {
	if bytes.Equal(tx.watchState(), c.Args[2]) {
		return OK()
	}
	if c.SlotTxn != nil {
		c.SlotTxn.changed = true
	}
	return tx.Fail(ErrChanged)
}
