package main

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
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

// The nodes of this fleet are shells. The test checks which of them are started again, what
// the user is told, and that nothing is left running.
func TestFleetStartsAgainWhoDies(t *testing.T) {
	runtime.LockOSThread() // the children die with the thread that started them
	defer runtime.UnlockOSThread()
	dir := t.TempDir()
	var told lockedBuffer
	f := newFleet("/bin/sh", told.say)
	f.pause = time.Millisecond
	for name, script := range map[string]string{
		"n1": "trap 'echo bye; exit 0' TERM; echo up; while :; do sleep 0.05; done",
		"n2": "echo a line; echo no such thing; exit 3",
		"n3": "exit 0",
		"n6": "echo the data directory is gone; exit 1",
		"n5": "echo n5 has left the cluster, at noon; exit 0",
		"n4": "if [ -e second ]; then echo up; exec sleep 1000; fi; touch second; kill -9 $$",
	} {
		c := &child{name: name, args: []string{"-c", "cd " + dir + "; " + script}, env: os.Environ(),
			log: filepath.Join(dir, name+".log"), byHand: "start " + name}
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
			if !f.given("n2") && !f.given("n3") && !f.given("n5") && !f.given("n6") && log("n1") == "up\n" && log("n4") == "up\n" {
				return
			}
		}
	}()
	if err := f.attend(ctx); err != nil {
		t.Error(err)
	}
	for _, want := range []string{
		"n2 has died (exit status 3: no such thing) and is started again\n",
		fmt.Sprintf("n2 has died %d times in a row", restartLimit+1),
		"a line\nno such thing\n", "start n2\n",
		"n3 was asked to stop, and has. This starts it again, on its own: SHUTDOWN stops it then, not Ctrl-C here.\n  start n3\n",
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

// A hangup is for the nodes, which reload their settings; but when the terminal is gone, and with it
// Ctrl-C, the nodes stop.
func TestFleetPassesHangupsOn(t *testing.T) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	f := newFleet("/bin/sh", func(string, ...any) {})
	signals, log := make(chan os.Signal), filepath.Join(t.TempDir(), "log")
	text := func() string { b, _ := os.ReadFile(log); return string(b) }
	f.hangups, f.deserted = signals, func() bool { return strings.Contains(text(), "again") }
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
	if err := f.attend(t.Context()); err != nil || text() != "up\nagain\nbye\n" {
		t.Errorf("%v, n1 logged %q", err, text())
	}
}

// A fleet ends when none of its nodes is left.
func TestFleetEndsWithItsLastNode(t *testing.T) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	f := newFleet("/bin/sh", func(string, ...any) {})
	if err := f.start(&child{name: "n1", args: []string{"-c", "exit 0"}, log: filepath.Join(t.TempDir(), "log")}); err != nil {
		t.Fatal(err)
	}
	if err := f.attend(t.Context()); err == nil {
		t.Error("it goes on without a node")
	}
}

// The user is told once that a node cannot serve, and once that it is up again.
func TestWatcherTellsNews(t *testing.T) {
	var told lockedBuffer
	f := newFleet("", told.say)
	c := &child{name: "n1"}
	c.alive.Store(true)
	f.children = []*child{c}
	w := &watcher{nodes: f, say: told.say, sights: map[string]*sight{"n1": {starts: 1}}}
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
		w.look("n1", look.starts, look.err)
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

func TestQuoted(t *testing.T) {
	for word, want := range map[string]string{"a/b-c.d_1:2,3=4": "a/b-c.d_1:2,3=4", "": "''", "a b": "'a b'", "it's": `'it'\''s'`} {
		if got := quoted(word); got != want {
			t.Errorf("%q is written as %s, want %s", word, got, want)
		}
	}
}

// The line that adds a node to a local cluster is one that serve takes, for ports that are free.
func TestGreetSaysHowANodeIsAdded(t *testing.T) {
	o := localOptions{nodes: 3, port: 7001, dir: "data"}
	o.serve.register(flag.NewFlagSet("", flag.ContinueOnError))
	configs, err := o.configs()
	if err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	app{stdout: &out}.greet(configs, o, nil)
	_, line, _ := strings.Cut(out.String(), "Add a node:")
	line, _, _ = strings.Cut(line, "\n")
	_, args, ok := strings.Cut(line, " serve ")
	var s settings
	fs := flag.NewFlagSet("", flag.ContinueOnError)
	s.register(fs)
	if err := fs.Parse(strings.Fields(args)); !ok || err != nil {
		t.Fatalf("%q: %v", line, err)
	}
	s.remember(fs)
	added, err := s.node.Complete()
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
