package locktable

import (
	"bytes"
	"slices"
	"time"
)

// This file is a model of transactions over several slots, as package coordinator carries them out, with the real Desk. The
// comments name the files that it follows. Each w.has asks for a clause: model_judge_test.go leaves them out one by one.
//
// Not modelled are owners that change, fallbacks, the read before a write, and who may lead a slot (package leadership).

const (
	lease    = 2 * time.Second
	poll     = 500 * ms
	oldAfter = 3 * time.Second
	patience = 20 * time.Second
)

// op adds to a counter, pushes to a list (by > 0), or deletes the list.
type op struct{ key, by int }

// work is what commands have done at one leader, or at all.
type work struct {
	wrote cells
	dots  [keys]uint64 // that they have minted
	read  [keys]uint64 // that they have seen first
	used  [keys]bool
}

// turn is a transaction's at a leader.
type turn struct {
	work
	id     ID
	slots  []uint16
	minted [keys]int
	n      int // of the last step that was tried
	seeks  bool
}

// do carries out commands on top of what was done before (replica/turn.go).
func (f *node) do(t *turn, ops []op) {
	w := f.w
	for _, o := range ops {
		k, seen, delta := o.key, f.cells, cells{}
		if seen.merge(t.wrote); !t.used[k] {
			t.used[k], t.read[k] = true, seen[k].past|w.collected[k]
		}
		t.minted[k] = max(t.minted[k], f.minted[k]) + 1
		at := w.bit(k, dot{f.name, f.incarnation, t.minted[k]})
		delta[k] = cell{1 << at, 1 << at}
		if k%2 == 0 { // an actor's sum replaces those before it
			for i, d := range w.dots[k] {
				if d.node == f.name && d.incarnation == f.incarnation {
					delta[k].past |= seen[k].past & (1 << i)
				}
			}
			w.values[k][at] = w.sum(k, seen[k].live&delta[k].past&^(1<<at)) + o.by
		} else if o.by == 0 {
			delta[k] = cell{0, 1<<at | seen[k].past}
		}
		t.dots[k] |= 1 << at
		t.wrote.merge(delta)
	}
}

// The leader: lend.go and try.go.

type step struct {
	id          ID
	n           int
	slots       []uint16
	ops         []op
	now, goesOn bool
}

type answer struct {
	state State
	work
}

func (w *world) time(after time.Duration) time.Time { return time.Unix(0, int64(w.now+after)) }

func (f *node) turnOf(id ID) *turn {
	if at := slices.IndexFunc(f.turns, func(t *turn) bool { return t.id == id }); at >= 0 {
		return f.turns[at]
	}
	return nil
}

func (f *node) isLent(slot uint16) bool {
	return slices.ContainsFunc(f.turns, func(t *turn) bool { return slices.Contains(t.slots, slot) })
}

func (p *process) takeStep(s step) answer {
	w, woken := p.w, false
	if p.ended[s.id] {
		return answer{state: Lost}
	}
	wanted := s.slots
	if !w.has("alone") {
		wanted = nil
	}
	state := p.desk.Ask(s.id, wanted, s.goesOn, w.time(lease), func() { woken = true })
	p.after(lease, p.endOld)
	if state == Waits && s.now {
		p.desk.End(s.id)
	} else if state == Waits && p.await(poll, func() bool { return woken }) {
		state = p.desk.Ask(s.id, nil, true, w.time(lease), nil)
		p.after(lease, p.endOld)
	}
	if state != Granted {
		return answer{state: state}
	}
	t := p.turnOf(s.id)
	if t == nil {
		t = &turn{id: s.id}
		p.turns = append(p.turns, t)
	}
	if t.slots = append(t.slots, s.slots...); s.n > t.n || s.n != t.n && !w.has("older") || !w.has("once") {
		t.n = s.n
		p.do(t, s.ops)
	}
	return answer{Granted, t.work}
}

// endOld ends the turns whose time is over. If some node has the record, the leader stores its part first.
func (f *node) endOld() {
	over := f.desk.Over(f.w.time(0))
	slices.SortFunc(over, func(a, b ID) int { return bytes.Compare(a[:], b[:]) })
	for _, id := range over {
		if t := f.turnOf(id); t == nil {
			f.desk.End(id)
		} else if !t.seeks {
			t.seeks, f.w.leftBehind = true, true
			f.start(func(p *process) { p.resolve(t) })
		}
	}
}

func (p *process) resolve(t *turn) {
	var found []*reply[cells]
	for _, m := range p.w.nodes {
		found = append(found, ask(p.node, m, "seek", func(answer func(cells)) { answer(m.recordOf(t.id)) }))
	}
	has := func(r *reply[cells]) bool { return r.is != cells{} }
	if p.await(time.Second, func() bool { return slices.ContainsFunc(found, has) }) {
		wrote := found[slices.IndexFunc(found, has)].is
		both := wrote
		if both.merge(t.wrote); both == wrote && (!p.w.has("sought") || p.keep(t.id, wrote) != nil) {
			p.storeTurn(t.id)
		}
	}
	if p.endTurn(t.id) && p.w.has("next") {
		p.incarnation++
	}
}

func (f *node) storeTurn(id ID) bool {
	if t := f.turnOf(id); t != nil {
		f.store(t)
	}
	return f.endTurn(id)
}

func (f *node) store(t *turn) {
	f.cells.merge(t.wrote)
	for k := 0; k < keys && f.w.has("note"); k++ {
		f.minted[k] = max(f.minted[k], t.minted[k])
	}
}

func (f *node) endTurn(id ID) (had bool) {
	t := f.turnOf(id)
	if f.desk.End(id); t != nil {
		f.turns, f.ended[id] = slices.DeleteFunc(f.turns, func(o *turn) bool { return o == t }), true
	}
	return t != nil
}

// command is a command on one key: it waits until nobody has the turn.
func (p *process) command(o op) (r *run, ok bool) {
	if !p.await(patience, func() bool { return !p.isLent(slotOf(o.key)) || !p.w.has("lent") }) {
		return nil, false
	}
	t := new(turn)
	p.do(t, []op{o})
	p.store(t)
	return p.w.decide(t.work, [][]op{{o}}), p.spread(t.wrote, nil)
}

// The node that the client has asked: transact.go and borrow.go.

// loan is what a transaction has of a leader.
type loan struct {
	step
	leader *node
	until  time.Duration // 0: it has not lent its turn
	work   work
	isNew  bool
}

type attempt struct {
	*process
	id    ID
	loans []*loan
	of    [slots]*loan
	over  bool
}

func (x *node) leader(slot uint16) *node {
	for _, o := range x.w.owners[slot] {
		if o.up && !x.w.happens("doubt") {
			return o
		}
	}
	return x.w.owners[slot][0]
}

// transact runs commands, some at a time, until they are decided. Only the slots of the first ones are declared.
func (p *process) transact(rounds [][]op) (r *run, ok bool) {
	var known []uint16
	for end, atOnce := p.w.now+patience, true; p.w.now < end; atOnce = false {
		p.w.attempts++
		a := &attempt{process: p, id: ID{byte(p.w.attempts), byte(p.w.attempts >> 8)}}
		for _, slot := range known {
			a.loanOf(slot)
		}
		a.renew()
		if all, ok := a.try(rounds, atOnce, end); ok {
			defer func() { a.over = true }()
			return p.w.decide(all, rounds), a.finish(all.wrote)
		}
		a.over, known = true, nil
		for _, l := range a.loans {
			p.post(l.leader, "end", func() { l.leader.endTurn(a.id) })
			if p.w.has("learn") {
				known = append(known, l.slots...)
			}
		}
		p.sleep(ms)
	}
	return nil, false
}

func (a *attempt) loanOf(slot uint16) *loan {
	if a.of[slot] == nil {
		f := a.leader(slot)
		at := slices.IndexFunc(a.loans, func(l *loan) bool { return l.leader == f })
		if at < 0 {
			at, a.loans = len(a.loans), append(a.loans, &loan{step: step{id: a.id}, leader: f})
		}
		l := a.loans[at]
		a.of[slot], l.slots, l.isNew = l, append(slices.Clip(l.slots), slot), true
	}
	return a.of[slot]
}

func (a *attempt) try(rounds [][]op, atOnce bool, end time.Duration) (all work, ok bool) {
	for n, ops := range rounds {
		for _, o := range ops {
			l := a.loanOf(slotOf(o.key))
			l.ops = append(l.ops, o)
		}
		if slices.SortFunc(a.loans, func(a, b *loan) int { return a.leader.name - b.leader.name }); !a.w.has("order") && a.id[0]%2 == 0 {
			slices.Reverse(a.loans)
		}
		for _, l := range a.loans {
			l.now, l.goesOn = n == 0 && atOnce || n > 0 && a.w.has("now"), l.until > 0
			for state := Waits; (l.isNew || l.ops != nil) && state != Granted; l.goesOn = true {
				if state = a.ask(l); state != Granted && (state != Waits || l.now || a.w.now > end) {
					return all, false
				}
			}
			l.ops, l.isNew = nil, false
		}
		a.sleep(a.w.slow)
	}
	for _, l := range a.loans {
		if l.until-a.w.now < lease/4 {
			return all, false
		}
		all.wrote.merge(l.work.wrote)
		for k, used := range l.work.used {
			if used {
				all.used[k], all.dots[k], all.read[k] = true, l.work.dots[k], l.work.read[k]
			}
		}
	}
	return all, true
}

func (a *attempt) ask(l *loan) State {
	s, asked := l.step, a.w.now
	s.n++
	r := ask(a.node, l.leader, "step", func(give func(answer)) { l.leader.start(func(p *process) { give(p.takeStep(s)) }) })
	if !a.await(poll+time.Second, func() bool { return r.came }) {
		return Lost
	}
	if r.is.state == Granted {
		l.n, l.work, l.until = s.n, r.is.work, max(l.until, asked+lease)
	}
	return r.is.state
}

func (a *attempt) renew() {
	a.after(lease/4, func() {
		for _, l := range a.loans {
			if f, asked := l.leader, a.w.now; !a.over && l.until > 0 && a.w.has("renew") {
				a.post(f, "renew", func() {
					if f.after(lease, f.endOld); f.desk.Ask(a.id, nil, true, a.w.time(lease), nil) == Granted {
						f.post(a.node, "answer", func() { l.until = max(l.until, asked+lease) })
					}
				})
			}
		}
		if !a.over {
			a.renew()
		}
	})
}

// finish has stored what was decided (spread.go). What is in one slot needs no record.
func (a *attempt) finish(wrote cells) bool {
	var kept []*reply[bool]
	if slices.ContainsFunc(a.loans, func(l *loan) bool { return len(a.loans) > 1 || len(l.slots) > 1 }) {
		if kept = a.keep(a.id, wrote); kept == nil && a.w.has("keep") {
			return false
		}
	}
	if !a.w.has("done") {
		a.forget(a.id, kept)
	}
	var led []*reply[bool]
	for _, l := range a.loans {
		led = append(led, ask(a.node, l.leader, "store", func(answer func(bool)) {
			t := l.leader.turnOf(a.id)
			stored := t != nil && (t.wrote == l.work.wrote || !a.w.has("same")) && l.leader.storeTurn(a.id)
			l.leader.durable(func() { answer(stored) })
		}))
	}
	ok := a.spread(wrote, func(slot uint16) *reply[bool] { return led[slices.Index(a.loans, a.of[slot])] }) || a.spread(wrote, nil)
	if ok && a.w.has("forget") {
		a.forget(a.id, kept)
	}
	return ok
}

// spread brings cells to a quorum of the owners of each slot, among them its leader if that was asked to store them.
func (p *process) spread(wrote cells, led func(uint16) *reply[bool]) bool {
	var asked [slots][]*reply[bool]
	for slot, owners := range p.w.owners {
		var part cells
		if copy(part[2*slot:], wrote[2*slot:2*slot+2]); part == (cells{}) {
			continue
		}
		for _, o := range owners {
			if led != nil && led(uint16(slot)).from == o {
				asked[slot] = append(asked[slot], led(uint16(slot)))
			} else {
				asked[slot] = append(asked[slot], p.apply(o, part))
			}
		}
	}
	return p.await(time.Second, func() bool {
		for slot, all := range asked {
			if all != nil && (count(all) < quorum || led != nil && !led(uint16(slot)).is) {
				return false
			}
		}
		return true
	})
}
