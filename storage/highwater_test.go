package storage

import (
	"encoding/binary"
	"errors"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/dynaring/dynaring/storage/rowkey"
)

// makeFormat2 makes a closed directory of format 2, with one row.
func makeFormat2(t *testing.T, fs vfs.FS, key, value string) {
	t.Helper()
	s := open(t, small(fs))
	id := binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(nil, s.actorID), s.Actor().Inc)
	err := errors.Join(
		engineOf(s).db.Set([]byte{rowkey.KindIdentity}, id, pebble.Sync),
		engineOf(s).db.Set(row(key), storedValue(row(key), []byte(value), HighWater{Legacy: true}), pebble.Sync),
	)
	closeStore(t, s)
	if err := errors.Join(err, writeMarker(fs, testDir, formatFile, formatLine(formatNoHighWater))); err != nil {
		t.Fatal(err)
	}
}

// The high-water mark of a row is read back with it, also after a stop. Writing the row without
// a mark removes the mark.
func TestHighWaterMarks(t *testing.T) {
	fs := vfs.NewMem()
	s := open(t, small(fs))
	set := func(m HighWater) {
		t.Helper()
		b := s.NewBatch()
		b.SetCell(row("k"), []byte("v"), m)
		c, err := s.Apply(b, true)
		if err := errors.Join(err, c.Wait()); err != nil {
			t.Fatal(err)
		}
	}
	expect := func(m HighWater) {
		t.Helper()
		if v, got, err := s.GetCell(row("k")); string(v) != "v" || got != m || err != nil {
			t.Fatalf("%q, %+v, %v; want %+v", v, got, err, m)
		}
	}
	m := HighWater{Incarnation: 3, Counter: 1 << 40}
	set(m)
	expect(m)
	closeStore(t, s)
	s = opened(t, small(fs))
	expect(m)
	set(HighWater{})
	expect(HighWater{})
}

// A directory of format 2 opens, and has the current format from then on. It remembers under
// which incarnation its rows were written, even if the older program or this one crashes.
func TestOlderFormat(t *testing.T) {
	for _, name := range []string{"stopped", "crashed", "crashed while it was opened"} {
		t.Run(name, func(t *testing.T) {
			fs := vfs.NewCrashableMem()
			makeFormat2(t, fs, "k", "v")
			crashed := name != "stopped"
			if crashed {
				if _, err := consumeMarker(fs, testDir, "CLEAN"); err != nil {
					t.Fatal(err)
				}
			}
			if name == "crashed while it was opened" {
				if err := writeMarker(fs, testDir, formatFile, formatLine(formatHighWater)); err != nil {
					t.Fatal(err)
				}
			}
			s := open(t, small(fs))
			wrote := s.LegacyActor()
			if s.Actor() == wrote == crashed || wrote.Inc != 0 {
				t.Fatalf("%v wrote, %v goes on", wrote, s.Actor())
			}
			if v, m, err := s.GetCell(row("k")); string(v) != "v" || m != (HighWater{Legacy: true}) || err != nil {
				t.Fatalf("%q, %+v, %v", v, m, err)
			}
			if text, err := readMarker(fs, testDir, formatFile); string(text) != formatLine(formatHighWater) || err != nil {
				t.Fatalf("%q, %v", text, err)
			}
			put(t, s, "new", "v", true)
			after := fs.CrashClone(vfs.CrashCloneCfg{})
			closeStore(t, s)
			s = opened(t, small(after))
			if s.LegacyActor() != wrote || s.Actor() == wrote {
				t.Fatalf("after a crash: %v wrote, %v goes on", s.LegacyActor(), s.Actor())
			}
			if _, m, err := s.GetCell(row("new")); m != (HighWater{}) || err != nil {
				t.Fatalf("%+v, %v", m, err)
			}
		})
	}
}
