package locktable

import (
	"bytes"
	"slices"
	"time"
)

// This file models the two-phase commit of package txn, on the real Table. Each call of w.has
// guards one clause of the protocol: model_check_test.go leaves the clauses out one by one.
//
// The model omits changes of owners, fallbacks, the quorum read before a write, and slot
// leadership (package leadership has its own model).

const (
	lockTTL      = 2 * time.Second
	lockWait     = 500 * ms
	recoverAfter = 3 * time.Second
	patience     = 20 * time.Second
)

// op adds to a counter, pushes to a list (by > 0), or deletes the list.
type op struct{ key, by int }

// work is what commands have done at one participant, or at all participants.
type work struct {
	wrote cells
	dots  [keys]uint64 // the dots that the commands minted
	read  [keys]uint64 // the dots that they saw on first use of each key
	used  [keys]bool
}

// txnLock is a transaction's state at a participant.
type txnLock struct {
	work
	id     ID
	slots  []uint16
	minted [keys]int
	n      int // the number of the last prepared request
	seeks  bool
}

// execute prepares commands on top of the transaction's earlier writes.
func (f *node) execute(t *txnLock, ops []op) {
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

// The participant (lock.go and prepare.go in package txn).

type request struct {
	id                ID
	n                 int
	slots             []uint16
	ops               []op
	noWait, continues bool
}

type response struct {
	state State
	work
}

func (w *world) time(after time.Duration) time.Time { return time.Unix(0, int64(w.now+after)) }

func (f *node) lockOf(id ID) *txnLock {
	if at := slices.IndexFunc(f.locks, func(t *txnLock) bool { return t.id == id }); at >= 0 {
		return f.locks[at]
	}
	return nil
}

func (f *node) isLocked(slot uint16) bool {
	return slices.ContainsFunc(f.locks, func(t *txnLock) bool { return slices.Contains(t.slots, slot) })
}

func (p *process) handle(s request) response {
	w, woken := p.w, false
	if p.ended[s.id] {
		return response{state: Lost}
	}
	wanted := s.slots
	if !w.has("locks") {
		wanted = nil
	}
	state := p.table.Acquire(s.id, "", wanted, s.continues, w.time(lockTTL), func() { woken = true })
	p.after(lockTTL, p.expireLocks)
	if state == Waiting && s.noWait {
		p.table.Release(s.id)
	} else if state == Waiting && p.await(lockWait, func() bool { return woken }) {
		state = p.table.Renew(s.id, w.time(lockTTL))
		p.after(lockTTL, p.expireLocks)
	}
	if state != Granted {
		return response{state: state}
	}
	t := p.lockOf(s.id)
	if t == nil {
		t = &txnLock{id: s.id}
		p.locks = append(p.locks, t)
	}
	if s.n > t.n+1 && w.has("reject-gap") {
		return response{state: Lost}
	}
	if t.slots = append(t.slots, s.slots...); s.n > t.n || s.n != t.n && !w.has("reject-old") || !w.has("deduplicate") {
		t.n = s.n
		p.execute(t, s.ops)
	}
	return response{Granted, t.work}
}

// expireLocks releases expired locks. If any node has the commit record, the participant
// commits first.
func (f *node) expireLocks() {
	over := f.table.Expired(f.w.time(0))
	slices.SortFunc(over, func(a, b ID) int { return bytes.Compare(a[:], b[:]) })
	for _, id := range over {
		if t := f.lockOf(id); t == nil {
			f.table.Release(id)
		} else if !t.seeks {
			t.seeks, f.w.leftBehind = true, true
			f.start(func(p *process) { p.resolveInDoubt(t) })
		}
	}
}

func (p *process) resolveInDoubt(t *txnLock) {
	var found []*reply[cells]
	for _, m := range p.w.nodes {
		found = append(found, ask(p.node, m, "seek", func(answer func(cells)) { answer(m.recordOf(t.id)) }))
	}
	has := func(r *reply[cells]) bool { return r.is != cells{} }
	if p.await(time.Second, func() bool { return slices.ContainsFunc(found, has) }) {
		wrote := found[slices.IndexFunc(found, has)].is
		both := wrote
		if both.merge(t.wrote); both == wrote && (!p.w.has("quorum-before-resolve") || p.replicateRecord(t.id, wrote) != nil) {
			p.commitPrepared(t.id)
		}
	}
	if p.unlock(t.id) && p.w.has("incarnation-on-expiry") {
		p.incarnation++
	}
}

func (f *node) commitPrepared(id ID) bool {
	if t := f.lockOf(id); t != nil {
		f.store(t)
	}
	return f.unlock(id)
}

func (f *node) store(t *txnLock) {
	f.cells.merge(t.wrote)
	for k := 0; k < keys && f.w.has("high-water-mark"); k++ {
		f.minted[k] = max(f.minted[k], t.minted[k])
	}
}

func (f *node) unlock(id ID) (had bool) {
	t := f.lockOf(id)
	if f.table.Release(id); t != nil {
		f.locks, f.ended[id] = slices.DeleteFunc(f.locks, func(o *txnLock) bool { return o == t }), true
	}
	return t != nil
}

// command runs a command on one key, as soon as its slot is unlocked.
func (p *process) command(o op) (r *run, ok bool) {
	if !p.await(patience, func() bool { return !p.isLocked(slotOf(o.key)) || !p.w.has("writes-wait") }) {
		return nil, false
	}
	t := new(txnLock)
	p.execute(t, []op{o})
	p.store(t)
	return p.w.recordCommit(t.work, [][]op{{o}}), p.replicate(t.wrote, nil)
}

// The coordinator (acquire.go and commit.go in package txn).

// participant is the coordinator's view of one slot leader.
type participant struct {
	request
	leader *node
	until  time.Duration // the end of the TTL; 0: no locks yet
	work   work
	isNew  bool
}

type attempt struct {
	*process
	id           ID
	participants []*participant
	of           [slots]*participant
	over         bool
}

func (x *node) leader(slot uint16) *node {
	for _, o := range x.w.owners[slot] {
		if o.up && !x.w.happens("wrong leader") {
			return o
		}
	}
	return x.w.owners[slot][0]
}

// transact prepares rounds of commands and commits them, with retries. Only the first round's
// slots are declared.
func (p *process) transact(rounds [][]op) (r *run, ok bool) {
	var known []uint16
	for end, atOnce := p.w.now+patience, true; p.w.now < end; atOnce = false {
		p.w.attempts++
		a := &attempt{process: p, id: ID{byte(p.w.attempts), byte(p.w.attempts >> 8)}}
		for _, slot := range known {
			a.participantFor(slot)
		}
		a.renewTTLs()
		if all, ok := a.prepare(rounds, atOnce, end); ok {
			defer func() { a.over = true }()
			return p.w.recordCommit(all, rounds), a.commit(all.wrote)
		}
		a.over, known = true, nil
		for _, l := range a.participants {
			p.send(l.leader, "end", func() { l.leader.unlock(a.id) })
			if p.w.has("learn-slots") {
				known = append(known, l.slots...)
			}
		}
		p.sleep(ms)
	}
	return nil, false
}

func (a *attempt) participantFor(slot uint16) *participant {
	if a.of[slot] == nil {
		f := a.leader(slot)
		at := slices.IndexFunc(a.participants, func(l *participant) bool { return l.leader == f })
		if at < 0 {
			at, a.participants = len(a.participants), append(a.participants, &participant{request: request{id: a.id}, leader: f})
		}
		l := a.participants[at]
		a.of[slot], l.slots, l.isNew = l, append(slices.Clip(l.slots), slot), true
	}
	return a.of[slot]
}

func (a *attempt) prepare(rounds [][]op, atOnce bool, end time.Duration) (all work, ok bool) {
	for n, ops := range rounds {
		for _, o := range ops {
			l := a.participantFor(slotOf(o.key))
			l.ops = append(l.ops, o)
		}
		if slices.SortFunc(a.participants, func(a, b *participant) int { return a.leader.name - b.leader.name }); !a.w.has("lock-order") && a.id[0]%2 == 0 {
			slices.Reverse(a.participants)
		}
		for _, l := range a.participants {
			l.noWait, l.continues = n == 0 && atOnce || n > 0 && a.w.has("try-lock"), l.until > 0
			for state := Waiting; (l.isNew || l.ops != nil) && state != Granted; l.continues = true {
				if state = a.lockAndPrepare(l); state != Granted && (state != Waiting || l.noWait || a.w.now > end) {
					return all, false
				}
			}
			l.ops, l.isNew = nil, false
		}
		a.sleep(a.w.slow)
	}
	for _, l := range a.participants {
		if l.until-a.w.now < lockTTL/4 {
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

func (a *attempt) lockAndPrepare(l *participant) State {
	s, asked := l.request, a.w.now
	s.n++
	r := ask(a.node, l.leader, "step", func(give func(response)) { l.leader.start(func(p *process) { give(p.handle(s)) }) })
	if !a.await(lockWait+time.Second, func() bool { return r.came }) {
		return Lost
	}
	if r.is.state == Granted {
		l.n, l.work, l.until = s.n, r.is.work, max(l.until, asked+lockTTL)
	}
	return r.is.state
}

func (a *attempt) renewTTLs() {
	a.after(lockTTL/4, func() {
		for _, l := range a.participants {
			if f, asked := l.leader, a.w.now; !a.over && l.until > 0 && a.w.has("renew-ttl") {
				a.send(f, "renew", func() {
					if f.after(lockTTL, f.expireLocks); f.table.Renew(a.id, a.w.time(lockTTL)) == Granted {
						f.send(a.node, "answer", func() { l.until = max(l.until, asked+lockTTL) })
					}
				})
			}
		}
		if !a.over {
			a.renewTTLs()
		}
	})
}

// commit replicates the commit record and then the writes. Every program has several writes, so
// it needs a record, even in one slot. Package unconfirmed has the model of one-phase commit.
func (a *attempt) commit(wrote cells) bool {
	var kept []*reply[bool]
	if a.w.has("record-in-one-slot") || slices.ContainsFunc(a.participants, func(l *participant) bool { return len(a.participants) > 1 || len(l.slots) > 1 }) {
		if kept = a.replicateRecord(a.id, wrote); kept == nil && a.w.has("record-quorum") {
			return false
		}
	}
	if !a.w.has("delete-last") {
		a.deleteRecord(a.id, kept)
	}
	var led []*reply[bool]
	for _, l := range a.participants {
		led = append(led, ask(a.node, l.leader, "store", func(answer func(bool)) {
			t := l.leader.lockOf(a.id)
			stored := t != nil && (t.wrote == l.work.wrote || !a.w.has("checksum")) && l.leader.commitPrepared(a.id)
			l.leader.durable(func() { answer(stored) })
		}))
	}
	ok := a.replicate(wrote, func(slot uint16) *reply[bool] { return led[slices.Index(a.participants, a.of[slot])] }) || a.replicate(wrote, nil)
	if ok && a.w.has("delete-record") {
		a.deleteRecord(a.id, kept)
	}
	return ok
}

// replicate stores cells on a quorum of each slot's owners. If led is set, the quorum must
// include the slot's leader.
func (p *process) replicate(wrote cells, led func(uint16) *reply[bool]) bool {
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
