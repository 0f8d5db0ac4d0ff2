package receipt

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/dynaring/dynaring/replica/wire"
)

// This file explores every order of the steps of one request, with its delegate, its origin, and two holders that run the
// real Table. A message that is never delivered is lost, and a delegate that takes no further step is dead.

const (
	holders  = 2
	attempts = 2 // of the delegate, each with its own commit record
)

var modelRequest = Request{ID: ID{Origin: "origin", Time: 7, Nonce: 1}, Delegate: "delegate", Holders: []Holder{{"a", 1}, {"b", 1}}}

// copyState is what has become of one copy of a commit record.
type copyState uint8

const (
	unsent copyState = iota
	inFlight
	onLane
	onDisk
	recovered // it can no longer be withdrawn
	withdrawing
	gone // it was refused or withdrawn
)

type modelHolder struct {
	table   *Table
	copies  [attempts]copyState
	entries [attempts]*Entry
	found   *Finding // the first result of Fence, until the holder answers
	answer  Verdict  // the last one that the origin has got
}

type world struct {
	holders  [holders]modelHolder
	attempt  int
	aborting bool // the delegate has given this attempt up
	ownCopy  bool // the delegate has stored it, and so will commit it
	faults   int  // restarts, and losses of receipts
	outcome  string
	rule     rule
}

// rule is one that the protocol needs. A world breaks at most one.
type rule string

const (
	ownCopyIsLast  rule = "the delegate stores its copy last"
	namesProcesses rule = "a request names processes"
	fencesAgain    rule = "a holder fences again after the recovery"
	allHoldersSay  rule = "all holders must have fenced"
	seesWithdrawal rule = "a withdrawal changes the entry"
)

func newWorld(broken rule) *world {
	w := &world{rule: broken}
	for i := range w.holders {
		w.holders[i] = modelHolder{table: NewTable(modelRequest.Holders[i]), answer: Unknown}
	}
	w.sendRecord()
	return w
}

func (w *world) sendRecord() {
	for i := range w.holders {
		w.holders[i].copies[w.attempt] = inFlight
	}
}

func txnOf(attempt int) wire.TxnID { return wire.TxnID{byte(1 + attempt)} }

func (w *world) anyCopy(attempt int, states ...copyState) bool {
	return slices.ContainsFunc(w.holders[:], func(h modelHolder) bool { return slices.Contains(states, h.copies[attempt]) })
}

// steps returns all that may happen next.
func (w *world) steps() (all []func()) {
	add := func(possible bool, step func()) {
		if possible {
			all = append(all, step)
		}
	}
	isAcknowledged := w.anyCopy(w.attempt, onDisk, recovered)
	add(!w.ownCopy && !w.aborting && (isAcknowledged || w.rule == ownCopyIsLast), func() { w.ownCopy = true })
	add(!w.aborting && !w.anyCopy(w.attempt, inFlight, onLane), func() { w.aborting, w.ownCopy = true, false })
	add(w.aborting && w.attempt+1 < attempts && !w.anyCopy(w.attempt, onDisk, recovered, withdrawing), func() {
		w.attempt, w.aborting = w.attempt+1, false
		w.sendRecord()
	})
	for i := range w.holders {
		h := &w.holders[i]
		for a := range attempts {
			add(h.copies[a] == inFlight, func() { h.receive(a) })
			add(h.copies[a] == onLane, func() { h.finish(a, onDisk, Stored) })
			add(h.copies[a] == onLane, func() { h.finish(a, gone, Void) })
			add(h.copies[a] == onDisk, func() { h.copies[a] = recovered })
			add(h.copies[a] == onDisk && w.aborting, func() { w.beginWithdrawal(h, a) })
			add(h.copies[a] == withdrawing, func() { h.finish(a, gone, Void) })
		}
		add(h.found == nil && h.answer == Unknown, func() { h.found = new(h.table.Fence(&modelRequest)) })
		add(h.found != nil, func() { w.answer(h) })
		add(w.faults == 0, func() { w.faults++; h.table.Expire(time.Hour) })
		add(w.faults == 0, func() { w.faults++; w.restart(h) })
	}
	return all
}

func (h *modelHolder) receive(attempt int) {
	var b Bundle
	b.Add(&modelRequest, fmt.Append(nil, attempt))
	if h.entries[attempt] = h.table.Keep(modelRequest.Delegate, txnOf(attempt), b.Encode(), 0); h.entries[attempt] == nil {
		h.copies[attempt] = gone
	} else {
		h.copies[attempt] = onLane
	}
}

func (h *modelHolder) finish(attempt int, onReplica copyState, inTable State) {
	if h.copies[attempt] = onReplica; h.entries[attempt] != nil {
		h.entries[attempt].State = inTable
	}
}

func (w *world) beginWithdrawal(h *modelHolder, attempt int) {
	if h.copies[attempt], h.entries[attempt] = withdrawing, nil; w.rule != seesWithdrawal {
		h.entries[attempt] = h.table.BeginWithdrawal(txnOf(attempt))
	}
}

// answer recovers the record that a holder has found, and gives its answer to the origin.
func (w *world) answer(h *modelHolder) {
	found := *h.found
	if h.found, h.answer = nil, found.Verdict; found.Verdict != Committed {
		return
	}
	if state := &h.copies[found.Txn[0]-1]; *state == onDisk {
		*state = recovered
	}
	if w.rule != fencesAgain && h.table.Fence(&modelRequest).Txn != found.Txn {
		h.answer = Unknown
		return
	}
	w.outcome = string(found.Outcome)
}

func (w *world) restart(h *modelHolder) {
	self := h.table.self
	if w.rule != namesProcesses {
		self.Start++
	}
	h.table, h.entries, h.found = NewTable(self), [attempts]*Entry{}, nil
	for a, state := range h.copies {
		if state == onLane || state == onDisk || state == withdrawing {
			h.copies[a] = recovered
		}
	}
}

func (w *world) runsAgain() bool {
	fenced := 0
	for _, h := range w.holders {
		if h.answer == Fenced {
			fenced++
		}
	}
	return fenced == holders || fenced > 0 && w.rule == allHoldersSay
}

// violation returns what is wrong in this state; "": nothing.
func (w *world) violation() string {
	for a := range attempts {
		mayCommit := w.anyCopy(a, onDisk, recovered) || w.ownCopy && a == w.attempt
		if mayCommit && w.runsAgain() {
			return "the request runs twice"
		}
		if w.outcome == fmt.Sprint(a) && !w.anyCopy(a, recovered) {
			return "the origin has the outcome of an attempt that need not commit"
		}
	}
	return ""
}

func (w *world) fingerprint() string {
	b := fmt.Append(nil, w.attempt, w.aborting, w.ownCopy, w.faults, w.outcome)
	for _, h := range w.holders {
		b = fmt.Append(b, h.copies, h.found, h.answer, h.table.self.Start, len(h.table.fenced), len(h.table.forgotten))
		for _, e := range h.table.entries {
			b = append(b, 'e', e.txn[0], byte(e.State))
		}
	}
	return string(b)
}

func (w *world) clone() *world {
	c := *w
	for i := range c.holders {
		h := &c.holders[i]
		table := *h.table
		table.entries, table.fenced, table.forgotten = slices.Clone(table.entries), maps.Clone(table.fenced), maps.Clone(table.forgotten)
		for at, e := range table.entries {
			table.entries[at] = new(*e)
		}
		for a, e := range h.entries {
			h.entries[a] = nil
			if at := slices.Index(h.table.entries, e); at >= 0 {
				h.entries[a] = table.entries[at]
			}
		}
		h.table = &table
	}
	return &c
}

// explore visits all states, and returns the first violation.
func explore(broken rule, visit func(*world)) (violation string) {
	seen := map[string]bool{}
	for queue := []*world{newWorld(broken)}; len(queue) > 0; queue = queue[1:] {
		w := queue[0]
		if visit(w); w.violation() != "" {
			return w.violation()
		}
		for i := range w.steps() {
			next := w.clone()
			next.steps()[i]()
			if key := next.fingerprint(); !seen[key] {
				seen[key], queue = true, append(queue, next)
			}
		}
	}
	return ""
}

func TestRequestRunsOnce(t *testing.T) {
	t.Parallel()
	var states, reruns, commits int
	violation := explore("", func(w *world) {
		if states++; w.runsAgain() {
			reruns++
		} else if w.outcome != "" {
			commits++
		}
	})
	t.Logf("of %d states, the origin runs the request again in %d, and has its outcome in %d", states, reruns, commits)
	if violation != "" || reruns == 0 || commits == 0 {
		t.Errorf("the violation is %q", violation)
	}
}

func TestEachRuleIsNeeded(t *testing.T) {
	t.Parallel()
	for _, r := range []rule{ownCopyIsLast, namesProcesses, fencesAgain, allHoldersSay, seesWithdrawal} {
		if explore(r, func(*world) {}) == "" {
			t.Errorf("nothing goes wrong without the rule that %s", r)
		}
	}
}
