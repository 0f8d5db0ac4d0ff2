package settings

import (
	"bytes"
	"errors"
	"flag"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/peterbourgon/ff/v3"
	"pgregory.net/rapid"
)

func TestEveryFlagOfServeHasItsPlaceInTheHelp(t *testing.T) {
	var s Settings
	fs := flag.NewFlagSet("serve", flag.ContinueOnError)
	s.Register(fs)
	grouped := map[string]int{}
	for _, g := range Groups {
		for _, name := range g.Flags {
			if fs.Lookup(name) == nil {
				t.Errorf("group %q names --%s, which is not a flag", g.Title, name)
			}
			grouped[name]++
		}
	}
	fs.VisitAll(func(f *flag.Flag) {
		if grouped[f.Name] != 1 {
			t.Errorf("--%s is in %d groups of the help, want 1", f.Name, grouped[f.Name])
		}
		// Only a switch has no argument: for any other flag, UnquoteUsage falls back on its type.
		if arg, text := flag.UnquoteUsage(f); arg != "" && !strings.HasPrefix(text, arg+" ") {
			t.Errorf("--%s: its usage does not begin with the argument in backquotes", f.Name)
		}
	})
}

// parseServe reads settings from a command line and a config file's text.
func parseServe(t *testing.T, file string, args ...string) (Settings, error) {
	t.Helper()
	if file != "" {
		path := filepath.Join(t.TempDir(), "dynaring.toml")
		if err := os.WriteFile(path, []byte(file), 0o600); err != nil {
			t.Fatal(err)
		}
		args = append(args, "--config", path)
	}
	var s Settings
	fs := flag.NewFlagSet("serve", flag.ContinueOnError)
	fs.SetOutput(&bytes.Buffer{})
	s.Register(fs)
	err := ff.Parse(fs, args, s.Sources(fs)...)
	s.Resolve(fs)
	return s, err
}

func TestCommandLineWinsOverEnvironmentOverFile(t *testing.T) {
	t.Setenv("DYNARING_W", "3")
	t.Setenv("DYNARING_R", "3")
	s, err := parseServe(t, `
n = 4
w = 4
r = 4
join = ["a:1", "b:2"]
protected-mode = false
max-value = "1MiB"
timeout = "2s"
`, "--r", "1")
	if err != nil {
		t.Fatal(err)
	}
	if notes := strings.Join(s.Notes, "\n"); len(s.Notes) != 2 || !strings.Contains(notes, "the line w has no effect") || !strings.Contains(notes, "DYNARING_R ") {
		t.Errorf("of lines without effect the log says %q", notes)
	}
	c := s.Node
	if c.N != 4 || c.W != 3 || c.R != 1 {
		t.Errorf("n, w, r = %d, %d, %d; want 4 from the file, 3 from the environment, 1 from the command line", c.N, c.W, c.R)
	}
	if got := strings.Join(c.Join, " "); got != "a:1 b:2" {
		t.Errorf("join = %q", got)
	}
	if c.ProtectedMode || c.MaxValue != 1<<20 || c.Timeout.Seconds() != 2 {
		t.Errorf("protected-mode %v, max-value %d, timeout %v", c.ProtectedMode, c.MaxValue, c.Timeout)
	}
	want := []string{"config", "join", "max-value", "n", "protected-mode", "r", "timeout", "w"}
	if got := slices.Sorted(maps.Keys(c.Explicit)); !slices.Equal(got, want) {
		t.Errorf("explicit = %v, want %v", got, want)
	}
}

// If N is smaller than the default quorums, R and W shrink with it.
func TestDefaultQuorumsFollowN(t *testing.T) {
	for _, c := range []struct {
		args       []string
		n, r, w    int
		wellFormed bool
	}{
		{[]string{"--n", "1"}, 1, 1, 1, true},
		{[]string{"--n", "5"}, 5, 2, 2, true},
		{[]string{"--n", "1", "--w", "2"}, 1, 1, 2, false},
	} {
		s, err := parseServe(t, "", c.args...)
		if err != nil {
			t.Fatal(err)
		}
		if got := s.Node; got.N != c.n || got.R != c.r || got.W != c.w {
			t.Errorf("%v: n, r, w = %d, %d, %d; want %d, %d, %d", c.args, got.N, got.R, got.W, c.n, c.r, c.w)
		}
		s.Node.Name = "n1"
		if err := s.Node.Validate(); (err == nil) != c.wellFormed {
			t.Errorf("%v: %v", c.args, err)
		}
	}
}

func TestConfigFileMistakesAreNamed(t *testing.T) {
	for file, want := range map[string]string{
		"n = ":                "not valid TOML",
		"nn = 3":              `"nn" not defined`,
		"n = \"many\"":        `"n"`,
		"[ring]\nn = 3":       "ring: write a string",
		"max-value = \"big\"": "64MiB",
	} {
		if _, err := parseServe(t, file); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: error %v, want it to contain %q", file, err, want)
		}
	}
}

func TestSizesPrintAsTheyAreRead(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		want := size(rapid.Int64Min(0).Draw(t, "size"))
		var got size
		if err := got.Set(want.String()); err != nil || got != want {
			t.Fatalf("%d printed as %s read as %d (%v)", int64(want), want.String(), int64(got), err)
		}
	})
	for text, want := range map[string]size{"7": 7, "7kb": 7 << 10, "7 MiB": 7 << 20, "2gib": 2 << 30} {
		var got size
		if err := got.Set(text); err != nil || got != want {
			t.Errorf("%q = %d (%v), want %d", text, got, err, want)
		}
	}
	for _, text := range []string{"", "-1", "1.5MiB", "MiB", "9999999999GiB"} {
		if new(size).Set(text) == nil {
			t.Errorf("%q is taken for a size", text)
		}
	}
}

// dynaring local hands each flag to its nodes as one text, so repeated flags have to survive that.
func TestRepeatedFlagsAsOneText(t *testing.T) {
	t.Parallel()
	var given, passed Settings
	from, to := flag.NewFlagSet("", flag.ContinueOnError), flag.NewFlagSet("", flag.ContinueOnError)
	given.Register(from)
	passed.Register(to)
	err := from.Parse([]string{
		"--redis-config", `save ""`, "--redis-config", "timeout 9", "--acl-user", "ann on >a,b", "--acl-user", "bob off",
	})
	from.Visit(func(f *flag.Flag) { err = errors.Join(err, to.Set(f.Name, f.Value.String())) })
	if err != nil || !reflect.DeepEqual(given.Node, passed.Node) {
		t.Errorf("got %v and %v, %v", passed.Node.RedisConfig, passed.Node.Users, err)
	}
}
