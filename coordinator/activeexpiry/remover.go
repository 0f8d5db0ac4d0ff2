package activeexpiry

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/replica/index/fieldttl"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/wakeup"
)

const (
	// tick is how late an expiry may be noticed.
	tick = 50 * time.Millisecond
	// retryPause follows a failed round.
	retryPause = time.Second
	// refreshEvery is how often the index is brought up to date for the slots that other nodes lead.
	refreshEvery = 10 * time.Second

	// A batch has at most maxKeys hashes, and removes at most maxFields fields of large ones. One
	// batch runs at a time, so these bound both how long clients' writes wait for a lane, and how much
	// is removed in one round trip. Batches are full only while there is a backlog.
	maxKeys   = 512
	maxFields = 4096
	// maxFieldsOfKey bounds the fields that one write removes.
	maxFieldsOfKey = 1024

	// A full batch is followed by a rest as long as the batch took, or manyKeysRest times as long, but
	// at most maxRest.
	manyKeysRest = 3
	maxRest      = time.Second

	// The pacer counts bytes. These are about what the removal writes for a hash and for a field.
	keyBytes   = 128
	fieldBytes = 32
)

// Options configure a [Remover]. All but IsReadOnly are required.
type Options struct {
	Index *fieldttl.Index
	// Leads reports whether this node runs the read-modify-writes of a slot. It must be false while
	// Now may be ahead of the majority's time, because a removal cannot be undone.
	Leads func(slot uint16) bool
	// IsReadOnly reports whether a database is left to its home in another site; nil: none is.
	IsReadOnly func(db uint8) bool
	// Ask runs commands and returns their replies. If it fails, some may have run all the same.
	Ask func(context.Context, ...command.Request) ([]command.Reply, error)
	// Finish returns once a key has no pending intent, and runs the rest of its command if nobody else does. It is
	// called concurrently.
	Finish func(context.Context, wire.Key) error
	// Pace returns when background work of so many bytes may proceed, or ctx has ended.
	Pace   func(ctx context.Context, bytes int) error
	Now    func() time.Time // cluster time, which expiries are compared with
	Logger *slog.Logger
}

// Remover removes the expired fields in the slots that its node leads.
type Remover struct {
	o       Options
	removed atomic.Int64
	batch   []fieldttl.Entry // taken from the index, and not handled yet; only Run uses it
	// readOnly has, by slot, the earliest expiry that was left to a database's home. Each refresh gives
	// them back to the index, because the home may move here before it has removed the fields.
	readOnly map[uint16]int64
	finisher finisher
}

// New returns a Remover, which works while Run runs.
func New(o Options) *Remover { return &Remover{o: o, readOnly: map[uint16]int64{}} }

// Removed returns how many expired fields the Remover has removed.
func (r *Remover) Removed() int64 { return r.removed.Load() }

// Run removes fields as they expire, until ctx ends.
func (r *Remover) Run(ctx context.Context) error {
	defer r.finisher.running.Wait()
	select {
	case <-r.o.Index.Used():
	case <-ctx.Done():
		return nil
	}
	for refreshed := time.Now(); ctx.Err() == nil; {
		refresh := time.Since(refreshed) >= refreshEvery
		if refresh {
			refreshed = time.Now()
			r.retryReadOnly()
		}
		more, err := r.runRound(ctx, refresh)
		switch {
		case err != nil:
			r.o.Logger.Debug("the removal of expired fields is postponed", "err", err)
			_ = wakeup.Sleep(ctx, retryPause)
		case !more:
			_ = wakeup.Sleep(ctx, tick)
		}
	}
	return nil
}

// runRound makes one write to each hash with expired fields. more says that some may have others
// left. A failure in one slot does not hold up the rest.
func (r *Remover) runRound(ctx context.Context, refresh bool) (more bool, err error) {
	now := r.o.Now().UnixMilli()
	var all outcome
	for slot := uint16(0); slot < ring.Slots && ctx.Err() == nil; slot++ {
		switch {
		case !r.o.Index.IsDue(slot, now):
		case r.o.Leads(slot):
			r.takeSlot(ctx, slot, now, &all)
		case refresh:
			all.add(false, r.o.Index.Refresh(ctx, slot))
		}
	}
	all.add(r.runBatch(ctx))
	return all.more, all.err
}

// outcome sums up the steps of a round.
type outcome struct {
	more bool
	err  error // the first
}

func (o *outcome) add(more bool, err error) {
	o.more, o.err = o.more || more, cmp.Or(o.err, err)
}

// takeSlot adds the slot's hashes with expired fields to the batch, and runs the batch whenever it
// is full.
func (r *Remover) takeSlot(ctx context.Context, slot uint16, now int64, all *outcome) {
	var after *fieldttl.Entry
	for {
		due, err := r.o.Index.Take(ctx, slot, now, after, maxKeys-len(r.batch))
		all.add(false, err)
		if r.batch = append(r.batch, due...); len(r.batch) < maxKeys {
			return
		}
		after = &due[len(due)-1]
		more, err := r.runBatch(ctx)
		if all.add(more, err); err != nil {
			return // the batch is back in the index, and with it the rest of the slot
		}
	}
}

// runBatch removes expired fields from the hashes in the batch, and empties the batch. If it fails, it
// gives them back to the index. more says that a hash may have further expired fields.
//
// Only a full batch, the sign of a backlog, yields to clients. So events are on time while other
// background work uses up the pacer's budget.
func (r *Remover) runBatch(ctx context.Context) (more bool, err error) {
	batch := slices.DeleteFunc(r.batch, func(e fieldttl.Entry) bool { return r.leaveToHome(e) || r.startFinishing(ctx, e) })
	if r.batch = r.batch[:0]; len(batch) == 0 {
		return false, nil
	}
	limit := min(maxFields/len(batch), maxFieldsOfKey)
	requests := make([]command.Request, len(batch))
	for i := range batch {
		requests[i] = command.RemoveExpiredRequest(batch[i].Key, limit)
	}
	began := time.Now()
	replies, err := r.o.Ask(ctx, requests...)
	if err != nil {
		for i := range batch {
			r.o.Index.Retry(batch[i].Key.Slot, batch[i].At)
		}
		return false, err
	}
	fields := 0
	for i := range replies {
		n := replies[i].Int()
		r.removed.Add(n)
		fields += min(int(n), limit) // more than limit go with one tombstone
		more = more || n == int64(limit)
	}
	if more || len(batch) == maxKeys {
		_ = wakeup.Sleep(ctx, restAfter(time.Since(began), len(batch)))
		err = r.o.Pace(ctx, len(batch)*keyBytes+fields*fieldBytes)
	}
	return more, err
}

// leaveToHome reports whether a hash is in a database that this site may not write, and notes that.
func (r *Remover) leaveToHome(e fieldttl.Entry) bool {
	if r.o.IsReadOnly == nil || !r.o.IsReadOnly(e.Key.DB) {
		return false
	}
	r.readOnly[e.Key.Slot] = min(e.At, cmp.Or(r.readOnly[e.Key.Slot], e.At))
	return true
}

func (r *Remover) retryReadOnly() {
	for slot, at := range r.readOnly {
		r.o.Index.Retry(slot, at)
	}
	clear(r.readOnly)
}

// restAfter returns for how long the lanes are left to clients after a full batch. The pacer does not
// see to that: it watches only the disk. Many hashes mean that all leaders are at work, and each writes
// to the others' lanes too.
func restAfter(took time.Duration, hashes int) time.Duration {
	if hashes == maxKeys {
		took *= manyKeysRest
	}
	return min(took, maxRest)
}
