package blackbox

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/test/netlab"
)

// sentinelLibrary is a program in testdata/clients that works through Sentinel, with the settings
// of docs/guide/libraries.md. Its last argument is its sentinelSettings. In each round, until
// it is killed, it adds the next number N to a set, or sends it to a job queue. It prints
// "acked N" or "failed REASON", and the worker of a job queue prints "done N". Those in
// JavaScript and PHP also read from the nodes that SENTINEL REPLICAS lists. A result that
// should not be possible is printed as "wrong REASON".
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
	Rows      []clientRow    `json:"rows"`
	Pause     int64          `json:"pause"` // between rounds, in milliseconds
}

// clientRow is a library in one mode. A program that is given several runs them side by side, and
// begins each line with "@NAME ".
type clientRow struct {
	Name    string         `json:"name"`
	Library string         `json:"library"`
	Mode    string         `json:"mode"`    // plain, Sentinel or cluster
	Variant string         `json:"variant"` // such as replicas or cache
	Nodes   []sentinelAddr `json:"nodes"`   // at the mode's port
	Keys    []string       `json:"keys"`    // the sets, which take turns
}

type sentinelAddr struct {
	Host string `json:"host"`
	Port int    `json:"port"`
}

// Celery pops a task before it records it as unacknowledged, and the four tasks that it
// prefetches come back only after the visibility timeout.
const celeryMayLose = 5

func sentinelLibraries(t *testing.T) []sentinelLibrary {
	t.Helper()
	python := needClient(t, "/usr/bin/python3", "-c", "import celery, redis")
	node := needClient(t, "node", "--input-type=module", "-e", "import 'ioredis'; import 'redis'; import 'bullmq'")
	ruby := needClient(t, "ruby", "-e", "require 'redis'")
	php := needClient(t, "php", "-r", "require 'Predis/Autoloader.php';")
	inGo := buildGo(t)[0]
	return []sentinelLibrary{
		{name: "redis-py", command: []string{python, clientFile("py/failover.py")}},
		{name: "ioredis", command: []string{node, clientFile("js/failover.mjs"), "ioredis"}},
		{name: "node-redis", command: []string{node, clientFile("js/failover.mjs"), "node-redis"}},
		{name: "go-redis", command: []string{inGo, "go-redis"}},
		{name: "rueidis", command: []string{inGo, "rueidis"}},
		{name: "redis-rb", command: []string{ruby, clientFile("ruby/failover.rb")}},
		{name: "Predis", command: []string{php, clientFile("php/failover.php")}},
		{name: "BullMQ", command: []string{node, clientFile("js/failover.mjs"), "bullmq"}, blocks: time.Second},
		{name: "Celery", command: []string{python, clientFile("py/sentinel_tasks.py")}, blocks: time.Second, mayLose: celeryMayLose},
	}
}

// sentinelApp is a running sentinelLibrary.
type sentinelApp struct {
	sentinelLibrary
	load *load
	row  clientRow
	*appProcess
}

// appProcess is the process of one or more sentinelApps.
type appProcess struct {
	input  io.Writer
	kill   func()
	exited chan struct{}

	mu    sync.Mutex
	lines []printedLine
}

// printedLine is a line of a program's output.
type printedLine struct {
	at         time.Duration
	row        string // its name; "": the line is of the whole process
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

// startSentinelApp runs a program in Sentinel mode on the clients' host.
func startSentinelApp(l *load, library sentinelLibrary, settings sentinelSettings) *sentinelApp {
	l.t.Helper()
	settings.Key, settings.Pause = "app:"+library.name, 100
	settings.Rows = []clientRow{{Mode: "Sentinel", Nodes: settings.Sentinels, Keys: []string{settings.Key}}}
	return &sentinelApp{library, l, settings.Rows[0], startAppProcess(l, l.c.n(1).from, library.command, settings)}
}

// startAppProcess runs a program until the test ends. Without a host, it runs on this machine.
func startAppProcess(l *load, host *netlab.Host, command []string, settings sentinelSettings) *appProcess {
	t := l.t
	t.Helper()
	a := &appProcess{exited: make(chan struct{})}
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
	if host != nil {
		command = append([]string{"setsid"}, command...)
	}
	cmd := exec.Command(command[0], slices.Concat(command[1:], []string{string(encoded)})...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = t.TempDir(), input, input
	// Python would parse all of the system's certificates for each connection.
	cmd.Env = append(os.Environ(), "SSL_CERT_FILE="+os.DevNull)
	if a.input, err = cmd.StdinPipe(); err != nil {
		t.Fatal(err)
	}
	started := make(chan error, 1)
	var running sync.WaitGroup
	running.Go(func() {
		defer close(a.exited)
		if host != nil {
			_ = host.Run(cmd, func(err error) { started <- err }) // it never ends by itself
			return
		}
		runtime.LockOSThread() // the process dies with this thread
		netlab.DieWithParent(cmd)
		// Linux shares the cores among sessions, so dozens of them would starve the nodes.
		cmd.SysProcAttr = cmp.Or(cmd.SysProcAttr, &syscall.SysProcAttr{})
		cmd.SysProcAttr.Setpgid = true
		started <- cmd.Start()
		_ = cmd.Wait()
	})
	if err := <-started; err != nil {
		t.Fatal(err)
	}
	running.Go(func() { a.record(output, l.h.since) })
	a.kill = sync.OnceFunc(func() {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
		_ = cmd.Process.Kill()
		output.Close()
		running.Wait()
	})
	t.Cleanup(a.kill)
	return a
}

// record keeps each line of the output with the time of its arrival.
func (a *appProcess) record(output *os.File, now func() time.Duration) {
	for lines := bufio.NewScanner(output); lines.Scan(); {
		row, text := "", lines.Text()
		if strings.HasPrefix(text, "@") {
			row, text, _ = strings.Cut(text[1:], " ")
		}
		kind, rest, _ := strings.Cut(text, " ")
		a.mu.Lock()
		a.lines = append(a.lines, printedLine{now(), row, kind, rest})
		a.mu.Unlock()
	}
}

// printed returns the lines of a kind from a time on.
func (a *sentinelApp) printed(kind string, since time.Duration) (lines []printedLine) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, p := range a.lines {
		if p.at >= since && p.kind == kind && a.owns(p) {
			lines = append(lines, p)
		}
	}
	return lines
}

func (a *sentinelApp) owns(p printedLine) bool { return p.row == "" || p.row == a.row.Name }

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
		if a.owns(p) && p.kind != "" && p.kind[0] != '\t' && !slices.Contains(a.progress(), p.kind) { // not the frames of a stack trace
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
			if wrong := a.printed("wrong", 0); wrong != nil {
				t.Fatalf("%s: %v", a.name, wrong)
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
		members, err := s.rdb().SUnion(a.load.t.Context(), a.row.Keys...).Result()
		if err != nil {
			return err
		}
		found := map[string]struct{}{}
		for _, member := range members {
			found[member] = struct{}{}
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
