package replica

import (
	"fmt"
	"testing"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/testenv"
)

// A reader that sees one of a batch's writes to a slot also sees the others: they may be one
// transaction. This holds for coordinated writes, replicated writes and hints.
func TestBatchIsAtomicPerSlot(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	const keys, rounds = 600, 40
	all := make([]wire.Key, keys)
	for i := range all {
		all[i] = wire.Key{Slot: 7, Key: fmt.Appendf(nil, "key:%d", i)}
	}
	cells := func(from *foreign, round int) []wire.KeyedCell {
		from.put(t, fmt.Sprintf("%03d", round))
		out := make([]wire.KeyedCell, keys)
		for i := range out {
			out[i] = wire.KeyedCell{Key: all[i], Cell: from.cell}
		}
		return out
	}
	for name, write := range map[string]func(g *rig, from *foreign, round int) error{
		"updates": func(g *rig, from *foreign, round int) error {
			ops := make([]Update, keys)
			for i := range ops {
				ops[i] = put(all[i], fmt.Sprintf("%03d", round))
			}
			_, err := g.update(ops...)
			return err
		},
		"copies": func(g *rig, from *foreign, round int) error { return g.apply(cells(from, round)...) },
		"hints": func(g *rig, from *foreign, round int) error {
			done := make(chan error, 1)
			g.Apply(&ApplyBatch{For: "n2", Cells: cells(from, round), Done: func(err error) { done <- err }})
			return <-done
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g := startRig(t, storage.Options{Durability: storage.Interval}, Options{})
			defer g.close()
			from, written := newForeign(9, 0), make(chan error, 1)
			go func() {
				for round := range rounds {
					if err := write(g, from, round+1); err != nil {
						written <- err
						return
					}
				}
				written <- nil
			}()
			seen := func(k wire.Key) string {
				c, err := g.GetWithHints(k)
				if err != nil {
					t.Error(err)
				}
				v, ok := c.Winner(g.now())
				if !ok {
					return ""
				}
				return string(v.Value)
			}
			for i := 0; ; i++ {
				one, other := all[i%keys], all[(i*389+keys/2)%keys]
				if a, b := seen(one), seen(other); b < a {
					t.Errorf("%s has %q, and %s still has %q", one.Key, a, other.Key, b)
					<-written
					return
				}
				select {
				case err := <-written:
					if err != nil {
						t.Error(err)
					}
					return
				default:
				}
			}
		})
	}
}
