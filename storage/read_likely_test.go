package storage

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/storage/rowkey"
)

// Both point reads return a row's last write, whether that is buffered, in a memtable or in a table.
func TestPointReadsSeeTheLastWrite(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		s, err := Open(Options{Dir: "data", FS: vfs.NewMem(), MemTableBytes: minMemTableBytes})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		var values [4][]byte
		var marks [4]HighWater
		rowOf := func(i int) []byte { return rowkey.AppendCell(nil, uint16(i), 0, []byte("key")) }
		for step := range uint64(20) {
			i, b := rapid.IntRange(0, len(values)-1).Draw(t, "row"), s.NewBatch()
			values[i], marks[i] = nil, HighWater{}
			switch rapid.SampledFrom([]string{"set", "set", "delete", "delete range"}).Draw(t, "write") {
			case "set":
				values[i], marks[i] = fmt.Append(nil, step), HighWater{Counter: step + 1}
				b.SetCell(rowOf(i), values[i], marks[i])
			case "delete":
				b.Delete(rowOf(i))
			default:
				b.DeleteRange(rowkey.SlotRows(uint16(i), uint16(i)))
			}
			err := s.Write(b)
			depth := rapid.IntRange(0, 2).Draw(t, "buffer, memtable or table")
			if err == nil && depth > 0 {
				err = s.drain()
			}
			if err == nil && depth > 1 {
				err = engineOf(s).db.Flush()
			}
			if err != nil {
				t.Fatal(err)
			}
			for i, want := range values {
				for _, likely := range []bool{false, true} {
					if got, mark, err := s.GetWhole(rowOf(i), likely); err != nil || !bytes.Equal(got, want) || (got == nil) != (want == nil) || mark != marks[i] {
						t.Fatalf("row %d: %q, %v, %v; want %q, %v", i, got, mark, err, want, marks[i])
					}
				}
			}
		}
	})
}
