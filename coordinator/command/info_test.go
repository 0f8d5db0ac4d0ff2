package command

import (
	"bytes"
	"path"
	"slices"
	"strings"
	"testing"
)

// Every file describes the command of its name, and every key that is an argument is
// among those of the specifications.
func TestAll(t *testing.T) {
	all, err := All()
	if err != nil {
		t.Fatal(err)
	}
	dir, _ := files.ReadDir("docs")
	if len(all) != len(dir) {
		t.Errorf("%d commands in %d files", len(all), len(dir))
	}
	for _, f := range dir {
		name := strings.TrimSuffix(f.Name(), path.Ext(f.Name()))
		i := all[name]
		if container, sub, ok := strings.Cut(name, "-"); i == nil && ok {
			i = all[container+"|"+sub]
		}
		if i == nil {
			t.Errorf("%s describes another command", f.Name())
			continue
		}
		if i.Summary == "" || i.Since == "" || i.Group == "" || i.Arity == 0 || len(i.Categories) == 0 {
			t.Errorf("%s: %+v", f.Name(), i)
		}
		if slices.ContainsFunc(i.Arguments, func(a Argument) bool { return a.Type == "key" && a.KeySpec >= len(i.Keys) }) {
			t.Errorf("%s: a key that no specification has", f.Name())
		}
	}
}

// A command writes if its description says so. parse may decide that for some of its options, and
// a command on several keys together says it by its Txs.
func TestClassesAreAsDescribed(t *testing.T) {
	all, err := All()
	if err != nil {
		t.Fatal(err)
	}
	for i := range commands {
		c := &commands[i]
		if c.Internal || c.Parse != nil || c.MultiHandler != nil {
			continue
		}
		if writes := slices.Contains(all[c.Name].Flags, "write"); writes != (c.Class != Reading) {
			t.Errorf("%s: its Class is %d, and its command_flags are %v", c.Name, c.Class, all[c.Name].Flags)
		}
	}
}

// As many other words follow the keys behind STREAMS.
func TestKeysOfStreams(t *testing.T) {
	all, err := All()
	if err != nil {
		t.Fatal(err)
	}
	for line, want := range map[string]string{
		"xread streams a 0":                            "a",
		"xread count 1 block 0 STREAMS a b 0 $":        "a b",
		"xread streams a b 0":                          "a",
		"xread count 1 streams":                        "",
		"xreadgroup group streams c streams a b > >":   "a b",
		"xreadgroup group g c noack streams a b c > >": "a b",
	} {
		args := bytes.Fields([]byte(line))
		first, last, _ := all[string(args[0])].Keys[0].Range(args)
		if got := string(bytes.Join(args[first:max(first, last+1)], []byte(" "))); got != want {
			t.Errorf("%s: keys %q", line, got)
		}
	}
}
