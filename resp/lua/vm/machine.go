package vm

import (
	"context"
	"errors"
)

// ErrMemory ends a script that needs more memory than its limit.
var ErrMemory = errors.New("not enough memory")

// Machine is a Lua state. It runs one script at a time, and can be used for many.
type Machine struct {
	// Globals is the environment of chunks that scripts load.
	Globals *Table
	// StringMeta is the metatable of all strings.
	StringMeta *Table
	// Host is asked whenever the context is; it may be nil. Its error ends the script too.
	Host interface{ Poll() error }

	main    *Thread
	nesting int // native calls into Lua that are in progress, in all threads

	ctx   context.Context
	steps int // until ctx is polled

	// At most one of these is set, while the panic that it belongs to unwinds the Go stack.
	raising bool
	raised  Value // the error, if raising
	halted  error

	memory meter
}

// meter enforces the memory limit. Go does not tell what one script holds, so the meter works like
// the pacer of a garbage collector: it adds up allocations, and when they could be too many, a census
// measures what is still reachable.
type meter struct {
	limit     int
	live      int // at the last census
	allocated int // since then
	allowance int // allocations that trigger the next census
	pinned    int // in Go variables, where a census cannot find them
	epoch     uint16
}

const (
	pollEvery     = 1024 // steps, each of which takes about as long as a call
	bytesPerStep  = 256  // that are copied or compared in that time
	valuesPerStep = bytesPerStep / valueSize

	minAllowance = 1 << 20
	// A script may exceed its limit by 1/overshoot unnoticed. Without that slack, a script just
	// below the limit would spend all its time in censuses.
	overshoot = 8
)

// New returns a machine with empty globals, whose scripts may hold limit bytes.
func New(limit int) *Machine {
	m := &Machine{memory: meter{limit: limit}}
	m.main = newThread(m)
	m.main.status = Running
	m.Globals = &Table{header: header{kind: KindTable}}
	return m
}

// Run calls f with the main thread. It fails with the cause of ctx when that ends, or with ErrMemory.
// f must call whatever can raise a Lua error in protected mode.
//
// If f panics, the machine must not be used again.
func (m *Machine) Run(ctx context.Context, f func(*Thread)) (err error) {
	m.ctx, m.steps = ctx, pollEvery
	m.memory.pinned = 0
	m.memory.measured(0)
	defer func() {
		if err = m.halted; err != nil {
			_ = recover()
		}
		m.ctx, m.halted, m.nesting = nil, nil, 0
		m.main.reset()
	}()
	f(m.main)
	return nil
}

// halt ends the script. No Lua code runs from now on, not even an error handler.
func (m *Machine) halt(err error) {
	m.halted = err
	panic(err)
}

// Machine returns the machine that the thread belongs to.
func (th *Thread) Machine() *Machine { return th.m }

// Work counts steps of work, and ends the script if its context has ended. Every loop whose length
// a script controls must call it.
func (th *Thread) Work(steps int) {
	if th.m.steps -= steps; th.m.steps < 0 {
		th.Poll()
	}
}

// Scan is Work for reading so many bytes.
func (th *Thread) Scan(bytes int) { th.Work(bytes / bytesPerStep) }

// Poll ends the script if its context has ended, or its host wants that.
func (th *Thread) Poll() {
	m := th.m
	if m.steps = pollEvery; m.ctx.Err() != nil {
		m.halt(context.Cause(m.ctx))
	}
	if m.Host != nil {
		if err := m.Host.Poll(); err != nil {
			m.halt(err)
		}
	}
}

// Allocate must be called before memory is allocated for a value. It ends the script if the memory
// does not fit into the limit. Only what is on a stack, or reachable from there, counts as held.
func (th *Thread) Allocate(bytes int) {
	th.Scan(bytes)
	memory := &th.m.memory
	if memory.allocated += bytes; memory.allocated > memory.allowance {
		th.collect(bytes)
	}
}

// Pin is Allocate for memory that only Go variables refer to. It counts until Unpin is called, or
// until an error leaves the native function.
func (th *Thread) Pin(bytes int) {
	th.Allocate(bytes)
	th.m.memory.pinned += bytes
}

// Unpin undoes Pin.
func (th *Thread) Unpin(bytes int) { th.m.memory.pinned -= bytes }

// Collect takes a census now, which clears weak tables.
func (th *Thread) Collect() { th.collect(0) }

// InUse returns the bytes that the script holds, including garbage since the last census.
func (th *Thread) InUse() int { return th.m.memory.live + th.m.memory.allocated }

func (th *Thread) collect(wanted int) {
	m := th.m
	live := m.takeCensus() + m.memory.pinned
	if wanted > m.memory.limit-live {
		m.halt(ErrMemory)
	}
	m.memory.measured(live + wanted)
	th.Scan(live)
}

// measured schedules the next census. The allowance grows with the live memory, which keeps the
// cost of all censuses proportional to the allocations.
func (m *meter) measured(live int) {
	m.live, m.allocated = live, 0
	m.allowance = min(max(live, minAllowance), max(m.limit-live, m.limit/overshoot))
}
