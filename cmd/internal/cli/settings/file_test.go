package settings

import (
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/peterbourgon/ff/v3"

	"github.com/dynaring/dynaring/resp/admin"
)

// A file that is no configuration is refused with its name, and its content stays out of the error.
func TestNoConfigFile(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for name, c := range map[string]struct{ content, want string }{
		"dump.rdb":       {"REDIS0010\xfe\x00\x00\x01k\x06s3cret\xff", "saved as UTF-8; a dump.rdb or a backup is loaded with dynaring restore"},
		"large.rdb":      {"REDIS0012" + strings.Repeat("s3cret", maxConfigFile/6), "large.rdb: it has more than 4 MiB"},
		"appendonly.aof": {"*2\r\n$3\r\nDEL\r\n$6\r\ns3cret\r\n", "appendonly.aof: it is an append-only file"},
		"aof.manifest":   {"file appendonly.aof.1.base.rdb seq 1 type b\n", "aof.manifest:1: "},
		"dump.rdb.gz":    {"\x1f\x8b\x08\x00\x00\x00", "dump.rdb.gz: it has a zero byte"},
	} {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(c.content), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := whatServeReads(dir, []string{"--config", path}); !strings.Contains(got, c.want) || strings.Contains(got, "s3cret") {
			t.Errorf("%s: %.200s", name, got)
		}
	}
	if got := whatServeReads("", []string{"--config", dir}); !strings.Contains(got, "is a directory") {
		t.Errorf("a directory: %s", got)
	}
}

// Every line of a redis.conf becomes a flag, is handed to the node (which logs it if it has no effect),
// is refused, or is named in the log.
func TestNoLineIsIgnoredSilently(t *testing.T) {
	t.Parallel()
	draft, err := admin.NewDraft()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	read := func(text string, args ...string) string {
		path := filepath.Join(dir, "redis.conf")
		if err := os.WriteFile(path, []byte("bind 127.0.0.1\n"+text), 0o600); err != nil {
			t.Fatal(err)
		}
		return whatServeReads(dir, append([]string{"--config", path}, args...))
	}
	names := draft.Names()
	for name := range unsupportedLines {
		names = append(names, name)
	}
	// With these flags, lines that are otherwise refused are accepted.
	for _, args := range [][]string{nil, {"--requirepass", "x", "--join", "127.0.0.1:7379"}} {
		without := read("", args...)
		for _, name := range slices.DeleteFunc(slices.Clone(names), func(name string) bool { return name == "bind" }) {
			if got := read(name+" 77", args...); got == without {
				t.Errorf("%s 77, with the flags %q: nothing is set, and nothing is said", name, args)
			}
		}
	}
}

func TestMisspeltKeyGetsASuggestion(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	path := filepath.Join(dir, "node.toml")
	for key, want := range map[string]string{"requirepas": "requirepass", "data_dir": "data-dir"} {
		if err := os.WriteFile(path, []byte(key+` = "hunter2"`), 0o600); err != nil {
			t.Fatal(err)
		}
		got := whatServeReads(dir, []string{"--config", path})
		if !strings.Contains(got, ": did you mean "+want+"?") || strings.Contains(got, "hunter2") {
			t.Errorf("%s: %s", key, got)
		}
	}
}

// A prefix that a repeat replaced would leave its keys unprotected, without any sign.
func TestRepeatedStrictPrefixesAddUp(t *testing.T) {
	t.Parallel()
	const lines, list = "bind 127.0.0.1\nstrict-prefixes stock:\nstrict-prefixes lock:\n", `strict-prefixes = ["stock:", "lock:"]`
	for _, c := range []struct{ file, flags, want string }{
		{"", "--strict-prefixes stock: --strict-prefixes lock: --strict-prefixes=", "lock: stock:"},
		{lines, "", "lock: stock:"},
		{lines + `strict-prefixes ""`, "", "lock: stock:"},
		{list, "", "lock: stock:"},
		{lines, "--strict-prefixes job:", "job:"},
		{list, "--strict-prefixes job:", "job:"},
	} {
		path := filepath.Join(t.TempDir(), "node")
		if err := os.WriteFile(path, []byte(c.file), 0o600); err != nil {
			t.Fatal(err)
		}
		var s Settings
		fs := flag.NewFlagSet("serve", flag.ContinueOnError)
		s.Register(fs)
		err := ff.Parse(fs, append(strings.Fields(c.flags), "--config", path), s.Sources(fs)...)
		got := ""
		for _, p := range s.Node.GivenParameters() {
			if p.Name == "strict-prefixes" {
				got = p.Value
			}
		}
		if err != nil || got != c.want {
			t.Errorf("%q with the flags %q gives %q, %v", c.file, c.flags, got, err)
		}
	}
}

func TestMisspeltStrictPrefixesGetASuggestion(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	path := filepath.Join(dir, "redis.conf")
	if err := os.WriteFile(path, []byte("strict-prefix stock:"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := whatServeReads(dir, []string{"--config", path}); !strings.Contains(got, "did you mean strict-prefixes?") {
		t.Error(got)
	}
}
