package blackbox

import (
	"bufio"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// sentinelLibrary is a program in testdata/clients that works through Sentinel, with the settings
// of docs/guide/sentinel.md. Its last argument is its sentinelSettings. Ten times a second, until
// it is killed, it adds the next number N to a set, or sends it to a job queue. It prints
// "acked N" or "failed REASON", and the worker of a job queue prints "done N". Those in
// JavaScript and PHP also read from the nodes that SENTINEL REPLICAS lists.
type sentinelLibrary struct {
	name    string
	command []string
	// blocks is the time-out of the blocking command in which a worker waits; 0: no job queue.
	blocks time.Duration
	// mayLose is how many jobs a worker may lose with its connection.
	mayLose int
}

// sentinelSettings tell a program how to connect.
type sentinelSettings struct {
	Sentinels []sentinelAddr `json:"sentinels"`
	Username  string         `json:"username"`
	Password  string         `json:"password"`
	CA        string         `json:"ca"`  // the certificate file to trust; "": no TLS
	Key       string         `json:"key"` // the set, or the prefix of a job queue
}

type sentinelAddr struct {
	Host string `json:"host"`
	Port int    `json:"port"`
}

func sentinelLibraries(t *testing.T) []sentinelLibrary {
	t.Helper()
	at := func(file string) string { return filepath.Join(root, "testdata", "clients", file) }
	python := needClient(t, "/usr/bin/python3", "-c", "import celery, redis")
	node := needClient(t, "node", "--input-type=module", "-e", "import 'ioredis'; import 'redis'; import 'bullmq'")
	ruby := needClient(t, "ruby", "-e", "require 'redis'")
	php := needClient(t, "php", "-r", "require 'Predis/Autoloader.php';")
	inGo := filepath.Join(t.TempDir(), "sentinel")
	if out, err := exec.Command("go", "build", "-o", inGo, at("go/failover.go")).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return []sentinelLibrary{
		{name: "redis-py", command: []string{python, at("py/failover.py")}},
		{name: "ioredis", command: []string{node, at("js/failover.mjs"), "ioredis"}},
		{name: "node-redis", command: []string{node, at("js/failover.mjs"), "node-redis"}},
		{name: "go-redis", command: []string{inGo, "go-redis"}},
		{name: "rueidis", command: []string{inGo, "rueidis"}},
		{name: "redis-rb", command: []string{ruby, at("ruby/failover.rb")}},
		{name: "Predis", command: []string{php, at("php/failover.php")}},
		{name: "BullMQ", command: []string{node, at("js/failover.mjs"), "bullmq"}, blocks: time.Second},
		// Celery pops a task before it records it as unacknowledged, and the four tasks that it
		// prefetches come back only after the visibility timeout.
		{name: "Celery", command: []string{python, at("py/sentinel_tasks.py")}, blocks: time.Second, mayLose: 5},
	}
}

// sentinelApp is a running sentinelLibrary.
type sentinelApp struct {
	sentinelLibrary
	load   *load
	key    string
	exited chan struct{}

	mu    sync.Mutex
	lines []printedLine
}

// printedLine is a line of a program's output.
type printedLine struct {
	at         time.Duration
	kind, rest string // the first word, and what follows it
}

func (p printedLine) String() string {
	return fmt.Sprintf("%v %s %s", p.at.Round(time.Millisecond), p.kind, p.rest)
}

type sentinelApps []*sentinelApp

// startSentinelApps runs each library twice on the clients' host: in plain text as the default
// user, and with TLS as sentinelUser. Their lists of Sentinels begin with the given node.
func startSentinelApps(l *load, libraries []sentinelLibrary, first *server, ca string) (apps sentinelApps) {
	l.t.Helper()
	sentinels := func(port int) (addrs []sentinelAddr) {
		at := slices.Index(l.c.nodes, first)
		for _, s := range slices.Concat(l.c.nodes[at:], l.c.nodes[:at]) {
			addrs = append(addrs, sentinelAddr{s.host, port})
		}
		return addrs
	}
	plain := sentinelSettings{Sentinels: sentinels(labSentinelPort), Password: labPass}
	secure := sentinelSettings{Sentinels: sentinels(labTLSSentinelPort), Username: "app", Password: "secret", CA: ca}
	for _, library := range libraries {
		apps = append(apps, startSentinelApp(l, library, plain))
		library.name += "+TLS"
		apps = append(apps, startSentinelApp(l, library, secure))
	}
	return apps
}

// startSentinelApp runs a program until the test ends.
func startSentinelApp(l *load, library sentinelLibrary, settings sentinelSettings) *sentinelApp {
	t := l.t
	t.Helper()
	a := &sentinelApp{sentinelLibrary: library, load: l, key: "app:" + library.name, exited: make(chan struct{})}
	settings.Key = a.key
	encoded, err := json.Marshal(settings)
	if err != nil {
		t.Fatal(err)
	}
	output, input, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer input.Close()
	// With a process group of its own, the processes that it forks can be killed with it.
	cmd := exec.Command("setsid", slices.Concat(library.command, []string{string(encoded)})...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = t.TempDir(), input, input
	// Python would parse all of the system's certificates for each connection.
	cmd.Env = append(os.Environ(), "SSL_CERT_FILE="+os.DevNull)
	started := make(chan error, 1)
	var running sync.WaitGroup
	running.Go(func() {
		_ = l.c.n(1).from.Run(cmd, func(err error) { started <- err }) // it never ends by itself
		close(a.exited)
	})
	if err := <-started; err != nil {
		t.Fatal(err)
	}
	running.Go(func() { a.record(output) })
	t.Cleanup(func() {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
		_ = cmd.Process.Kill()
		output.Close()
		running.Wait()
	})
	return a
}

// record keeps each line of the output with the time of its arrival.
func (a *sentinelApp) record(output *os.File) {
	for lines := bufio.NewScanner(output); lines.Scan(); {
		kind, rest, _ := strings.Cut(lines.Text(), " ")
		a.mu.Lock()
		a.lines = append(a.lines, printedLine{a.load.h.since(), kind, rest})
		a.mu.Unlock()
	}
}

// printed returns the lines of a kind from a time on.
func (a *sentinelApp) printed(kind string, since time.Duration) []printedLine {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(a.lines), func(p printedLine) bool { return p.kind != kind || p.at < since })
}

// progress returns the kinds of lines that show that the program works.
func (a *sentinelApp) progress() []string {
	if a.blocks > 0 {
		return []string{"acked", "done"}
	}
	return []string{"acked"}
}

// shownComplaints is how many lines of a program's errors a failed test prints.
const shownComplaints = 40

// complaints returns the last lines that are not progress.
func (a *sentinelApp) complaints() string {
	a.mu.Lock()
	defer a.mu.Unlock()
	var lines []string
	for _, p := range a.lines {
		if p.kind != "" && !slices.Contains(a.progress(), p.kind) { // not the frames of a stack trace
			lines = append(lines, p.String())
		}
	}
	return strings.Join(lines[max(0, len(lines)-shownComplaints):], "\n")
}

// waitForProgress waits until every program has worked for two seconds from now on: as long as
// its longest time-out, which may still fire for a connection that is gone.
func (apps sentinelApps) waitForProgress(when string) {
	const rounds = 20
	t, now := apps[0].load.t, apps[0].load.h.since()
	t.Helper()
	for _, a := range apps {
		eventually(t, a.name+" works "+when, func() error {
			select {
			case <-a.exited:
				t.Fatalf("%s has ended:\n%s", a.name, a.complaints())
			default:
			}
			for _, kind := range a.progress() {
				if n := len(a.printed(kind, now)); n < rounds {
					return fmt.Errorf("%d are %s since %v:\n%s", n, kind, now, a.complaints())
				}
			}
			return nil
		})
	}
}

// wantPausesWithin fails the test if a pause in the program's progress is tooSlow for limit, not
// counting stalls of the machine. It returns the longest pause, stalls included.
func (a *sentinelApp) wantPausesWithin(p period, limit time.Duration) (longest time.Duration) {
	a.load.t.Helper()
	for _, kind := range a.progress() {
		last := p.start
		for _, line := range a.printed(kind, p.start) {
			pause, stalled := line.at-last, a.load.stalls.stalledDuring(period{start: last, end: line.at}, aftermath)
			if tooSlow(a.load.t, pause-stalled, limit) {
				a.load.t.Errorf("%s, from %v on: %s: nothing is %s for %v (the machine stalled for %v), over the bound of %v:\n%s",
					p.name, p.start, a.name, kind, pause, stalled, limit, a.complaints())
			}
			longest = max(longest, pause)
			if last = line.at; last > p.end {
				break
			}
		}
	}
	return longest
}

// wantNoErrors fails the test if the program saw an error that no freeze of the machine excuses.
func (a *sentinelApp) wantNoErrors(p period) {
	a.load.t.Helper()
	for _, line := range a.printed("failed", p.start) {
		switch {
		case line.at >= p.end:
		case a.load.stalls.froze(line.at-clientTimeout, line.at):
			skipCheck(a.load.t, machineFroze)
		default:
			a.load.t.Errorf("%s, from %v on: %s: %v", p.name, p.start, a.name, line)
		}
	}
}

// wantNothingLost fails the test unless each number acknowledged so far is in the set, or its job
// gets done.
func (a *sentinelApp) wantNothingLost(s *server) {
	a.load.t.Helper()
	acked := a.printed("acked", 0)
	eventually(a.load.t, a.name+" has lost nothing", func() error {
		found, err := s.rdb().SMembersMap(a.load.t.Context(), a.key).Result()
		if err != nil {
			return err
		}
		for _, line := range a.printed("done", 0) {
			found[line.rest] = struct{}{}
		}
		lost := slices.DeleteFunc(slices.Clone(acked), func(p printedLine) bool {
			_, ok := found[p.rest]
			return ok
		})
		if len(lost) > a.mayLose {
			return fmt.Errorf("missing are %v:\n%s", lost, a.complaints())
		}
		return nil
	})
}
