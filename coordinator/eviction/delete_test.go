package eviction

import (
	"cmp"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/strict"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/celltest"
	"github.com/dynaring/dynaring/storage/version/hlc"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

const (
	deleteNow    = 1_000_000 // Unix ms
	deleteExpiry = 2 * deleteNow
)

// leader is a key's cell at its slot leader. It implements command.CellAccess for deletes.
type leader struct {
	command.CellAccess
	cell   *version.Cell
	strict strict.Keys
}

func (l *leader) Now() int64          { return deleteNow }
func (l *leader) Cell() *version.Cell { return l.cell }

func (l *leader) Change(c replica.Change) (err error) {
	if c.Kind == replica.Merge {
		l.cell = celltest.Merge(l.cell, c.Cell.Cell())
		return nil
	}
	at := cmp.Or(c.Time, hlc.TimestampAt(deleteNow))
	l.cell, _, _, err = l.cell.Put(mintAt(9, at), version.Write{Tombstone: true, Context: c.Context})
	return err
}

func mintAt(node uint64, at hlc.Timestamp) version.Mint {
	return version.Mint{Actor: vclock.Actor{ID: node, Inc: 1}, Time: at, Now: deleteNow}
}

// evict runs the eviction of a cell that a sweep has seen, and returns how many keys it has counted.
func (l *leader) evict(t *rapid.T, seen *version.Cell) (counted int) {
	commands, err := command.NewTable(nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	env := &command.Env{Commands: commands, MaxKey: 1, Strict: &l.strict, Evicted: func() { counted++ }}
	calls, err := env.Calls(nil, commands.Named(command.Evict), command.EvictRequest(keyIn(0, "k"), seen.Digest()))
	if err == nil {
		err = calls[0].Write(l)
	}
	if err != nil {
		t.Fatal(err)
	}
	return counted
}

// An evictor may have chosen a key before the key became strict.
func TestLeaderEvictsNoStrictKey(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		expiry := rapid.SampledFrom([]int64{0, deleteExpiry}).Draw(t, "expiry")
		seen, _, _, err := (*version.Cell)(nil).Put(mintAt(1, hlc.TimestampAt(1)), version.Write{Value: []byte("v"), Expiry: expiry})
		if err != nil {
			t.Fatal(err)
		}
		l := &leader{cell: seen}
		prefixes, _ := strict.Parse("k")
		l.strict.Set(prefixes)
		if counted := l.evict(t, seen); counted != 0 || l.cell != seen {
			t.Errorf("%d keys are evicted, and the cell is %v", counted, l.cell)
		}
	})
}

// A SET races with the eviction of a string, which all three owners have chosen.
func TestUnseenWriteSurvivesEviction(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		written := hlc.TimestampAt(rapid.Int64Range(1, deleteNow-1).Draw(t, "written"))
		expiry := rapid.SampledFrom([]int64{0, deleteExpiry}).Draw(t, "expiry")
		seen, _, _, err := (*version.Cell)(nil).Put(mintAt(1, written), version.Write{Value: []byte("old"), Expiry: expiry})
		if err != nil {
			t.Fatal(err)
		}
		at := hlc.TimestampAt(rapid.Int64Range(written.Millis()+1, deleteNow).Draw(t, "raced"))
		_, race, _, err := seen.Put(mintAt(2, at), version.Write{Value: []byte("new")})
		if err != nil {
			t.Fatal(err)
		}
		const owners = 3
		l, counted, arrival := &leader{cell: seen}, 0, rapid.IntRange(0, owners).Draw(t, "evictions before it arrives")
		for i := range owners + 1 {
			if i == arrival {
				l.cell = celltest.Merge(l.cell, race.Cell())
			}
			if i < owners {
				counted += l.evict(t, seen)
			}
			if slices.ContainsFunc(celltest.Merge(l.cell, seen).Versions, func(v version.Version) bool { return string(v.Value) == "old" }) {
				t.Fatal("a replica that has missed the eviction brings the value back")
			}
		}
		if counted != min(arrival, 1) {
			t.Errorf("%d evictions were counted", counted)
		}
		if s, ok := celltest.Merge(l.cell, seen).Winner(deleteExpiry); !ok || string(s.Value) != "new" {
			t.Errorf("the key holds %q, %v", s.Value, ok)
		}
	})
}
