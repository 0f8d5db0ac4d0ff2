package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"maps"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/peterbourgon/ff/v3"
	"github.com/rogpeppe/go-internal/testscript"
	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/cmd/internal/node/config"
)

func TestMain(m *testing.M) {
	// `local` starts its nodes as this very program: under test, too, that must
	// be a node, and never the tests once more.
	if len(os.Args) > 1 && os.Args[1] == "serve" {
		main()
		return
	}
	testscript.Main(m, map[string]func(){"dynaring": main})
}

// TestScripts runs the command line as its user does.
func TestScripts(t *testing.T) {
	testscript.Run(t, testscript.Params{Dir: "testdata/script", RequireExplicitExec: true})
}

func TestEveryFlagOfServeHasItsPlaceInTheHelp(t *testing.T) {
	var s settings
	fs := flag.NewFlagSet("serve", flag.ContinueOnError)
	s.register(fs)
	grouped := map[string]int{}
	for _, g := range serveGroups {
		for _, name := range g.flags {
			if fs.Lookup(name) == nil {
				t.Errorf("group %q names --%s, which is no flag", g.title, name)
			}
			grouped[name]++
		}
	}
	fs.VisitAll(func(f *flag.Flag) {
		if grouped[f.Name] != 1 {
			t.Errorf("--%s is in %d groups of the help, want 1", f.Name, grouped[f.Name])
		}
		if arg, text := flag.UnquoteUsage(f); !strings.HasPrefix(text, arg+" ") {
			t.Errorf("--%s: its usage does not begin with the argument in backquotes", f.Name)
		}
	})
	for _, name := range perNode {
		if fs.Lookup(name) == nil {
			t.Errorf("perNode names --%s, which is no flag of serve", name)
		}
	}
}

// parseServe reads settings from a command line and a config file's text.
func parseServe(t *testing.T, file string, args ...string) (settings, error) {
	t.Helper()
	if file != "" {
		path := filepath.Join(t.TempDir(), "dynaring.toml")
		if err := os.WriteFile(path, []byte(file), 0o600); err != nil {
			t.Fatal(err)
		}
		args = append(args, "--config", path)
	}
	var s settings
	fs := flag.NewFlagSet("serve", flag.ContinueOnError)
	fs.SetOutput(&bytes.Buffer{})
	s.register(fs)
	err := ff.Parse(fs, args, s.sources(fs)...)
	s.remember(fs)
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
	if notes := strings.Join(s.notes, "\n"); len(s.notes) != 2 || !strings.Contains(notes, "the line w has no effect") || !strings.Contains(notes, "DYNARING_R ") {
		t.Errorf("of lines without effect the log says %q", notes)
	}
	c := s.node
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

// With fewer copies than the default quorums, the quorums become smaller by themselves.
func TestQuorumsThatNobodySetFollowN(t *testing.T) {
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
		if got := s.node; got.N != c.n || got.R != c.r || got.W != c.w {
			t.Errorf("%v: n, r, w = %d, %d, %d; want %d, %d, %d", c.args, got.N, got.R, got.W, c.n, c.r, c.w)
		}
		s.node.Name = "n1"
		if err := s.node.Validate(); (err == nil) != c.wellFormed {
			t.Errorf("%v: %v", c.args, err)
		}
	}
}

func TestConfigFileMistakesAreNamed(t *testing.T) {
	for file, want := range map[string]string{
		"n = ":                "no TOML",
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

func TestLocalNodesShareNoPortAndNoFolder(t *testing.T) {
	o := localOptions{nodes: 20, port: 7001, dir: "d"}
	o.serve.node = config.Default()
	configs, err := o.configs()
	if err != nil {
		t.Fatal(err)
	}
	seen := map[string]string{}
	for i, c := range configs {
		for _, v := range []string{c.Name, c.Addr, c.ClusterAddr, c.PeerAddr, c.GossipAddr, c.HTTPAddr, c.DataDir} {
			if other, ok := seen[v]; ok {
				t.Errorf("%s and %s share %s", other, c.Name, v)
			}
			seen[v] = c.Name
		}
		if !slices.Equal(c.Join, configs[0].Join) || c.Join[i] != c.GossipAddr {
			t.Errorf("%s joins %v", c.Name, c.Join)
		}
	}
	// A node's own flags are all on its command line, whatever the environment says.
	for _, name := range perNode {
		if !slices.ContainsFunc(serveArgs(configs[1]), func(arg string) bool { return strings.HasPrefix(arg, "--"+name+"=") }) {
			t.Errorf("--%s is left to the environment", name)
		}
	}
}

func TestChildEnvHidesOurOwnSettings(t *testing.T) {
	got := childEnv([]string{"PATH=/bin", "DYNARING_NAME=x", "DYNARING_N=7"}, []string{"DYNARING_N=3"})
	if want := []string{"PATH=/bin", "DYNARING_N=3"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// Variables that have our prefix but belong to no flag are refused, except for those that
// other programs make for a service of this name.
func TestUnknownVariables(t *testing.T) {
	known := []string{"DYNARING_N", "DYNARING_DATA_DIR"}
	fine := []string{"PATH=/bin", "DYNARING_N=3", "DYNARING_DATA_DIR=d", "DYNARING=x", "DYNARING_TEST_CLIENTS=required",
		"DYNARING_SERVICE_HOST=10.0.0.1", "DYNARING_SERVICE_PORT_REDIS=6379", "DYNARING_PORT=tcp://10.0.0.1:6379",
		"DYNARING_PORT_6379_TCP_ADDR=10.0.0.1", "DYNARING_0_PORT_6379_TCP=tcp://10.0.0.1:6379"}
	if err := unknownVariables(fine, known); err != nil {
		t.Error(err)
	}
	for _, line := range []string{"DYNARING_DATADIR=d", "DYNARING_n=3", "DYNARING_IMPORT=x", "DYNARING_"} {
		name, _, _ := strings.Cut(line, "=")
		if err := unknownVariables(append(fine, line), known); err == nil || !strings.Contains(err.Error(), name+",") {
			t.Errorf("%s: got %v", line, err)
		}
	}
}

func TestTableLeavesEmptyColumnsOut(t *testing.T) {
	rows, err := records([]any{
		[]any{"name", "n1", "zone", "", "slots", int64(16384), "peers", []any{"n2", "n3"}},
		[]any{"name", "n2", "zone", "", "slots", nil},
	})
	if err != nil {
		t.Fatal(err)
	}
	var b bytes.Buffer
	if err := table(&b, rows); err != nil {
		t.Fatal(err)
	}
	want := "NAME  SLOTS  PEERS\nn1    16384  n2,n3\nn2    -      -\n"
	if b.String() != want {
		t.Errorf("got\n%swant\n%s", b.String(), want)
	}
}

func TestTablePutsWideColumnsLast(t *testing.T) {
	long := strings.Repeat("0-1,", 20)
	rows, err := records([]any{[]any{"kind", "ready", "detail", long, "name", "n1"}})
	if err != nil {
		t.Fatal(err)
	}
	var b bytes.Buffer
	if err := table(&b, rows); err != nil {
		t.Fatal(err)
	}
	if want := "KIND   NAME  DETAIL\nready  n1    " + long + "\n"; b.String() != want {
		t.Errorf("got\n%swant\n%s", b.String(), want)
	}
}

func TestRunExplainsInOneParagraph(t *testing.T) {
	var stdout, stderr bytes.Buffer
	code := run(context.Background(), []string{"serve", "--n", "0", "--durability", "never"}, &stdout, &stderr)
	if code != 1 || stdout.Len() > 0 {
		t.Errorf("exit code %d, stdout %q", code, stdout.String())
	}
	if got := stderr.String(); strings.Contains(got, "\n\n") || !strings.Contains(got, "--n 0") || !strings.Contains(got, "--durability \"never\"") {
		t.Errorf("stderr:\n%s", got)
	}
}

// An error of a node is printed with the flag that helps.
func TestExplainNamesTheFlagThatHelps(t *testing.T) {
	for said, want := range map[string]string{
		"n1:7001: NOAUTH Authentication required.":                                            "n1:7001: a password is needed: give it as DYNARING_PASS, or with --pass",
		"127.0.0.1:6379: dial tcp 127.0.0.1:6379: connect: connection refused":                "nobody answers at 127.0.0.1:6379, which is asked unless -a HOST:PORT names another node",
		"127.0.0.1:6379: ERR unknown command 'DCLUSTER', with args beginning with: 'STATUS' ": "127.0.0.1:6379: this is no node of dynaring: name one with -a HOST:PORT",
		"127.0.0.1:8001: EOF": "127.0.0.1:8001: no answer to a client: is this the port of a node's --addr?",
		"127.0.0.1:7001: dial tcp 127.0.0.1:7001: connect: connection refused": "127.0.0.1:7001: connection refused: no node runs there; ask another one with -a HOST:PORT",
		"h:7001: read tcp 10.0.0.1:50000->10.0.0.2:7001: i/o timeout":          "h:7001: no answer (i/o timeout): the node may be frozen, its machine down, or the network cut; ask another one with -a HOST:PORT",
		"h:7001: dial tcp 10.0.0.2:7001: connect: no route to host":            "h:7001: no answer (no route to host): the node may be frozen, its machine down, or the network cut; ask another one with -a HOST:PORT",
	} {
		if got := explain(errors.New(said)); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

// TestConfigurationDocument keeps docs/configuration.md complete.
func TestConfigurationDocument(t *testing.T) {
	text, err := os.ReadFile("../../docs/configuration.md")
	if err != nil {
		t.Fatal(err)
	}
	var s settings
	fs := flag.NewFlagSet("serve", flag.ContinueOnError)
	s.register(fs)
	fs.VisitAll(func(f *flag.Flag) {
		row := regexp.MustCompile("(?m)^\\|[^|]*`--" + f.Name + "`[^|]*\\|([^|]*)\\|").FindSubmatch(text)
		if row == nil {
			t.Errorf("--%s has no row", f.Name)
			return
		}
		if !strings.Contains(strings.ToLower(string(row[1])), strings.ToLower(f.DefValue)) {
			t.Errorf("--%s: the row says default %q, it is %s", f.Name, row[1], f.DefValue)
		}
	})
}

// Where another program has one of the ports, no node is started: with two
// clusters on the same ports, nodes of the one would join the other.
func TestLocalWantsItsPortsFree(t *testing.T) {
	var s settings
	s.register(flag.NewFlagSet("", flag.ContinueOnError))
	// Below the ports that the kernel hands out, so that nobody gets one of
	// the derived ports meanwhile.
	port := 11000
	for ; ; port += 7 {
		configs, err := localOptions{nodes: 3, port: port - 1, serve: s}.configs()
		if err != nil {
			t.Fatal(err)
		}
		if portsFree(configs) == nil {
			break
		}
	}
	taken, err := net.Listen("tcp", net.JoinHostPort(localHost, strconv.Itoa(port)))
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	for what, o := range map[string]localOptions{
		"n1's --addr":        {nodes: 1, port: port, serve: s},
		"n2's --addr":        {nodes: 2, port: port - 1, serve: s},
		"n1's --gossip-addr": {nodes: 1, port: port - 1000, serve: s},
	} {
		configs, err := o.configs()
		if err != nil {
			t.Fatal(err)
		}
		if err := portsFree(configs); err == nil || !strings.Contains(err.Error(), what) || !strings.Contains(err.Error(), "--port") {
			t.Errorf("%s: got %v", what, err)
		}
	}
	taken.Close()
	configs, err := localOptions{nodes: 1, port: port, serve: s}.configs()
	if err == nil {
		err = portsFree(configs)
	}
	if err != nil {
		t.Error(err)
	}
}
