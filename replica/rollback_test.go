package replica

import (
	"errors"
	"log/slog"
	"testing"

	"github.com/dynaring/dynaring/replica/panics"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
)

// buggy panics after it has changed its cell.
type buggy struct{}

func (buggy) Run(tx *CellTx) error {
	tx.Change(Change{Kind: Put, Value: []byte("half")})
	panic("planted")
}

// A batch that panics stores nothing. The other batches of its group take effect once each, on
// cells that the culprit has not touched.
func TestPanicRollsBackOneBatch(t *testing.T) {
	t.Parallel()
	o := Options{Lanes: 1, Panics: panics.NewGuard("n1", slog.New(slog.DiscardHandler))}
	g, other := startRig(t, storage.Options{}, o), startRig(t, storage.Options{}, Options{})
	defer g.close()
	defer other.close()
	counter, own, replicated := keyOf(1), keyOf(2), keyOf(3)
	if _, err := other.update(put(replicated, "theirs")); err != nil {
		t.Fatal(err)
	}

	resume := g.pause(o)
	before, waitBefore := waited([]Update{incr(counter, 1)})
	culprit, waitCulprit := waited([]Update{incr(counter, 10), put(own, "half"), {Key: counter, Operation: buggy{}}})
	after, waitAfter := waited([]Update{incr(counter, 100)})
	applied := make(chan error, 1)
	g.Update(before)
	g.Apply(&ApplyBatch{Cells: []wire.KeyedCell{{Key: replicated, Cell: other.get(replicated)}}, Done: func(err error) { applied <- err }})
	g.Update(culprit)
	g.Update(after)
	resume()

	if err := waitCulprit(); !errors.Is(err, panics.ErrContained) || !errors.Is(err, errNotApplied) {
		t.Errorf("the culprit ends with %v", err)
	}
	if err := errors.Join(waitBefore(), <-applied, waitAfter()); err != nil {
		t.Fatal(err)
	}
	if got := [...]string{g.value(counter), g.value(own), g.value(replicated)}; got != [...]string{"101", "(nil)", "theirs"} {
		t.Errorf("the keys hold %q", got)
	}
	if before.Ops[0].Number != 1 || after.Ops[0].Number != 101 || o.Panics.Count() != 1 {
		t.Errorf("the increments answer %d and %d; %d panics", before.Ops[0].Number, after.Ops[0].Number, o.Panics.Count())
	}
}

// Of a shared batch that panics, only the culprit's lane refuses its operations. The other lane's
// are stored, so their clients must not be told to repeat them.
func TestSharedBatchIsRefusedByLane(t *testing.T) {
	t.Parallel()
	g := startRig(t, storage.Options{}, Options{Lanes: 2, Panics: panics.NewGuard("n1", slog.New(slog.DiscardHandler))})
	defer g.close()
	refused, stored := wire.Key{Slot: 0, Key: []byte("a")}, wire.Key{Slot: 1, Key: []byte("b")}
	b, wait := waited([]Update{incr(refused, 1), incr(stored, 1), {Key: refused, Operation: buggy{}}})
	b.Shared = true
	g.Update(b)
	if err := wait(); err != nil {
		t.Fatal(err)
	}
	if got := [...]error{b.Ops[0].Err, b.Ops[1].Err, b.Ops[2].Err}; got != [...]error{ErrNotShared, nil, ErrNotShared} {
		t.Errorf("the operations end with %v", got)
	}
	if got := [...]string{g.value(refused), g.value(stored)}; got != [...]string{"(nil)", "1"} {
		t.Errorf("the keys hold %q", got)
	}
}
