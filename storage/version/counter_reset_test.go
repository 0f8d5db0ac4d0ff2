package version

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/storage/codec"
	"github.com/dynaring/dynaring/storage/version/hlc"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// Invariant: exactly-once increments. An INCR on a deleted counter replaces the tombstone. The
// increments that the tombstone had deleted stay deleted, also on nodes that never saw the
// tombstone.
func TestCountingAgainBringsNothingBack(t *testing.T) {
	at := func(m Mint, ms int64) Mint { m.Time, m.Now = hlc.TimestampAt(ms), ms; return m }
	counted := incr(t, nil, at(n1, 10), 3, 3)
	expiring := must(t)(counted.Put(at(n1, 15), Write{Value: []byte("3"), Expiry: 20}))
	for name, dead := range map[string]*Cell{
		"deleted": must(t)(counted.Put(at(n1, 20), Write{Tombstone: true})),
		"expired": expiring,
	} {
		t.Run(name, func(t *testing.T) {
			again := incr(t, dead, at(n1, 30), 1, 1)
			late := at(n2, 100)
			wantWinner(t, mergeAny(again, must(t)((*Cell)(nil).Put(late, Write{Value: []byte("5")}))), 200, "6")
			wantWinner(t, mergeAny(again, must(t)((*Cell)(nil).Put(late, Write{Tombstone: true}))), 200, "1")
			wantWinner(t, mergeAny(again, incr(t, nil, late, 1, 1)), 200, "2")
		})
	}
}

// Invariant: exactly-once increments. A concurrent renewal keeps a counter's increments. But a node that has
// seen the key expire, and has begun to count again, keeps the number that it has answered.
func TestCountingBesideARenewal(t *testing.T) {
	at := func(m Mint, ms int64) Mint { m.Time, m.Now = hlc.TimestampAt(ms), ms; return m }
	limited := must(t)((*Cell)(nil).Put(at(n1, 10), Write{Value: []byte("1"), Expiry: 20}))
	longer := must(t)(limited.Renew(at(n2, 15), 1000, false))
	counted := incr(t, limited, at(n1, 16), 10, 11)
	wantWinner(t, mergeAny(counted, longer), 200, "11")
	again := incr(t, counted, at(n1, 30), 100, 100)
	wantWinner(t, mergeAny(again, longer), 200, "100")
}

// Invariant: exactly-once increments. One node increments and deletes, and others write the
// same key. Each increment has a digit of its own, so the number shows which ones it includes.
func TestWhatIsCounted(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var cells [3]*Cell
		gone := map[vclock.Dot]uint64{} // by dot of a delete: how many increments it has deleted
		var counts uint64
		clock := hlc.NewClock(nil)
		deletes := func(c *Cell) (n uint64) {
			for d, k := range gone {
				if c.Context().Past.Contains(d) {
					n = max(n, k)
				}
			}
			return n
		}
		for range rapid.IntRange(1, 40).Draw(t, "steps") {
			i := rapid.IntRange(0, 2).Draw(t, "at")
			m := Mint{Actor: actorOf(i), Time: clock.Now(), Now: 1}
			switch do := rapid.IntRange(0, 3).Draw(t, "do"); {
			case do == 0:
				cells[i] = mergeAny(cells[i], cells[rapid.IntRange(0, 2).Draw(t, "from")])
			case do == 1 && i == 0:
				next, _, dot, err := cells[i].Put(m, Write{Tombstone: true})
				if err != nil {
					t.Fatal(err)
				}
				gone[dot], cells[i] = cells[i].IncrementCount(actorOf(0)), next
			case i == 0 && counts < 31:
				next, _, _, err := cells[i].Increment(m, 1<<(2*counts))
				if err != nil {
					t.Fatal(err)
				}
				counts++
				cells[i] = next
			case i > 0 && deletes(cells[i]) == 0:
				next, _, _, err := cells[i].Put(m, Write{Value: []byte("0")})
				if err != nil {
					t.Fatal(err)
				}
				cells[i] = next
			}
			c := cells[i]
			s, ok := c.Winner(1)
			if !ok {
				continue
			}
			n, _ := codec.ParseInteger(s.Value)
			for k, deleted := uint64(0), deletes(c); k < 31; k++ {
				if d := n >> (2 * k) & 3; d > 1 || d == 1 && k < deleted {
					t.Fatalf("increment %d is in it %d times, %d were deleted: %d", k+1, d, deleted, n)
				}
			}
		}
	})
}
