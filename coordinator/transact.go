package coordinator

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/forward"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/coordinator/txn"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/panics"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/version"
)

// This file is transactions whose keys are in several slots. The node that the client has asked borrows the turn of
// each slot from the slot's leader (borrow.go), which tries the commands on its slots, and says what they have written.
// If all could be tried, the transaction is decided: what all of them have written becomes one record. W nodes keep
// the record before anybody sees a part of it (record.go). Then each leader stores its part as any write. So the
// transaction takes effect as a whole or not at all, whoever dies.

var (
	// ErrTooLarge: the transaction cannot take effect as a whole, as it writes too much, or some nodes do not know how.
	// Nothing was done. It may be carried out slot by slot.
	ErrTooLarge = errors.New("this transaction cannot take effect as a whole")
	// ErrRetry: another transaction is in the way. Nothing was done, and the transaction has to begin again.
	ErrRetry = errors.New("a transaction has to begin again")
)

const (
	// turnMargin is how much of its time a transaction has to have left when it is decided.
	turnMargin = txn.LockLease / 4
	// DefaultTxnBytes is the default of [Options.MaxTxnBytes].
	DefaultTxnBytes = 32 << 20
	// TxnBytesLimit bounds it: a record travels in one message.
	TxnBytesLimit = 64 << 20
	// maxCopied is the same bound for a transaction that copies large collections.
	maxCopied = 120 << 20

	// ErrUnsure is the only error after which a transaction may take effect.
	ErrUnsure = command.Fault("UNCERTAIN too few nodes answered in time: the transaction takes effect as a whole, now or in a moment, or not at all")
)

// Trial is a transaction over several slots that is not decided yet.
type Trial interface {
	// Try has commands tried out, and fills in their replies. They see what was tried before. If it
	// fails, the transaction cannot be decided any more.
	Try(ctx context.Context, x *forward.Exec) error
	// Verify ends a run of the transaction's body. If the run has seen a reply that was predicted wrongly
	// (speculate.go), again is true: the body has to run once more, in the same Trial, and its outcome so far is void.
	Verify(ctx context.Context) (again bool, err error)
	// Decide makes everything take effect that was tried. If it fails, nothing was done, unless the
	// error is UNCERTAIN. bySlot lets each slot's part take effect by itself.
	Decide(ctx context.Context, bySlot bool) error
	// Drop ends the transaction: nothing was done. It may be called at any time.
	Drop()
	// Slots returns all slots that it has asked for.
	Slots() []uint16
	// Written returns the keys of a slot that it has written to, some of them several times. They are not to be changed.
	Written(slot uint16) []wire.Key
}

// transaction is a Trial that predicts nothing.
type transaction struct {
	terms   Terms
	c       *Coordinator
	w       int
	began   time.Time
	of      map[uint16]*leader
	leaders []*leader             // in the order of their names, in which all transactions ask them
	size    int                   // bytes that it has written
	grows   bool                  // it needs more space than it frees
	copies  bool                  // it has copied keys, as RENAME does
	copied  int                   // bytes of large collections that it has written since then; they are not in size
	blind   map[quorum.KeyID]bool // of each key that it has used: its first use was a blind write
	leases  *leases
	failed  error // why a Try has failed; a script may have caught that, and gone on
	met     int64 // leading.connects when it began
}

// Terms is what is known of a transaction before it begins.
type Terms struct {
	Slots  []uint16 // to be had from the first Try on, although no command needs them yet
	Holds  Holding
	Others int  // how many more scripts, or pops, than one share it; each counts as a transaction
	Exact  bool // no reply is predicted

	retried bool // all members send writes again that get ErrCopying
}

// Holding is what others are told who want to write to the slots of a transaction, once it has had its turn for so long.
// Until then they wait. The zero Holding lets them wait until it ends.
type Holding struct {
	After time.Duration
	Tell  command.Fault
}

// leader is a node that leads some of the transaction's slots.
type leader struct {
	node    string // "" is this one
	slots   []uint16
	locked  int  // how many of slots it has lent
	asked   bool // it may have lent its turn
	lends   bool
	n       uint64 // how many times it has tried commands
	made    []wire.KeyedCell
	counted int                   // how many of made are in the transaction's size
	listed  int                   // how many are in written: few transactions ask for that
	written map[uint16][]wire.Key // their keys, by slot

	// Of one Try.
	of   []int // its commands
	exec forward.Exec
	done int // how many of them have replies
}

// Begin begins a transaction, whose writes are to be stored at w nodes (0: the node's own W).
func (c *Coordinator) Begin(w int, terms Terms) Trial {
	c.tried.Add(uint64(1 + terms.Others))
	t := &transaction{
		c: c, terms: terms, leases: newLeases(c, terms), w: w, began: time.Now(), met: c.Connects(),
		of: make(map[uint16]*leader, len(terms.Slots)), blind: map[quorum.KeyID]bool{},
	}
	if terms.Exact {
		return t
	}
	return &speculation{transaction: t}
}

func (t *transaction) Verify(context.Context) (again bool, err error) { return false, nil }

// made returns all that the transaction has written.
func (t *transaction) made() (cells []wire.KeyedCell) {
	for _, l := range t.leaders {
		cells = append(cells, l.made...)
	}
	return cells
}

func (t *transaction) Slots() (all []uint16) {
	for _, l := range t.leaders {
		all = append(all, l.slots...)
	}
	return all
}

func (t *transaction) Written(slot uint16) []wire.Key {
	l := t.of[slot]
	if l == nil {
		return nil
	}
	if l.written == nil {
		l.written = map[uint16][]wire.Key{}
	}
	for ; l.listed < len(l.made); l.listed++ {
		k := l.made[l.listed].Key
		l.written[k.Slot] = append(l.written[k.Slot], k)
	}
	return l.written[slot]
}

func (t *transaction) Try(ctx context.Context, x *forward.Exec) error {
	if t.failed == nil {
		t.failed = t.try(ctx, x)
	}
	return t.failed
}

func (t *transaction) try(ctx context.Context, x *forward.Exec) error {
	t.grows = t.grows || x.Grows
	for _, u := range x.Uses {
		if _, used := t.blind[quorum.KeyIDOf(u.Key)]; !used {
			t.blind[quorum.KeyIDOf(u.Key)] = u.Blind
		}
		t.copies = t.copies || u.Copies
	}
	if t.copies {
		t.leases.pause()
		defer func() { t.leases.resume() }() // begin may replace the leases
	}
	if err := t.divide(x); err != nil {
		return err
	}
	var err error
	switch {
	case !slices.ContainsFunc(t.leaders, func(l *leader) bool { return l.asked }):
		err = t.begin(ctx)
	default:
		err = t.more()
	}
	if err == nil {
		err = each(t.those(func(l *leader) bool { return l.done < len(l.exec.Commands) }), t.goOn)
	}
	for _, l := range t.leaders {
		for n, i := range l.of {
			x.Commands[i].Reply, x.Commands[i].Err = l.exec.Commands[n].Reply, l.exec.Commands[n].Err
		}
		for ; l.counted < len(l.made); l.counted++ {
			t.count(l.made[l.counted].Cell)
		}
		l.of, l.exec, l.done = l.of[:0], forward.Exec{Commands: l.exec.Commands[:0]}, 0
	}
	if err == nil && (t.size > t.c.opts.MaxTxnBytes || t.size+t.copied > maxCopied) {
		return ErrTooLarge
	}
	return err
}

// count adds a write to the transaction's size. The copy of a large collection does not count towards [Options.MaxTxnBytes]:
// a client can split its own writes, but not a RENAME.
func (t *transaction) count(write *version.Cell) {
	if n := len(write.Bytes()); t.copies && write.IsCollection() && n >= replica.BulkBytes {
		t.copied += n
	} else {
		t.size += n
	}
}

// those returns some of the leaders.
func (t *transaction) those(are func(*leader) bool) []*leader {
	return slices.DeleteFunc(slices.Clone(t.leaders), func(l *leader) bool { return !are(l) })
}

// each calls do for all leaders at the same time, and returns the first error.
func each(leaders []*leader, do func(*leader) error) (err error) {
	switch len(leaders) {
	case 0:
		return nil
	case 1:
		return do(leaders[0])
	}
	failed := make([]error, len(leaders))
	var wg panics.Group
	defer wg.Wait()                                                                        // also if this goroutine panics
	own := max(0, slices.IndexFunc(leaders, func(l *leader) bool { return l.node == "" })) // its work needs a large stack
	for i, l := range leaders {
		if i != own {
			wg.Go(func() { failed[i] = do(l) })
		}
	}
	failed[own] = do(leaders[own])
	wg.Wait()
	for _, f := range failed {
		err = cmp.Or(err, f)
	}
	return err
}

// divide finds out who leads the commands' slots.
func (t *transaction) divide(x *forward.Exec) error {
	v := t.c.View()
	for _, slot := range t.terms.Slots {
		if _, err := t.leaderOf(slot); err != nil {
			return err
		}
	}
	t.terms.Slots = nil
	size := 0
	for i := range x.Commands {
		cmd := x.Commands[i]
		l, err := t.leaderOf(cmd.Slot)
		if err != nil {
			return err
		}
		size += forward.EncodedSize(&cmd)
		cmd.StandIn = t.c.NeedsStandIn(&v, cmd.Slot, cmp.Or(l.node, t.c.opts.Self))
		l.exec.Proto, l.exec.R, l.exec.W, l.exec.By = x.Proto, x.R, x.W, x.By
		if cap(l.of) == 0 { // about its share
			l.of, l.exec.Commands = make([]int, 0, 1+len(x.Commands)/2), make([]forward.Command, 0, 1+len(x.Commands)/2)
		}
		l.of, l.exec.Commands = append(l.of, i), append(l.exec.Commands, cmd)
	}
	if t.size+size > 2*t.c.opts.MaxTxnBytes && !(t.copies && size <= maxCopied) { // most of that would be written
		return ErrTooLarge
	}
	self := t.c.opts.Self
	slices.SortFunc(t.leaders, func(a, b *leader) int { return cmp.Compare(cmp.Or(a.node, self), cmp.Or(b.node, self)) })
	return nil
}

// leaderOf returns the leader of a slot. A transaction has only one.
func (t *transaction) leaderOf(slot uint16) (*leader, error) {
	if l := t.of[slot]; l != nil {
		return l, nil
	}
	node, err := t.c.Route(slot, command.RMW)
	if err != nil {
		return nil, err
	}
	at := slices.IndexFunc(t.leaders, func(l *leader) bool { return l.node == node })
	if at < 0 {
		at = len(t.leaders)
		t.leaders = append(t.leaders, &leader{node: node})
	}
	l := t.leaders[at]
	t.of[slot], l.slots = l, append(l.slots, slot)
	return l, nil
}

func (t *transaction) Drop() {
	t.leases.end()
	for _, l := range t.leaders {
		if l.asked {
			t.end(l)
		}
	}
}

func (t *transaction) Decide(ctx context.Context, bySlot bool) (err error) {
	defer func() {
		if err == nil {
			t.c.transactions.Add(uint64(1 + t.terms.Others))
		}
	}()
	r := wire.CommitRecord{ID: t.leases.id, Frees: !t.grows, Cells: t.made()}
	switch {
	case t.failed != nil:
		return t.failed
	case len(r.Cells) == 0:
		t.Drop()
		return nil
	}
	if t.met != t.c.Connects() || !t.leases.last(t.leaders, turnMargin) { // a leader may have started anew
		if t.leases.renew(); !t.leases.last(t.leaders, turnMargin) {
			return ErrRetry
		}
	}
	return t.finish(ctx, &r, bySlot)
}

// finish stores what was decided.
func (t *transaction) finish(ctx context.Context, r *wire.CommitRecord, bySlot bool) error {
	defer panics.Escalate()
	first := make([]string, 0, len(t.leaders)) // they are known to answer
	for _, l := range t.leaders {
		if l.node != "" {
			first = append(first, l.node)
		}
	}
	need := t.c.WriteQuorum(t.w, len(t.c.Ring().Members()))
	others := t.c.RecordHolders(first, need)
	if got := 1 + len(others); got < need {
		return &route.NoQuorumError{Op: "write", Need: need, Got: got}
	}
	defer t.leases.end()
	if t.copied > 0 {
		t.leases.pause()
	}
	var kept *txn.RecordCopies
	if !bySlot && len(slotsOf(r.Cells)) > 1 || t.size+t.copied > route.SoftFrameBytes { // else one short message brings an owner all that belongs together
		kept = t.c.ReplicateRecord(r, others, need, time.Now().Add(t.most(r.Cells)))
		if !kept.HasQuorum() {
			return ErrUnsure // whoever keeps it brings it to its end
		}
	}
	if !t.store(ctx, r.Cells, kept) {
		return ErrUnsure
	}
	return nil
}
