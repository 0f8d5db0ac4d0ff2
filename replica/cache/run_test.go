package cache

import (
	"fmt"
	"runtime"
	"runtime/metrics"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/storage/testenv"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// fieldRow returns the value of a field's row. A size of 0 gives a counter.
func fieldRow(t rapid.TB, size int) []byte {
	change := version.FieldChange{Name: []byte("field"), Value: make([]byte, size)}
	if size == 0 {
		change.Value, change.Add = nil, true
	}
	c, _, _, err := (*version.Cell)(nil).Edit(version.Mint{Actor: vclock.Actor{ID: 1}}, version.Edit{Kind: version.Hash, Changes: []version.FieldChange{change}})
	if err != nil {
		t.Fatal(err)
	}
	return version.FieldCell(c.Fields[0]).Bytes()
}

// runOf decodes a row n times, as a walk does.
func runOf(t rapid.TB, state uint64, row []byte, n int) *Run {
	run := &Run{State: state}
	for range n {
		f, err := version.DecodeField(slices.Clone(row))
		if err != nil {
			t.Fatal(err)
		}
		run.Fields, run.Sizes = append(run.Fields, f), append(run.Sizes, int32(len(row)))
	}
	return run
}

func (c *Cache) runKey(i int) Key { return c.Key(fmt.Append([]byte{0}, i)) }

// A run is found only in its own state, and runs and cells together stay within the cache's bound.
func TestRunsShareTheBound(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := New(int64(rapid.IntRange(0, 1<<20).Draw(t, "limit")))
		row, last := fieldRow(t, rapid.IntRange(0, 200).Draw(t, "size")), map[int]*Run{}
		for step := range rapid.IntRange(0, 200).Draw(t, "steps") {
			i, state := rapid.IntRange(0, 40).Draw(t, "key"), rapid.Uint64Range(1, 2).Draw(t, "state")
			switch rapid.IntRange(0, 2).Draw(t, "do") {
			case 0:
				c.BeginWrite(c.testKey(i))
				c.EndWrite(c.testKey(i), anyContent(t, step), true)
			case 1:
				last[i] = runOf(t, state, row, rapid.IntRange(0, 30).Draw(t, "fields"))
				c.FillRun(c.runKey(i), last[i])
			default:
				if got := c.Run(c.runKey(i), state); got != nil && (got != last[i] || got.State != state) {
					t.Fatalf("in state %d, a run of state %d is found", state, got.State)
				}
			}
		}
		c.check(t)
	})
}

// The heap holds what the cache accounts for runs. The test measures the whole heap, so it cannot run in parallel.
func TestMemoryOfRunsFollowsTheLimit(t *testing.T) {
	testenv.Medium(t)
	const limit = 16 << 20
	heap := func() int64 {
		runtime.GC()
		s := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
		metrics.Read(s)
		return int64(s[0].Value.Uint64())
	}
	for _, shape := range []struct{ size, fields int }{{0, 20}, {10, 1}, {30, 20}, {1100, 3}} {
		c, row := New(limit), fieldRow(t, shape.size)
		before := heap()
		for i := range 2 * limit / (shape.fields * (shape.size + 200)) {
			c.FillRun(c.runKey(i), runOf(t, 1, row, shape.fields))
		}
		if live := heap() - before; live < limit*3/4 || live > limit*5/4 {
			t.Errorf("runs of %+v take %d bytes, with a limit of %d", shape, live, limit)
		}
		runtime.KeepAlive(c)
	}
}
