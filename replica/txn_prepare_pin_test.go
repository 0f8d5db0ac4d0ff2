package replica

import (
	"strings"
	"testing"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// observe is an operation that only reads its cell.
type observe func(*version.Cell)

func (o observe) Run(tx *CellTx) error {
	o(tx.Cell())
	return nil
}

// A transaction reads a few bytes of a long string without loading it, and keeps seeing that
// value after another replica's write has replaced it. A transaction that never ends does not
// keep the store from closing.
func TestTransactionPinsLongString(t *testing.T) {
	t.Parallel()
	g := startRig(t, storage.Options{}, Options{CacheBytes: 1 << 20})
	defer g.close()
	k := wire.Key{Slot: 1, Key: []byte("long")}
	var cell *version.Cell
	replace := func(letter string) {
		m := version.Mint{Actor: vclock.Actor{ID: 99}, Time: g.clock.Now()}
		cell, _, _, _ = cell.Put(m, version.Write{Value: []byte(strings.Repeat(letter, 100_000))})
		done := make(chan error, 1)
		g.Apply(&ApplyBatch{Cells: []wire.KeyedCell{{Key: k, Cell: cell}}, Done: func(err error) { done <- err }})
		if err := <-done; err != nil {
			t.Fatal(err)
		}
	}
	var seen *version.Cell
	read := Update{Key: k, Projection: version.Projection{Head: true, Bytes: version.NoBytes}, Operation: observe(func(c *version.Cell) { seen = c })}
	replace("a")
	txn := g.NewTxn()
	if g.transact(txn, read); !seen.IsExcerpt() {
		t.Fatal("the transaction has loaded the string")
	}
	replace("b")
	if g.transact(txn, read); seen.IsExcerpt() || seen.Versions[0].Value[0] != 'a' {
		t.Fatal("the transaction sees another value than at first")
	}
}
