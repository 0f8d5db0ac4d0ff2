package peer

import (
	"math"
	"testing"

	"pgregory.net/rapid"
)

// The table of calls in flight behaves like a map, never gives out an id twice, and extends the
// deadlines of busy kinds up to their maximum.
func TestCallsTable(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var table callTable
		model := map[uint64]call{}
		var gone []uint64
		ever := map[uint64]bool{}
		forget := func(c call) {
			if want, ok := model[c.id]; !ok || c.delay != want.delay {
				t.Fatalf("%x was taken, but is not in flight, or for another reason", c.id)
			}
			delete(model, c.id)
			gone = append(gone, c.id)
		}
		t.Repeat(map[string]func(*rapid.T){
			"add": func(t *rapid.T) {
				d := rapid.Int64Range(1, 100).Draw(t, "deadline")
				c := call{done: func(Reply) {}, deadline: d, kind: uint8(rapid.IntRange(0, 1).Draw(t, "kind"))}
				c.maxDeadline = rapid.SampledFrom([]int64{0, d, d + 20}).Draw(t, "last")
				id := table.add(c)
				if ever[id] || id == 0 {
					t.Fatalf("id %x was given before", id)
				}
				ever[id], model[id] = true, c
			},
			"take": func(t *rapid.T) {
				if len(model) == 0 {
					t.Skip("none in flight")
				}
				var ids []uint64
				for id := range ever {
					if _, ok := model[id]; ok {
						ids = append(ids, id)
					}
				}
				c, ok := table.remove(ids[rapid.IntRange(0, len(ids)-1).Draw(t, "which")])
				if !ok {
					t.Fatal("it is not there")
				}
				forget(c)
			},
			"late": func(t *rapid.T) {
				id := rapid.Uint64().Draw(t, "id")
				if len(gone) > 0 && rapid.Bool().Draw(t, "known") {
					id = rapid.SampledFrom(gone).Draw(t, "gone")
				}
				if _, in := model[id]; in {
					return
				}
				if _, ok := table.remove(id); ok {
					t.Fatalf("%x was taken twice", id)
				}
			},
			"delay": func(t *rapid.T) {
				why := rapid.SampledFrom([]Delay{Busy, DiskHangs}).Draw(t, "why")
				for id, c := range model {
					table.recordDelay(id, why)
					c.delay = why
					model[id] = c
					break
				}
				if len(gone) > 0 {
					table.recordDelay(gone[0], why)
				}
			},
			"expire": func(t *rapid.T) {
				now := rapid.Int64Range(0, 101).Draw(t, "now")
				more := int64(rapid.IntRange(0, 9).Draw(t, "busy for")) // of kind 1
				want := map[uint64]bool{}
				for id, c := range model {
					switch {
					case c.deadline > now:
					case c.kind == 1 && more > 0 && c.maxDeadline > now:
						c.deadline = min(c.maxDeadline, now+more)
						model[id] = c
					default:
						want[id] = true
					}
				}
				for _, c := range table.expire(now, func(c *call) int64 { return int64(c.kind) * more }, nil) {
					if !want[c.id] {
						t.Fatal("expired before its time")
					}
					delete(want, c.id)
					forget(c)
				}
				if len(want) > 0 {
					t.Fatal("not expired")
				}
			},
			"all": func(t *rapid.T) {
				if rapid.IntRange(0, 9).Draw(t, "rarely") == 0 {
					for _, c := range table.removeAll() {
						forget(c)
					}
				}
			},
			"": func(t *rapid.T) {
				if table.n != len(model) {
					t.Fatalf("%d in flight, counted %d", len(model), table.n)
				}
				earliest := int64(math.MaxInt64)
				for _, c := range model {
					earliest = min(earliest, c.deadline)
				}
				if table.n > 0 && table.earliest > earliest {
					t.Fatalf("the earliest deadline is %d, not %d", earliest, table.earliest)
				}
			},
		})
	})
}
