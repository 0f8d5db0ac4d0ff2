package coordinator

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"text/tabwriter"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/coordinator/forward"
	"github.com/dynaring/dynaring/coordinator/leadership"
	"github.com/dynaring/dynaring/coordinator/txn"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
)

// TestTraces runs the files in testdata/traces on three nodes with N = 3 and R = W = 2, and prints the
// messages between the nodes. What a node asks of itself is no message. The directives are:
//
//	multi NODE         a client of the node runs the following lines between MULTI and EXEC
//	  crash-before=M   the node crashes as it is about to send its first message M
//	  quiet            the messages are not printed
//	watch NODE KEY     the client watches a key for its next multi
//	crash NODE         the node's process ends
//	wait DURATION      time passes; the periodic questions to probers are not printed
//	owners KEY...      prints each key's slot and owners, the leader first
//	state KEY...       prints each live node's values, locks and commit records
//
// A message is printed with the time since its directive began, and with its answer. Admit is a copy with a stamp, which its
// sender has not stored yet, and Apply is one without.
func TestTraces(t *testing.T) {
	datadriven.Walk(t, "testdata/traces", func(t *testing.T, path string) {
		synctest.Test(t, func(t *testing.T) {
			tr := &tracer{clients: map[string]*watcher{}}
			tr.rig = &rig{tracer: tr, realReads: true, fate: tr.distinctDelay}
			withRig(t, 3, Options{}, tr.rig, func(r *rig) {
				r.transactions()
				r.releasePromises()
				tr.takeTrace(time.Now(), true)
				datadriven.RunTest(t, path, tr.runDirective)
			})
		})
	})
}

// tracer records the messages of a rig.
type tracer struct {
	rig     *rig
	clients map[string]*watcher // by node

	mu          sync.Mutex
	events      []*traceEvent
	victim      string // the node that is to crash, or has
	crashBefore string // the name of the message at which it does
	crashed     bool
}

type traceEvent struct {
	at                time.Time
	who, what, answer string
}

// distinctDelay gives each link and kind of message its own delay, of about a millisecond. Messages that
// arrived at the same virtual instant would be handled in any order.
func (tr *tracer) distinctDelay(from, to string, kind uint8) fate {
	link := 3*slices.Index(tr.rig.names, from) + slices.Index(tr.rig.names, to)
	return fate{delay: time.Millisecond + time.Duration(link)*time.Microsecond + time.Duration(kind)}
}

func (tr *tracer) runDirective(t *testing.T, d *datadriven.TestData) string {
	first, began := d.CmdArgs[0].Key, time.Now()
	switch d.Cmd {
	case "multi":
		client, commands := tr.client(first), strings.Split(d.Input, "\n")
		delete(tr.clients, first)
		if arg, ok := d.Arg("crash-before"); ok {
			tr.mu.Lock()
			tr.victim, tr.crashBefore = first, arg.Vals[0]
			tr.mu.Unlock()
			tr.rig.done.Go(func() { tr.runMulti(first, client, commands) }) // there is no reply to wait for
		} else {
			tr.runMulti(first, client, commands)
		}
	case "watch":
		tr.client(first).read(d.CmdArgs[1].Key)
	case "crash":
		tr.mu.Lock()
		tr.crash(first)
		tr.mu.Unlock()
	case "wait":
		duration, err := time.ParseDuration(first)
		if err != nil {
			d.Fatalf(t, "%v", err)
		}
		time.Sleep(duration)
	case "owners":
		return joinEach(d.CmdArgs, "\n", func(k datadriven.CmdArg) string {
			return fmt.Sprint(k.Key, ": slot ", key(k.Key).Slot, " ", tr.rig.list(k.Key).Owners)
		})
	case "state":
		return joinEach(tr.rig.names, "\n", func(name string) string { return name + ": " + tr.stateOf(name, d.CmdArgs) })
	default:
		d.Fatalf(t, "unknown directive %s", d.Cmd)
	}
	time.Sleep(30 * time.Millisecond) // the messages that follow a reply are answered
	if trace := tr.takeTrace(began, d.Cmd == "wait"); !d.HasArg("quiet") {
		return trace
	}
	return ""
}

func (tr *tracer) client(node string) *watcher {
	if tr.clients[node] == nil {
		tr.clients[node] = tr.rig.watcher(tr.rig.nodes[node])
	}
	return tr.clients[node]
}

func (tr *tracer) runMulti(node string, client *watcher, commands []string) {
	var reply string
	if err := client.exec(commands...); errors.Is(err, command.ErrChanged) {
		reply = "(nil)"
	} else if err != nil {
		reply = err.Error()
	} else {
		reply = joinEach(client.Calls, " ", func(c command.Call) string {
			if c.Err != nil {
				return c.Err.Error()
			}
			return strings.TrimSpace(string(c.Reply.Append(nil, proto.RESP2)))
		})
	}
	tr.mu.Lock()
	defer tr.mu.Unlock()
	tr.addEvent(node, "-> client", reply)
}

func (tr *tracer) stateOf(name string, keys []datadriven.CmdArg) string {
	n := tr.rig.nodes[name]
	if !(link{tr.rig, name}).Up(name) {
		return "down"
	}
	state := joinEach(keys, " ", func(k datadriven.CmdArg) string { return k.Key + "=" + text(n.holds(k.Key)) })
	if n.locks.AnyLocked() {
		state += ", a locked slot"
	}
	if n.replica.CommitRecords().Len() > 0 {
		state += ", a commit record"
	}
	return state
}

// crash cuts a node off for good. tr.mu is held.
func (tr *tracer) crash(node string) {
	tr.addEvent(node, "crashes", "")
	tr.victim, tr.crashed = node, true
	tr.rig.crash(tr.rig.nodes[node])
}

// addEvent records what a node does, unless it has crashed. tr.mu is held.
func (tr *tracer) addEvent(node, does, what string) *traceEvent {
	e := &traceEvent{at: time.Now(), who: node + " " + does, what: what}
	if !tr.crashed || node != tr.victim {
		tr.events = append(tr.events, e)
	}
	return e
}

// recordCall records a request, and returns done with the recording of its answer.
func (tr *tracer) recordCall(from, to string, kind uint8, body []byte, done func(peer.Reply)) func(peer.Reply) {
	request, describeAnswer := describeRequest(kind, body)
	tr.mu.Lock()
	defer tr.mu.Unlock()
	if from == tr.victim && strings.Fields(request)[0] == tr.crashBefore {
		tr.crash(from)
	}
	e := tr.addEvent(from, "-> "+to, request)
	return func(r peer.Reply) {
		tr.mu.Lock()
		if r.Err != nil {
			e.answer = "=> " + r.Err.Error()
		} else {
			e.answer = "=> " + describeAnswer(r.Body)
		}
		tr.mu.Unlock()
		done(r)
	}
}

// takeTrace prints and forgets the events. Those of one instant are concurrent, and are sorted by their text.
func (tr *tracer) takeTrace(began time.Time, idle bool) string {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	tr.events = slices.DeleteFunc(tr.events, func(e *traceEvent) bool { return idle && strings.HasPrefix(e.what, "Prober") })
	slices.SortFunc(tr.events, func(a, b *traceEvent) int {
		return cmp.Or(a.at.Compare(b.at), cmp.Compare(a.who, b.who), cmp.Compare(a.what, b.what))
	})
	var out strings.Builder
	table := tabwriter.NewWriter(&out, 0, 0, 2, ' ', 0)
	for _, e := range tr.events {
		fmt.Fprintf(table, "%dms\t%s\t%s\t%s\n", e.at.Sub(began).Milliseconds(), e.who, e.what, e.answer)
	}
	table.Flush()
	tr.events = nil
	return joinEach(slices.Collect(strings.Lines(out.String())), "\n", strings.TrimSpace)
}

// The names of package txn's messages and states, by their codes on the wire.
var (
	messageNames = []string{"Lock", "TryLock", "Continue", "Renew", "Commit", "Abort", "FindRecord", "Recover", 11: "Barrier"}
	stateNames   = []string{"ok", "waiting", "conflict", "lost", "failed", "refused", "granted, never led", "granted", "elsewhere"}
)

// describeRequest returns the text of a request, and the function that returns the text of its answer.
func describeRequest(kind uint8, body []byte) (string, func(answer []byte) string) {
	ok := func([]byte) string { return "ok" }
	switch kind {
	case peer.KindTxn:
		return describeMessage(mustDecode(txn.DecodeMessage(body)))
	case peer.KindLeadership:
		return describeLeadership(body)
	case peer.KindRecordInEpoch:
		record, _ := wire.CutRecordTrailer(body)
		return describeRequest(peer.KindCommitRecord, record)
	case peer.KindApply:
		stamp, plain := wire.CutStamp(slices.Clone(body))
		cells, _, err := wire.DecodeApplyFor(plain)
		if stamp != nil {
			return "Admit " + describeCells(mustDecode(cells, err)), ok
		}
		return "Apply " + describeCells(mustDecode(cells, err)), ok
	case peer.KindSettle:
		return "Settle", ok
	case peer.KindProgress:
		return "Progress", ok
	case peer.KindCommitRecord:
		if cells := mustDecode(wire.DecodeCommitRecord(body)).Cells; len(cells) > 0 {
			return "StoreRecord " + describeCells(cells), ok
		}
		return "DeleteRecord", ok
	case peer.KindRead:
		queries, _, err := wire.DecodeRead(body)
		return "Read " + joinEach(mustDecode(queries, err), " ", func(q wire.Query) string { return string(q.Key.Key) }), ok
	case peer.KindVerify:
		return "Verify", ok
	case peer.KindLeaves:
		return fmt.Sprint("Leaves of ", len(mustDecode(wire.DecodeLeafRequest(body))), " slots"), ok
	case peer.KindExec:
		var x forward.Exec
		mustDecode(forward.DecodeExec(body, &x, new([][]byte)))
		return "Exec " + describeCommands(x.Commands), ok
	}
	return fmt.Sprint("kind ", kind), ok
}

func describeLeadership(body []byte) (string, func(answer []byte) string) {
	m, _ := leadership.DecodeMessage(body)
	request := strings.TrimSpace(fmt.Sprint(m.Kind, " ", m.Subject))
	for _, slot := range m.Slots {
		request += fmt.Sprint(" slot ", slot)
	}
	for _, r := range m.Revocations {
		request += fmt.Sprintf(", revoke epoch %d of %s", r.Epoch, r.Node)
	}
	return request, func(answer []byte) string {
		switch a, _ := leadership.DecodeAnswer(answer); {
		case !a.OK:
			return "busy"
		case m.Kind == leadership.KindProber && !a.Reaches:
			return "not reached"
		}
		return "ok"
	}
}

func describeMessage(m *txn.Message) (string, func(answer []byte) string) {
	name := messageNames[m.Kind]
	request := name
	for _, slot := range m.Slots {
		request += fmt.Sprint(" slot ", slot)
	}
	if len(m.Exec.Commands) > 0 {
		request += ": " + describeCommands(m.Exec.Commands)
	}
	return request, func(answer []byte) string {
		r := mustDecode(txn.DecodeResponse(answer, &m.Exec))
		if name == "FindRecord" {
			return cmp.Or(describeCells(r.Writes), "none")
		}
		words := stateNames[r.State]
		for _, c := range m.Exec.Commands {
			if code, _, _ := strings.Cut(string(c.Reply), " "); strings.HasPrefix(code, "-") {
				words += ", " + strings.TrimSpace(code)
			}
		}
		if len(r.Writes) > 0 {
			words += ", prepared " + describeCells(r.Writes)
		}
		return words
	}
}

// describeCommands prints each command's name and key.
func describeCommands(commands []forward.Command) string {
	return joinEach(commands, ", ", func(c forward.Command) string { return fmt.Sprintf("%s %s", c.Args[0], c.Args[1]) })
}

func describeCells(cells []wire.KeyedCell) string {
	return joinEach(cells, " ", func(kc wire.KeyedCell) string { return string(kc.Key.Key) + "=" + text(kc.Cell) })
}

func joinEach[T any](all []T, separator string, describe func(T) string) string {
	texts := make([]string, len(all))
	for i := range all {
		texts[i] = describe(all[i])
	}
	return strings.Join(texts, separator)
}

// mustDecode panics if a node has sent what cannot be decoded.
func mustDecode[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
