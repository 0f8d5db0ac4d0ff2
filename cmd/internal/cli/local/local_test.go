package local

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/cli/serve"
	"github.com/dynaring/dynaring/cmd/internal/cli/settings"
	"github.com/dynaring/dynaring/cmd/internal/node/config"
)

// lockedBuffer is a buffer that is read while others write.
type lockedBuffer struct {
	mu sync.Mutex
	b  strings.Builder
}

func (l *lockedBuffer) say(format string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	fmt.Fprintf(&l.b, format+"\n", args...)
}

func (l *lockedBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// The nodes of this test are shells. It checks which of them are restarted, what the user is
// told, and that nothing is left running.
func TestSupervisorRestartsCrashedNodes(t *testing.T) {
	runtime.LockOSThread() // the children die with the thread that started them
	defer runtime.UnlockOSThread()
	dir := t.TempDir()
	var told lockedBuffer
	f := newSupervisor("/bin/sh", told.say)
	f.pause = time.Millisecond
	for name, script := range map[string]string{
		"n1": "trap 'echo bye; exit 0' TERM; echo up; while :; do sleep 0.05; done",
		"n2": "echo a line; echo no such thing; exit 3",
		"n3": "exit 0",
		"n6": "exit " + strconv.Itoa(serve.ExitDataGone),
		"n5": "echo n5 has left the cluster, at noon; exit 0",
		"n4": "if [ -e second ]; then echo up; exec sleep 1000; fi; touch second; kill -9 $$",
	} {
		c := &child{name: name, args: []string{"-c", "cd " + dir + "; " + script}, env: os.Environ(),
			log: filepath.Join(dir, name+".log"), manualCommand: "start " + name}
		if err := f.start(c); err != nil {
			t.Fatal(err)
		}
	}
	log := func(name string) string {
		text, _ := os.ReadFile(f.child(name).log)
		return string(text)
	}
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		defer cancel()
		for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(time.Millisecond) {
			if !f.supervised("n2") && !f.supervised("n3") && !f.supervised("n5") && !f.supervised("n6") && log("n1") == "up\n" && log("n4") == "up\n" {
				return
			}
		}
	}()
	if err := f.supervise(ctx); err != nil {
		t.Error(err)
	}
	for _, want := range []string{
		"n2 has died (exit status 3: no such thing) and is started again\n",
		fmt.Sprintf("n2 has died %d times in a row", restartLimit+1),
		"a line\nno such thing\n", "start n2\n",
		"n3 has stopped, as it was asked to. To restart it, run this in another terminal (then stop it with SHUTDOWN):\n  start n3\n",
		"n4 has died (signal: killed) and is started again\n",
		"n6 has stopped, as its data directory is gone.",
	} {
		if !strings.Contains(told.String(), want) {
			t.Errorf("it does not say %q:\n%s", want, told.String())
		}
	}
	if strings.Contains(told.String(), "start n5") || !strings.Contains(told.String(), "n5 has left the cluster\n") {
		t.Errorf("it does not say that n5 has left for good:\n%s", told.String())
	}
	if got := log("n1"); got != "up\nbye\n" {
		t.Errorf("n1 logged %q, want that it stopped cleanly", got)
	}
	if n := f.started("n2"); n <= restartLimit || f.started("n3") != 1 {
		t.Errorf("n2 was started %d times, n3 %d times", n, f.started("n3"))
	}
}

// SIGHUP is forwarded to the nodes, which reload their settings. But if the terminal is gone,
// and with it Ctrl-C, the nodes are stopped.
func TestSupervisorForwardsHangups(t *testing.T) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	// Under nohup the shell would inherit an ignored SIGHUP, which it cannot trap.
	ours := make(chan os.Signal, 1)
	signal.Notify(ours, syscall.SIGHUP)
	defer signal.Stop(ours)
	f := newSupervisor("/bin/sh", func(string, ...any) {})
	signals, log := make(chan os.Signal), filepath.Join(t.TempDir(), "log")
	text := func() string { b, _ := os.ReadFile(log); return string(b) }
	f.hangups, f.terminalGone = signals, func() bool { return strings.Contains(text(), "again") }
	script := "trap 'echo again' HUP; trap 'echo bye; exit 0' TERM; echo up; while :; do sleep 0.05; done"
	if err := f.start(&child{name: "n1", args: []string{"-c", script}, log: log}); err != nil {
		t.Fatal(err)
	}
	go func() {
		for _, seen := range []string{"up", "again"} {
			for end := time.Now().Add(time.Minute); !strings.Contains(text(), seen) && time.Now().Before(end); time.Sleep(time.Millisecond) {
			}
			signals <- syscall.SIGHUP
		}
	}()
	if err := f.supervise(t.Context()); err != nil || text() != "up\nagain\nbye\n" {
		t.Errorf("%v, n1 logged %q", err, text())
	}
}

// The supervisor ends when no node is left.
func TestSupervisorEndsWithItsLastNode(t *testing.T) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	f := newSupervisor("/bin/sh", func(string, ...any) {})
	if err := f.start(&child{name: "n1", args: []string{"-c", "exit 0"}, log: filepath.Join(t.TempDir(), "log")}); err != nil {
		t.Fatal(err)
	}
	if err := f.supervise(t.Context()); err == nil {
		t.Error("it goes on without a node")
	}
}

// The user is told once that a node cannot serve, and once that it is up again.
func TestWatcherReportsChanges(t *testing.T) {
	var told lockedBuffer
	f := newSupervisor("", told.say)
	c := &child{name: "n1"}
	c.alive.Store(true)
	f.children = []*child{c}
	w := &watcher{nodes: f, say: told.say, states: map[string]*nodeState{"n1": {starts: 1}}}
	no := fmt.Errorf("disk full")
	for _, look := range []struct {
		starts int64
		err    error
		want   string
	}{
		{1, nil, ""}, {1, no, ""}, {1, no, ""}, {1, nil, ""}, // it was short
		{1, no, ""}, {1, no, ""}, {1, no, "n1 cannot serve: disk full\n"}, {1, no, ""}, {1, nil, "n1 is up again\n"}, {1, nil, ""},
		{2, nil, "n1 is up again\n"}, // it died in between
	} {
		before := told.String()
		w.reportChange("n1", look.starts, look.err)
		if got := strings.TrimPrefix(told.String(), before); got != look.want {
			t.Errorf("%+v: it says %q", look, got)
		}
	}
}

func TestLastLinesAndFullLogs(t *testing.T) {
	path := filepath.Join(t.TempDir(), "logs", "n1.log")
	write := func(text string) {
		f, err := openLog(path)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		if _, err := f.WriteString(text); err != nil {
			t.Fatal(err)
		}
	}
	write("1\n2\n")
	write("3\n")
	if got := lastLines(path, 2); got != "2\n3" {
		t.Errorf("the last lines are %q", got)
	}
	write(strings.Repeat("x", maxLog))
	write("new\n")
	if got := lastLines(path, 2); got != "new" {
		t.Errorf("after a full log was put aside there is %q", got)
	}
	if info, err := os.Stat(path + ".old"); err != nil || info.Size() < maxLog {
		t.Errorf("what was put aside: %v, %v", info, err)
	}
}

// The printed command that adds a node to a local cluster is valid for serve, and uses free
// ports.
func TestWelcomeSaysHowANodeIsAdded(t *testing.T) {
	o := options{nodes: 3, port: 7001, dir: "data"}
	o.serve.Register(flag.NewFlagSet("", flag.ContinueOnError))
	configs, err := o.configs()
	if err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	runner{Stdout: &out}.printWelcome(configs, o, false, nil)
	_, line, _ := strings.Cut(out.String(), "Add a node:")
	line, _, _ = strings.Cut(line, "\n")
	_, args, ok := strings.Cut(line, " serve ")
	var s settings.Settings
	fs := flag.NewFlagSet("", flag.ContinueOnError)
	s.Register(fs)
	if err := fs.Parse(strings.Fields(args)); !ok || err != nil {
		t.Fatalf("%q: %v", line, err)
	}
	s.Resolve(fs)
	added, err := s.Node.Complete()
	if err != nil || added.Validate() != nil || added.Name != "n4" || !slices.Equal(added.Join, configs[0].Join) {
		t.Errorf("%q: %v, %v", line, err, added.Validate())
	}
	taken := map[string]bool{}
	for _, c := range append(configs, added) {
		for _, l := range c.Listeners() {
			if taken[l.Addr] {
				t.Errorf("%s is taken already", l.Addr)
			}
			taken[l.Addr] = true
		}
	}
}

func TestLocalNodesShareNoPortAndNoFolder(t *testing.T) {
	o := options{nodes: 20, port: 7001, dir: "d"}
	o.serve.Node = config.Default()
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

// If another program uses one of the ports, no node is started: with two clusters on the same
// ports, nodes would join the wrong cluster.
func TestLocalWantsItsPortsFree(t *testing.T) {
	var s settings.Settings
	s.Register(flag.NewFlagSet("", flag.ContinueOnError))
	// Below the ephemeral range, so that no connection takes one of the derived ports
	// meanwhile.
	port := 11000
	for ; ; port += 7 {
		configs, err := options{nodes: 3, port: port - 1, serve: s}.configs()
		if err != nil {
			t.Fatal(err)
		}
		if checkPortsFree(configs) == nil {
			break
		}
	}
	taken, err := net.Listen("tcp", net.JoinHostPort(host, strconv.Itoa(port)))
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	for what, o := range map[string]options{
		"n1's --addr":        {nodes: 1, port: port, serve: s},
		"n2's --addr":        {nodes: 2, port: port - 1, serve: s},
		"n1's --gossip-addr": {nodes: 1, port: port - 1000, serve: s},
	} {
		configs, err := o.configs()
		if err != nil {
			t.Fatal(err)
		}
		if err := checkPortsFree(configs); err == nil || !strings.Contains(err.Error(), what) || !strings.Contains(err.Error(), "--port") {
			t.Errorf("%s: got %v", what, err)
		}
	}
	taken.Close()
	configs, err := options{nodes: 1, port: port, serve: s}.configs()
	if err == nil {
		err = checkPortsFree(configs)
	}
	if err != nil {
		t.Error(err)
	}
}

// A cache of 0 bytes is a mistake, and does not mean the default size.
func TestZeroCacheIsRefused(t *testing.T) {
	o := options{nodes: 3, port: 7001, dir: "data"}
	fs := flag.NewFlagSet("", flag.ContinueOnError)
	o.serve.Register(fs)
	if err := fs.Parse([]string{"--cache", "0"}); err != nil {
		t.Fatal(err)
	}
	if configs, err := o.configs(); err == nil {
		t.Errorf("local takes %d bytes", configs[0].CacheBytes)
	}
}

func TestPerNodeFlagsExist(t *testing.T) {
	var s settings.Settings
	fs := flag.NewFlagSet("serve", flag.ContinueOnError)
	s.Register(fs)
	for _, name := range perNode {
		if fs.Lookup(name) == nil {
			t.Errorf("perNode names --%s, which is not a flag of serve", name)
		}
	}
}

// A --port is not refused because its Sentinel ports are too high, or in use.
func TestSentinelPortsGiveWay(t *testing.T) {
	t.Parallel()
	high := options{nodes: 3, port: 55533, dir: "d"}
	high.serve.Node, high.sentinelOffset = config.Default(), high.freeSentinelOffset()
	if _, err := high.configs(); err != nil {
		t.Error(err)
	}
	taken, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	o := options{nodes: 3, port: taken.Addr().(*net.TCPAddr).Port - sentinelOffsets[0] - 1}
	if o.freeSentinelOffset() == sentinelOffsets[0] {
		t.Errorf("n2 is given the port of %s", taken.Addr())
	}
}
