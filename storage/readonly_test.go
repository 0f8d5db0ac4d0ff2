package storage

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// files returns what a directory holds, by name.
func files(t *testing.T, fsys vfs.FS, dir string) map[string]string {
	t.Helper()
	names, err := fsys.List(dir)
	if err != nil {
		t.Fatal(err)
	}
	out := map[string]string{}
	for _, name := range names {
		content, err := readMarker(fsys, dir, name)
		if err != nil {
			t.Fatal(err)
		}
		out[name] = string(content)
	}
	return out
}

// Inspect sees the last named values, after a clean stop and after a crash, and changes no
// file.
func TestInspectChangesNothing(t *testing.T) {
	for _, clean := range []bool{true, false} {
		mem := vfs.NewCrashableMem()
		s, err := Open(Options{Dir: "d", FS: mem})
		if err != nil {
			t.Fatal(err)
		}
		actor := s.Actor()
		if err := s.PutMeta("k", []byte("v")); err != nil {
			t.Fatal(err)
		}
		fsys := mem.CrashClone(vfs.CrashCloneCfg{})
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		if clean {
			fsys = mem
		}
		before := files(t, fsys, "d")
		looked := false
		err = Inspect(Options{Dir: "d", FS: fsys}, func(v View) error {
			looked = true
			value, err := v.GetMeta("k")
			if a, e := v.Actor(); err != nil || e != nil || string(value) != "v" || a != actor {
				t.Errorf("clean %v: found %q and %v, %v, %v", clean, value, a, err, e)
			}
			return nil
		})
		if err != nil || !looked {
			t.Fatalf("clean %v: looked %v, %v", clean, looked, err)
		}
		after := files(t, fsys, "d")
		for name := range before {
			if name != lockFile && before[name] != after[name] {
				t.Errorf("clean %v: %s has changed", clean, name)
			}
		}
		for name := range after {
			if _, was := before[name]; !was && name != lockFile {
				t.Errorf("clean %v: %s is new", clean, name)
			}
		}
		s, err = Open(Options{Dir: "d", FS: fsys})
		if err != nil {
			t.Fatal(err)
		}
		if got := s.Actor(); got.ID != actor.ID || (got.Inc == actor.Inc) != clean {
			t.Errorf("clean %v: %v goes on as %v", clean, actor, got)
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// Inspect finds nothing in a directory that is absent or empty, and does not create it.
func TestInspectEmptyDirectory(t *testing.T) {
	mem := vfs.NewMem()
	if err := Inspect(Options{Dir: "d", FS: mem}, func(View) error { t.Error("looked"); return nil }); err != nil {
		t.Fatal(err)
	}
	if _, err := mem.Stat("d"); err == nil {
		t.Fatal("it was made")
	}
}
