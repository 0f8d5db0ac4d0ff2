package locktable

import (
	"fmt"
	"iter"
	"math/bits"
	"math/rand/v2"
	"slices"
	"time"
)

// This file is the environment of the model (model_test.go): virtual time, crashing nodes, a
// lossy network, anti-entropy and tombstone collection.

const (
	slots    = 3
	keys     = 2 * slots // in each slot a counter, and then a list
	quorum   = 2         // of three owners
	ms       = time.Millisecond
	maxAge   = 5 * time.Second  // older messages are refused
	quietFor = 10 * time.Second // between the two confirmations of a tombstone
)

func slotOf(key int) uint16 { return uint16(key / 2) }

// cell is the dots that a node has seen of a key, and those of them that are live: a bit each.
type cell struct{ live, past uint64 }

// cells are a node's data, or a transaction's writes.
type cells [keys]cell

func (a *cells) merge(other cells) {
	for k, b := range other {
		a[k] = cell{a[k].live&b.live | a[k].live&^b.past | b.live&^a[k].past, a[k].past | b.past}
	}
}

// of returns the part that belongs to a node.
func (a cells) of(n *node) cells {
	for k := range a {
		if !slices.Contains(n.w.owners[slotOf(k)], n) {
			a[k] = cell{}
		}
	}
	return a
}

type dot struct{ node, incarnation, counter int }

// disk is what a node stores.
type disk struct {
	cells   cells
	minted  [keys]int
	records []record
}

type record struct {
	id    ID
	wrote cells
	since time.Duration
}

type node struct {
	disk
	w           *world
	name        int
	synced      disk
	up          bool
	life        int // raised by each stop
	incarnation int
	frozen      time.Duration // until this time
	touched     time.Duration // when it last started, or a record came or went
	waiting     []*process

	table Table
	locks []*txnLock
	ended map[ID]bool
}

type event struct {
	at   time.Duration
	node *node // nil: it happens whatever becomes of the nodes
	life int   // the node's life in which it happens; 0: any
	do   func()
}

type world struct {
	*rand.Rand
	without string // the clause that is left out
	now     time.Duration
	events  []event // the next one is last
	stops   []func()
	nodes   []*node
	owners  [slots][]*node

	faults   map[string]float64 // how likely each is; nil: all has healed
	cut      [5][5]time.Duration
	diskLost bool

	dots      [keys][]dot // by bit
	values    [keys][64]int
	collected [keys]uint64
	history
}

func (w *world) has(clause string) bool { return clause != w.without }
func (w *world) happens(fault string) bool {
	return w.faults[fault] > 0 && w.Float64() < w.faults[fault]
}

func (w *world) at(after time.Duration, e event) {
	e.at = w.now + after
	i := len(w.events)
	for i > 0 && w.events[i-1].at <= e.at {
		i--
	}
	w.events = slices.Insert(w.events, i, e)
}

func (n *node) after(d time.Duration, do func()) { n.w.at(d, event{node: n, life: n.life, do: do}) }

func (w *world) run(until time.Duration) {
	for len(w.events) > 0 && w.events[len(w.events)-1].at <= until {
		e := w.events[len(w.events)-1]
		w.events, w.now = w.events[:len(w.events)-1], e.at
		n := e.node
		if n == nil {
			e.do()
			continue
		}
		switch n.injectFault(); {
		case n.frozen > w.now:
			w.at(n.frozen-w.now, e)
		case n.up && (e.life == 0 || e.life == n.life):
			e.do()
			n.wakeProcesses()
		}
	}
}

// injectFault may crash, freeze or cut off a node before its next event.
func (n *node) injectFault() {
	switch w := n.w; {
	case !n.up || w.faults == nil:
	case w.happens("freeze"):
		n.frozen = w.now + 3*time.Second
	case w.happens("restart"):
		if n.sync(); len(n.locks) > 0 && w.has("incarnation-on-stop") {
			n.incarnation++
		}
		n.stop(100 * ms)
	case w.happens("crash") || len(n.records) > 0 && w.happens("crash of a record holder"):
		n.incarnation++
		n.stop([]time.Duration{500 * ms, 12 * time.Second}[w.IntN(2)])
	case len(n.records) > 0 && w.happens("record holder cut off"):
		for o := range w.nodes {
			w.cut[min(n.name, o)][max(n.name, o)] = w.now + 25*time.Second
		}
	case len(n.records) > 0 && !w.diskLost && w.happens("disk"): // one at most, as W is 2
		w.diskLost, n.synced = true, disk{}
		n.incarnation++
		n.stop(time.Second)
	}
}

func (n *node) stop(down time.Duration) {
	n.up, n.waiting = false, nil
	n.life++
	n.w.at(down, event{do: n.boot})
}

func (n *node) boot() {
	n.up, n.touched, n.disk = true, n.w.now, n.synced
	n.table, n.locks, n.ended = Table{}, nil, map[ID]bool{}
	if n.records = slices.Clone(n.records); !n.w.has("load-records") {
		n.records = nil
	}
	n.every(time.Second, n.recoverStale)
	n.every(1500*ms, n.antiEntropy)
}

func (n *node) every(d time.Duration, do func()) {
	n.after(d, func() { do(); n.every(d, do) })
}

func (n *node) sync() { n.synced = disk{n.cells, n.minted, slices.Clone(n.records)} }

// durable calls then when all that the node has stored is on its disk.
func (n *node) durable(then func()) { n.after(2*ms, func() { n.sync(); then() }) }

// process is a function of a node that waits now and then. It ends with the node.
type process struct {
	*node
	yield func(struct{}) bool
	next  func() (struct{}, bool)
	ready func() bool
}

type ended struct{}

func (n *node) start(f func(*process)) {
	p := &process{node: n}
	next, stop := iter.Pull(func(yield func(struct{}) bool) {
		defer func() {
			if r := recover(); r != nil && r != (ended{}) {
				panic(r)
			}
		}()
		p.yield = yield
		f(p)
	})
	p.next, n.w.stops = next, append(n.w.stops, stop)
	next()
}

// await waits for a condition, for at most the given time, and reports whether the condition
// holds.
func (p *process) await(most time.Duration, is func() bool) bool {
	if until := p.w.now + most; !is() {
		p.after(most, func() {})
		p.ready, p.waiting = func() bool { return is() || p.w.now >= until }, append(p.waiting, p)
		if !p.yield(struct{}{}) {
			panic(ended{})
		}
	}
	return is()
}

func (p *process) sleep(d time.Duration) { p.await(d, func() bool { return false }) }

func (n *node) wakeProcesses() {
	for i := 0; i < len(n.waiting); i++ {
		if p := n.waiting[i]; p.ready() {
			n.waiting, i = slices.Delete(n.waiting, i, i+1), -1
			p.next()
		}
	}
}

// send sends a message. It may be lost, late, repeated or overtaken.
func (n *node) send(to *node, kind string, arrives func()) {
	w, sent := n.w, n.w.now
	delays := []time.Duration{[]time.Duration{ms, 2 * ms, 10 * ms, 50 * ms}[w.IntN(4)]}
	switch cut := &w.cut[min(n.name, to.name)][max(n.name, to.name)]; {
	case to == n:
		delays[0] = 0
	case w.happens("cut"):
		*cut = w.now + 25*time.Second
		return
	case *cut > w.now || w.happens("lost") || w.happens("lost "+kind):
		return
	case w.happens("late"):
		delays[0] = 4500 * ms
	case w.happens("twice"):
		delays = append(delays, delays[0]<<w.IntN(8))
	}
	for _, d := range delays {
		w.at(d, event{node: to, do: func() {
			if w.now-sent <= maxAge {
				arrives()
			}
		}})
	}
}

// reply is the answer to a request. It may never come.
type reply[T any] struct {
	from *node
	came bool
	is   T
}

func ask[T any](n, to *node, kind string, serve func(answer func(T))) *reply[T] {
	r := &reply[T]{from: to}
	n.send(to, kind, func() {
		serve(func(is T) {
			to.send(n, "answer", func() {
				if !r.came {
					r.came, r.is = true, is
				}
			})
		})
	})
	return r
}

// apply has another owner merge cells.
func (n *node) apply(to *node, some cells) *reply[bool] {
	return ask(n, to, "apply", func(answer func(bool)) {
		to.cells.merge(some.of(to))
		to.durable(func() { answer(true) })
	})
}

// antiEntropy stands for read repair, hinted handoff and the Merkle tree exchange.
func (n *node) antiEntropy() {
	for _, o := range n.w.nodes {
		merged := o.cells
		if merged.merge(n.cells.of(o)); merged != o.cells {
			n.apply(o, n.cells)
		}
	}
}

// collect drops a key's tombstone once all nodes have confirmed it twice.
func (w *world) collect(key int, first cell) {
	now := w.owners[slotOf(key)][0].cells[key]
	certain, quiet := now.live == 0, now == first
	for _, n := range w.nodes {
		hinted := slices.ContainsFunc(n.records, func(r record) bool { return r.wrote[key].past != 0 }) && w.has("pin-slots")
		certain = certain && n.up && !hinted && (n.cells[key] == now || !slices.Contains(w.owners[slotOf(key)], n))
		certain = certain && !slices.ContainsFunc(n.locks, func(t *txnLock) bool { return t.wrote[key].past != 0 })
		quiet = quiet && w.now-n.touched >= quietFor
	}
	if certain && quiet {
		w.collected[key] |= now.past
		for _, n := range w.nodes {
			n.sync() // the barrier. The nodes then drop the cell one by one, and a crash may undo that.
			n.after(time.Duration(n.name)*50*ms, func() {
				if n.cells[key] == now {
					n.cells[key] = cell{}
				}
			})
		}
	}
	if !certain || now.past == 0 {
		w.at(time.Second, event{do: func() { w.collect(key, cell{}) }})
	} else {
		w.at(quietFor, event{do: func() { w.collect(key, now) }})
	}
}

// bit returns the bit that stands for a dot.
func (w *world) bit(key int, d dot) int {
	if !slices.Contains(w.dots[key], d) {
		w.dots[key] = append(w.dots[key], d)
	}
	return slices.Index(w.dots[key], d)
}

// sum returns what the live dots of a counter come to.
func (w *world) sum(key int, live uint64) (sum int) {
	for ; live != 0; live &= live - 1 {
		sum += w.values[key][bits.TrailingZeros64(live)]
	}
	return sum
}

func (w *world) fail(format string, args ...any) {
	w.wrong = append(w.wrong, fmt.Sprintf(format, args...))
}
