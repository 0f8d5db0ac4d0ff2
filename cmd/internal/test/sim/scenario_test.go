package sim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/cryptotest"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/storage/testenv"
)

// TestScenario plays the scenarios in testdata/scenario, one cluster per file. A scenario may
// use the lines of Cluster.Fault, and these:
//
//	cluster nodes=3 [n=3] [r=2] [w=2] [durability=always] [sync=5ms] [clock-max=10] [max-siblings=128] [compatible-with=0.15] [secret=TEXT] [together]
//	    starts nodes n1, n2, …, one at a time or all together, and waits until they serve
//	new nodes=3 [first=(n1,n2,n3)] […]
//	    starts nodes that list each other in --join, but founds no cluster; first: --first-nodes
//	init n1 [n2 …]
//	    asks these nodes at the same time to found the cluster, and shows which failed
//	do c1 n1 [rounds=1] [every=0s]
//	    has a client send the lines below to a node, and shows the replies of the last round.
//	    $NAME stands for the context returned by a line "NAME = DGET …" or "NAME = DPUT …"
//	local KEY
//	    shows each running node's own copy, by DGET LOCAL
//	held KEY
//	    shows what each disk holds of a key, as a cell and as hints
//	stores
//	    shows how many cells are on each disk, and how many of them are dead
//	explain n1 KEY
//	    shows a node's reply to DEXPLAIN
//	info n1 WORD…
//	    shows the lines of a node's INFO whose names contain one of the words
//	status n1 WORD…
//	    shows these entries of a node's DCLUSTER STATUS
//	members n1
//	    shows the members' slots, as a node sees them
//	ended n1
//	    shows why a node has stopped by itself
//	load [clients=4] [keys=3] [for=10s] [fresh] [blind] [together] [background]
//	    runs a random workload under the current faults. fresh: keys are used for a while,
//	    then deleted; blind: only blind writes; together: in transactions; background: it
//	    continues while the lines below are played
//	blame [writes] [n1 …]
//	    waits for the load to end, and shows the requests that failed or exceeded the timeout,
//	    except those sent to the named nodes or to a node that has left; writes: only writes
//	copies start
//	    starts a node from each disk snapshot, at other addresses
//	copies stop
//	    stops these copies, and shows how many were still running
//	settled
//	    waits until the cluster reports that it has converged
//	sleep 1s
//	after 1s reset a b
//	    schedules a network fault while the lines below are played
//	ready
//	    waits until all running nodes serve and see each other
//	check
//	    heals and starts everything, waits for convergence, and checks the invariants: on the
//	    disks, on the final reads, and on the history of the load
func TestScenario(t *testing.T) {
	datadriven.Walk(t, "testdata/scenario", func(t *testing.T, path string) {
		name := filepath.Base(path)
		if testenv.Race && slices.Contains(long, name) {
			t.Skip("it would take minutes under -race, and is run without")
		}
		applyLevel(t, path)
		defer startWatchdog(path)()
		cryptotest.SetGlobalRandom(t, 1)
		synctest.Test(t, func(t *testing.T) {
			s := &scenario{contexts: make(map[string]string), sessions: make(map[string]*Client), waiting: make(map[string]chan string)}
			defer s.close(t)
			datadriven.RunTest(t, path, s.run)
		})
	})
}

// applyLevel skips a scenario that is too long for this run. A scenario is medium, unless it has the
// line "# level: short" or "# level: long".
func applyLevel(t *testing.T, path string) {
	switch text, err := os.ReadFile(path); {
	case err != nil:
		t.Fatal(err)
	case strings.Contains(string(text), "# level: long\n"):
		testenv.Long(t)
	case !strings.Contains(string(text), "# level: short\n"):
		testenv.Medium(t)
	}
}

// long are scenarios in which background work goes on for a long time.
var long = []string{
	"collect", "fifty", "frozen", "heldup", "late", "longcut", "minority", "oldhint", "refill", "restore", "restoredown", "restorejoin", "tworestores",
}

type scenario struct {
	cluster  *Cluster
	setup    Run
	history  *History
	sessions map[string]*Client
	waiting  map[string]chan string // replies to clients that wait
	contexts map[string]string
	loads    int
	since    int           // the number of operations before the last load
	loaded   chan struct{} // closed when the load has ended
	closed   bool
}

func (s *scenario) run(t *testing.T, d *datadriven.TestData) string {
	var err error
	out := "ok\n"
	switch d.Cmd {
	case "cluster":
		err = s.start(t, d)
	case "new":
		err = s.startNew(t, d)
	case "init":
		return s.init(d.CmdArgs)
	case "do":
		rounds, every := 1, "0s"
		d.MaybeScanArgs(t, "rounds", &rounds)
		d.MaybeScanArgs(t, "every", &every)
		var wait time.Duration
		if wait, err = time.ParseDuration(every); err != nil {
			break
		}
		for range rounds - 1 {
			s.do(d.CmdArgs[0].Key, d.CmdArgs[1].Key, d.Input)
			time.Sleep(wait)
		}
		return s.do(d.CmdArgs[0].Key, d.CmdArgs[1].Key, d.Input)
	case "wait":
		err = s.wait(d.CmdArgs[0].Key, d.CmdArgs[1].Key, d.Input)
	case "hear":
		return s.hear(d.CmdArgs[0].Key)
	case "local":
		return s.local(d.CmdArgs[0].Key)
	case "load":
		s.load(t, d)
	case "blame":
		out = s.blame(d.CmdArgs)
	case "held":
		out, err = s.held(d.CmdArgs[0].Key)
	case "stores":
		out, err = s.stores()
	case "explain":
		out, err = s.explain(d.CmdArgs[0].Key, d.CmdArgs[1].Key)
	case "info":
		out, err = s.info(d.CmdArgs)
	case "status":
		out, err = s.status(d.CmdArgs)
	case "members":
		out, err = s.members(d.CmdArgs[0].Key)
	case "copies":
		out, err = s.copies(d.CmdArgs[0].Key)
	case "ended":
		err = s.cluster.Ended(d.CmdArgs[0].Key)
	case "settled":
		err = s.cluster.AwaitSettled()
	case "sleep":
		var wait time.Duration
		wait, err = time.ParseDuration(d.CmdArgs[0].Key)
		time.Sleep(wait)
	case "after":
		err = s.after(d)
	case "ready":
		err = s.cluster.AwaitReady()
	case "check":
		out, err = s.check()
	default:
		err = s.cluster.Fault(d.FullCmd())
	}
	if err != nil {
		return err.Error() + "\n"
	}
	return out
}

func (s *scenario) start(t *testing.T, d *datadriven.TestData) error {
	if err := s.make(t, d, false); err != nil {
		return err
	}
	for i := range s.setup.Nodes {
		if err := s.cluster.Start(fmt.Sprintf("n%d", i+1)); err != nil {
			return err
		}
		// One after the other, so that every run has the same ring.
		if d.HasArg("together") {
			continue
		}
		if err := s.cluster.AwaitReady(); err != nil {
			return err
		}
	}
	return s.cluster.AwaitReady()
}

func (s *scenario) startNew(t *testing.T, d *datadriven.TestData) error {
	if err := s.make(t, d, true); err != nil {
		return err
	}
	for i := range s.setup.Nodes {
		if err := s.cluster.Start(fmt.Sprintf("n%d", i+1)); err != nil {
			return err
		}
	}
	return nil
}

// init asks nodes to found the cluster.
func (s *scenario) init(nodes []datadriven.CmdArg) string {
	failed := make([]string, len(nodes))
	var asked sync.WaitGroup
	for i, n := range nodes {
		c := NewClient(s.cluster.Net.Host("init-"+n.Key, fmt.Sprintf("127.0.4.%d", i+1)), s.cluster.Node(n.Key).Addr(), time.Minute)
		asked.Go(func() {
			defer c.Close()
			if reply, err := c.Do("DCLUSTER", "INIT"); err != nil {
				failed[i] = n.Key + ": " + FormatReply(reply, err) + "\n"
			}
		})
	}
	asked.Wait()
	return cmp.Or(strings.Join(failed, ""), "ok\n")
}

// make describes the cluster, without any node.
func (s *scenario) make(t *testing.T, d *datadriven.TestData, listed bool) error {
	s.setup = Run{Seed: 1, Nodes: 3, N: 3, R: 2, W: 2, Durability: "always"}
	cfg, sync := config.Default(), "0s"
	for key, dest := range map[string]any{
		"nodes": &s.setup.Nodes, "n": &s.setup.N, "r": &s.setup.R, "w": &s.setup.W, "durability": &s.setup.Durability, "sync": &sync,
		"clock-max": &cfg.ClockMax, "max-siblings": &cfg.MaxSiblings, "first": &cfg.FirstNodes, "compatible-with": &cfg.CompatibleWith,
		"secret": &cfg.ClusterSecret,
	} {
		d.MaybeScanArgs(t, key, dest)
	}
	slow, err := time.ParseDuration(sync)
	if err != nil {
		return err
	}
	o := Options{Seed: 1, SyncLow: slow / 10, SyncHigh: slow, Tables: d.HasArg("tables"), Configure: func(_ string, c *config.Config) {
		c.N, c.R, c.W, c.Durability = s.setup.N, s.setup.R, s.setup.W, s.setup.Durability
		c.ClockMax, c.MaxSiblings, c.FirstNodes = cfg.ClockMax, cfg.MaxSiblings, cfg.FirstNodes
		c.CompatibleWith, c.ClusterSecret = cfg.CompatibleWith, cfg.ClusterSecret
	}}
	if listed {
		o.Listed = s.setup.Nodes
	}
	s.cluster = NewCluster(o)
	s.setup.Load = Workload{Seed: 1, R: s.setup.R, W: s.setup.W, N: s.setup.N}
	s.history = NewHistory()
	return nil
}

// after schedules a network fault.
func (s *scenario) after(d *datadriven.TestData) error {
	wait, err := time.ParseDuration(d.CmdArgs[0].Key)
	if err != nil || len(d.CmdArgs) < 2 || faults[d.CmdArgs[1].Key].of != ofHosts {
		return fmt.Errorf("when, and what of the network? %w", err)
	}
	_, fault, _ := strings.Cut(d.FullCmd(), d.CmdArgs[0].Key+" ")
	time.AfterFunc(wait, func() { _ = s.cluster.Fault(fault) }) // it names hosts, which need not be there
	return nil
}

// client returns the client of a name, connected with a node.
func (s *scenario) client(name string, n *Node) *Client {
	c := s.sessions[name]
	if c == nil {
		c = NewClient(s.cluster.Net.Host(name, fmt.Sprintf("127.0.3.%d", len(s.sessions)+1)), "", requestTimeout)
		s.sessions[name] = c
	}
	if c.addr != n.Addr() {
		c.Close()
		c.addr = n.Addr()
	}
	return c
}

func (s *scenario) do(client, node, input string) string {
	n := s.cluster.Node(node)
	if n == nil {
		return "there is no node " + node + "\n"
	}
	c := s.client(client, n)
	var out strings.Builder
	for line := range strings.SplitSeq(input, "\n") {
		name, command, named := strings.Cut(line, " = ")
		if !named {
			command = line
		}
		args := strings.Fields(command)
		for i, a := range args {
			if a, ok := strings.CutPrefix(a, "$"); ok {
				args[i] = s.contexts[a]
			}
		}
		reply, err := c.Do(args...)
		if token, ok := contextOf(args, reply); ok && named {
			s.contexts[name] = token
		}
		text, _, _ := strings.Cut(show(args, reply, err), " Asked so far:") // the rest depends on timing
		fmt.Fprintln(&out, text)
	}
	return out.String()
}

// load runs clients and waits for their end, or leaves them in the background if asked to.
func (s *scenario) load(t *testing.T, d *datadriven.TestData) {
	load := s.setup.Load
	load.Clients, load.Keys, load.MinThink, load.MaxThink = 4, 3, time.Millisecond, 20*time.Millisecond
	load.Fresh, load.Blind, load.Round = d.HasArg("fresh"), d.HasArg("blind"), s.loads
	load.Transactional = d.HasArg("together")
	s.loads++
	length := "10s"
	d.MaybeScanArgs(t, "clients", &load.Clients)
	d.MaybeScanArgs(t, "keys", &load.Keys)
	d.MaybeScanArgs(t, "for", &length)
	limit, err := time.ParseDuration(length)
	if err != nil {
		d.Fatalf(t, "%v", err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	s.since, s.loaded = len(s.history.Ops()), make(chan struct{})
	go func(loaded chan struct{}) {
		defer close(loaded)
		defer cancel()
		load.Run(ctx, s.cluster, s.history)
	}(s.loaded)
	if !d.HasArg("background") {
		<-s.loaded
	}
}

// blame waits for the load to end, and shows the requests that failed or took too long. It
// omits requests to the nodes in done, which suffered a fault.
func (s *scenario) blame(done []datadriven.CmdArg) string {
	<-s.loaded
	s.cluster.Reap()
	var out strings.Builder
	ops := s.history.Ops()
	for _, o := range ops[s.since:] {
		bad := o.Outcome != Acked && !o.wrongType() || o.End-o.Start > config.Default().Timeout
		if len(done) > 0 && done[0].Key == "writes" && o.Kind.reads() {
			continue
		}
		gone := !slices.Contains(s.cluster.Names(), o.Node)
		if gone && (strings.HasPrefix(o.Err, ErrNotSent.Error()) || strings.HasPrefix(o.Err, ErrLost.Error())) {
			continue
		}
		if bad && !slices.ContainsFunc(done, func(a datadriven.CmdArg) bool { return a.Key == o.Node }) {
			fmt.Fprintln(&out, o)
		}
	}
	if out.Len() == 0 {
		return "nothing\n"
	}
	return out.String()
}

func (s *scenario) check() (string, error) {
	if s.loaded != nil {
		<-s.loaded // or writes in flight would make the owners differ
	}
	if err := errors.Join(s.cluster.Repair(), s.cluster.AwaitSettled()); err != nil {
		return "", err
	}
	rules := s.setup.rules(s.history.Since())
	broken, err := s.setup.audit(s.cluster, s.history, rules)
	if err != nil {
		return "", err
	}
	if err := s.end(); err != nil {
		return "", err
	}
	broken = append(broken, Check(rules, s.history.Ops())...)
	if len(broken) > 0 {
		return strings.Join(broken, "\n") + "\n", nil
	}
	return "ok\n", nil
}

// end stops all nodes and hangs up.
func (s *scenario) end() error {
	if s.closed || s.cluster == nil {
		return nil
	}
	s.closed = true
	if s.loaded != nil {
		<-s.loaded
	}
	for _, c := range s.sessions {
		c.Close()
	}
	return s.cluster.Close()
}

func (s *scenario) close(t *testing.T) {
	t.Helper()
	if err := s.end(); err != nil {
		t.Error(err)
	}
	if t.Failed() && s.cluster != nil {
		t.Logf("the nodes' last words:\n%s", s.cluster.Log.Tail(60))
	}
}

func (s *scenario) copies(what string) (string, error) {
	if what == "stop" {
		ran, err := s.cluster.StopCopies()
		return fmt.Sprintf("%d ran\n", ran), err
	}
	var out strings.Builder
	for _, err := range s.cluster.StartCopies() {
		text, _, _ := strings.Cut(err.Error(), ". ")
		fmt.Fprintln(&out, text)
	}
	return cmp.Or(out.String(), "ok\n"), nil
}
