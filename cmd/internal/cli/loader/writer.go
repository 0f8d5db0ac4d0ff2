package loader

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/cespare/xxhash/v2"
	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/storage/rdb"
	"github.com/dynaring/dynaring/storage/version"
)

// Limits of one pipeline. The more keys it has, the closer their slots are, and the cheaper for a
// node to store.
const (
	maxBatchKeys  = 8192
	maxBatchBytes = 4 << 20
)

// step is what has to be sent next for a write.
type step int

const (
	stepCreate    step = iota // RESTORE, which fails if the key exists
	stepCompare               // DUMP or DDUMP, and PEXPIRETIME
	stepOverwrite             // RESTORE REPLACE
	stepDelete
	stepReadSiblings // DGET and PEXPIRETIME: see merge.go
	stepAddSibling   // DPUT
	stepSiblings     // not pipelined: see siblings.go
	stepLarge        // not pipelined: see large.go
	stepDone
)

func (o *Options) firstStep() step {
	switch {
	case o.DryRun:
		return stepCompare
	case o.Replace && !o.KeepEqual:
		return stepOverwrite
	}
	return stepCreate
}

// write is an entry in a writer's queue.
type write struct {
	Key
	slot    uint16
	step    step
	spool   *spool   // the value, if Payload is nil
	builder *builder // of a large value, from the last attempt
	builds  int      // that were given up
	recoded int      // how many of its forms recode has tried
	weight  int64    // its share of the memory budget
	differs bool     // a comparison has found another value in the target
	unsure  bool     // an attempt has failed, but may have taken effect

	lacking   version.Carried // of a merge: the values that the target may lack, oldest first
	hasMerged bool            // one of them has been sent

	barrier chan<- struct{} // if set, this is no write: signal when all before it are done
}

// noteDoubt records that a step has failed, but may have taken effect.
func (w *write) noteDoubt() {
	switch w.step {
	case stepCreate, stepOverwrite:
		w.unsure = true
	case stepAddSibling:
		w.unsure, w.step = true, stepReadSiblings
	}
}

func (w *write) size() int64 {
	const overhead = 512 // of this entry and its commands in the client library
	n := overhead + len(w.Name) + len(w.Payload)
	if w.spool != nil {
		n += w.spool.memory.Cap()
	}
	return int64(n)
}

// writer writes the keys of its hash slots, one batch at a time.
type writer struct {
	*Loader
	link  *link
	queue chan *write

	held  *write          // taken from the queue, but not part of the last batch
	names map[uint64]bool // hashes of the keys in the batch
}

func newWriter(l *Loader, k *link) *writer {
	return &writer{Loader: l, link: k, queue: make(chan *write, 2*maxBatchKeys), names: map[uint64]bool{}}
}

func (wr *writer) run(ctx context.Context) error {
	defer wr.link.disconnect()
	for {
		if wr.held == nil {
			select {
			case wr.held = <-wr.queue:
			case <-ctx.Done():
				return context.Cause(ctx)
			}
		}
		if wr.held.barrier != nil {
			wr.held.barrier <- struct{}{}
			wr.held = nil
			continue
		}
		batch := wr.takeBatch()
		err := wr.writeBatch(ctx, batch)
		var weight int64
		for _, w := range batch {
			w.spool.close()
			weight += w.weight
			if w.unsure && w.step != stepDone {
				wr.finish(w, unsure)
			}
		}
		wr.budget.Release(weight)
		if err != nil {
			return err
		}
	}
}

// takeBatch returns the held write, and those that wait behind it. A batch has each key once, so
// that retrying a part of it cannot reorder the writes of a key.
func (wr *writer) takeBatch() (batch []*write) {
	clear(wr.names)
	var size int64
	for len(batch) < maxBatchKeys && size < maxBatchBytes && wr.held != nil && wr.held.barrier == nil {
		name := xxhash.Sum64(wr.held.Name) + uint64(wr.held.DB)
		if wr.names[name] {
			break
		}
		wr.names[name] = true
		batch, size = append(batch, wr.held), size+wr.held.weight
		select {
		case wr.held = <-wr.queue:
		default:
			wr.held = nil
		}
	}
	return batch
}

// discardQueue frees what a writer that has stopped still holds.
func (wr *writer) discardQueue() {
	if wr.held != nil {
		wr.held.spool.close()
	}
	for len(wr.queue) > 0 {
		(<-wr.queue).spool.close()
	}
}

func (wr *writer) writeBatch(ctx context.Context, batch []*write) error {
	for _, w := range batch {
		wr.prepare(w)
	}
	// A node stores keys in the order of their slots, and inserts neighbours faster.
	slices.SortFunc(batch, func(a, b *write) int { return cmp.Or(a.DB-b.DB, int(a.slot)-int(b.slot)) })
	for rest := batch; len(rest) > 0; {
		n := 1
		for n < len(rest) && rest[n].DB == rest[0].DB {
			n++
		}
		if err := wr.writeDatabase(ctx, rest[:n]); err != nil {
			return err
		}
		rest = rest[n:]
	}
	return nil
}

// prepare adapts a write to the target.
func (wr *writer) prepare(w *write) {
	switch longest := wr.longestString(w); {
	case longest > wr.servers.maxValue:
		wr.fail(w, fmt.Errorf("it has a string of %d bytes, and the limit is %d (--max-value)", longest, wr.servers.maxValue))
	case w.step == stepDelete && wr.opts.DryRun:
		wr.finish(w, deleted)
	case !wr.servers.siblings:
		if err := wr.doWithoutSiblings(w); err != nil {
			wr.fail(w, err)
		}
	}
}

// longestString returns 0 for a payload that is about to be sent: the server checks it for free.
func (wr *writer) longestString(w *write) (longest int) {
	switch {
	case w.spool != nil:
		return w.spool.longest
	case wr.opts.DryRun && w.Payload != nil:
		v, _ := rdb.Parse(w.Payload, proto.MaxBulk)
		_, longest = v.Size()
	}
	return longest
}

// writeDatabase brings writes of one database to their end.
func (wr *writer) writeDatabase(ctx context.Context, writes []*write) error {
	pending := slices.Clone(writes)
	err := wr.link.retry(ctx, writes[0].DB, func() error {
		for {
			pending = slices.DeleteFunc(pending, func(w *write) bool { return w.step >= stepSiblings })
			if len(pending) == 0 {
				return nil
			}
			if err := wr.sendSteps(ctx, pending); err != nil {
				return err
			}
		}
	})
	for _, w := range writes {
		if err == nil && w.step != stepDone {
			err = wr.writeAlone(ctx, w)
		}
	}
	return err
}

// sendSteps pipelines the next step of each write. Its error is transient or final.
func (wr *writer) sendSteps(ctx context.Context, writes []*write) (worst error) {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	pipe := wr.link.conn.Pipeline()
	var size int64
	for _, w := range writes {
		wr.queueStep(ctx, pipe, w)
		size += w.size()
	}
	wr.link.allowBytes(size)
	replies, err := pipe.Exec(ctx)
	if err != nil && (!isReply(err) || !slices.ContainsFunc(replies, hasFailed)) { // the connection or the login
		for _, w := range writes {
			w.noteDoubt()
		}
		return err
	}
	for _, w := range writes {
		switch w.step {
		case stepCompare:
			err, replies = wr.afterComparison(w, replies[0].(*redis.StringCmd), replies[1].(*redis.IntCmd)), replies[2:]
		case stepReadSiblings:
			err, replies = wr.afterReadingSiblings(w, replies[0].(*redis.SliceCmd), replies[1].(*redis.IntCmd)), replies[2:]
		case stepAddSibling:
			err, replies = wr.afterAddingSibling(w, replies[0].Err()), replies[1:]
		default:
			err, replies = wr.afterWrite(w, replies[0].Err()), replies[1:]
		}
		switch {
		case err == nil:
			wr.link.noteProgress()
		case IsRefusal(err):
			wr.fail(w, err)
		case worst == nil || !IsTransient(err):
			worst = err
		}
	}
	return worst
}

func hasFailed(cmd redis.Cmder) bool { return cmd.Err() != nil }

// queueStep adds commands to a pipeline. Each keeps its own error, so Process returns none.
func (wr *writer) queueStep(ctx context.Context, pipe redis.Pipeliner, w *write) {
	switch w.step {
	case stepCreate:
		_ = pipe.Process(ctx, redis.NewStatusCmd(ctx, "restore", w.Name, w.Expiry, w.Payload, "absttl"))
	case stepOverwrite:
		_ = pipe.Process(ctx, redis.NewStatusCmd(ctx, "restore", w.Name, w.Expiry, w.Payload, "absttl", "replace"))
	case stepCompare:
		_ = pipe.Process(ctx, redis.NewStringCmd(ctx, DumpCommand(wr.servers.siblings), w.Name))
		_ = pipe.Process(ctx, redis.NewIntCmd(ctx, "pexpiretime", w.Name))
	case stepDelete:
		_ = pipe.Process(ctx, redis.NewIntCmd(ctx, "del", w.Name))
	case stepReadSiblings:
		_ = pipe.Process(ctx, redis.NewSliceCmd(ctx, "dget", w.Name))
		_ = pipe.Process(ctx, redis.NewIntCmd(ctx, "pexpiretime", w.Name))
	case stepAddSibling:
		queueSibling(ctx, pipe, w)
	}
}

func (wr *writer) afterWrite(w *write, err error) error {
	switch {
	case err == nil && w.step == stepDelete:
		wr.finish(w, deleted)
	case err == nil:
		wr.finishWritten(w)
	case redis.HasErrorPrefix(err, "BUSYKEY"):
		w.step = stepCompare
	case isStrict(err) && rdb.HoldsSiblings(w.Payload):
		return wr.dropSiblingsOfStrictKey(w)
	case IsRefusal(err) && w.step != stepDelete:
		return wr.recode(w, err)
	case IsTransient(err):
		w.noteDoubt()
		return err
	default:
		return err
	}
	return nil
}

// payloadForms are the ways to write a value: what most servers read, and what Valkey does.
var payloadForms = []func(dst []byte, v rdb.Value) []byte{rdb.Append, rdb.AppendForValkey}

// isUnknownVersion reports whether a server has refused a payload for its RDB version.
func isUnknownVersion(err error) bool { return redis.HasErrorPrefix(err, "DUMP payload version") }

// recode gives a refused payload another chance: in the other forms, and then in pieces. If none
// of that is new, it returns the refusal.
func (wr *writer) recode(w *write, refused error) error {
	v, err := rdb.Parse(w.Payload, proto.MaxBulk)
	if err != nil {
		return refusal{err}
	}
	for w.recoded < len(payloadForms) && (w.recoded == 0 || isUnknownVersion(refused)) {
		payload := payloadForms[w.recoded](nil, v)
		if w.recoded++; !bytes.Equal(payload, w.Payload) {
			w.Payload = payload
			return nil
		}
	}
	if v.Kind == rdb.String && v.HasSiblings() && !isTooManySiblings(refused) { // each alone may be small enough
		if wr.opts.Merge {
			return w.beginMerge()
		}
		w.step = stepSiblings
		return nil
	}
	if v.Kind == rdb.String || lacksFieldExpiry(refused) || isTooManySiblings(refused) {
		return refused
	}
	w.spool = newSpool(wr.servers.pieceBytes())
	if err := w.spool.add(v); err != nil {
		return refusal{err}
	}
	w.step = stepLarge
	return nil
}

func (wr *writer) afterComparison(w *write, dump *redis.StringCmd, expiry *redis.IntCmd) error {
	payload, err := dump.Bytes()
	missing := errors.Is(err, redis.Nil)
	switch {
	case missing && wr.opts.DryRun:
		wr.finishWritten(w)
		return nil
	case missing:
		w.step = stepCreate
		return nil
	case err != nil && !lacksMemory(err) && !(IsRefusal(err) && redis.HasErrorPrefix(err, "the value has")): // too large to be equal
		return err
	case expiry.Err() != nil:
		return expiry.Err()
	case max(expiry.Val(), 0) == w.Expiry && equalPayloads(payload, w.Payload, wr.comparisonHorizon(0)):
		wr.finishEqual(w)
		return nil
	case wr.opts.Merge:
		return w.beginMerge()
	case !wr.opts.Replace:
		return refusal{ErrExists}
	}
	if w.differs, w.step = true, stepOverwrite; wr.opts.DryRun {
		wr.finishWritten(w)
	}
	return nil
}

// writeAlone writes a key that takes several round trips. Its error is final.
func (wr *writer) writeAlone(ctx context.Context, w *write) error {
	isEqual, store := wr.equalsLarge, wr.storeLarge
	if w.step == stepSiblings {
		isEqual, store = wr.equalsSiblings, wr.storeSiblings
	}
	same := false
	err := wr.link.retry(ctx, w.DB, func() (err error) {
		if wr.opts.firstStep() != stepOverwrite && !w.hasBegunInPlace() {
			if same, err = wr.compareAlone(ctx, w, isEqual); same || err != nil || wr.opts.DryRun {
				return err
			}
		}
		err = store(ctx, w)
		w.unsure = w.unsure || w.step != stepLarge || w.builder != nil && w.builder.filled // else the key cannot have arrived
		return err
	})
	switch {
	case IsRefusal(err):
		wr.fail(w, err)
	case err != nil:
		return err
	case same:
		wr.finishEqual(w)
	default:
		wr.finishWritten(w)
	}
	return nil
}

// compareAlone reports whether the target has the key already. It fails with ErrExists if the
// key is in the way.
func (wr *writer) compareAlone(ctx context.Context, w *write, isEqual func(context.Context, *write) (bool, error)) (same bool, err error) {
	const noKey = -2
	expiry, err := wr.link.conn.Do(ctx, "pexpiretime", w.Name).Int64()
	if err != nil || expiry == noKey {
		return false, err
	}
	if max(expiry, 0) == w.Expiry {
		if same, err = isEqual(ctx, w); same || err != nil {
			return same, err
		}
	}
	if w.differs = true; !wr.opts.Replace {
		return false, refusal{ErrExists}
	}
	return false, nil
}

func (wr *writer) finish(w *write, o outcome) {
	w.step = stepDone
	wr.tally.countKey(o)
}

func (wr *writer) finishWritten(w *write) {
	if w.differs {
		wr.finish(w, replaced)
	} else {
		wr.finish(w, written)
	}
}

// finishEqual credits an equal key to the attempt that seemed to fail, if there was one.
func (wr *writer) finishEqual(w *write) {
	if w.unsure {
		wr.finishWritten(w)
	} else {
		wr.finish(w, equal)
	}
}

func (wr *writer) fail(w *write, err error) {
	w.step = stepDone
	wr.tally.countFailure(Failure{DB: w.DB, Key: w.Name, Err: err})
}
