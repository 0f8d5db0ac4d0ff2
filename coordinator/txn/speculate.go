package txn

import (
	"bytes"
	"context"
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/forward"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/version"
)

// This file is speculative execution of long transactions.
//
// A script waits for the reply to each call. If the call goes to another leader, locks a new slot or reads a new key
// at its quorum, that wait is a round trip. So after the first few calls, the coordinator predicts each reply on a
// scratch copy of its own replica, and sends the calls to the leaders in batches. Only the leaders' replies count:
//
//   - If all predictions were right, the run was one that the script could have had without speculation.
//   - If a prediction was wrong (XADD's id, a replica that lags), the script is run again from the log of the real
//     replies. As long as it makes the same calls, nothing is sent twice.
//   - If it makes other calls, the transaction is aborted, and begins again without speculation.
//
// Leaders know nothing of this: to them a batch is like a MULTI.

const (
	// exactBatches is how many batches of a transaction are never predicted. Most scripts end before.
	exactBatches = 64
	// exactMergedBatches takes its place where merged scripts run one after the other, as those of one job
	// queue do. Together they are almost sure to make many more calls.
	exactMergedBatches = 8
	// maxLogBytes bounds the log of a transaction. Beyond it each call goes to its leader by itself.
	maxLogBytes = 128 << 20
	// The log may also take no more than minLogBytes, plus bytesPerBatch for each batch. Larger batches gain
	// little from a saved round trip, and the scratch copy would hold their values too.
	minLogBytes   = 4 << 20
	bytesPerBatch = 16 << 10
	// maxSeedBytes is how much a transaction may have written in those batches, as the scratch copy has to merge that.
	maxSeedBytes = 4 << 20
	// loggedBytes is what a command takes in the log besides its arguments and its reply.
	loggedBytes = 512
	// replayGrowth is by what factor the log grows between two replays. So all replays together are linear.
	replayGrowth = 4
)

// These end a run of a transaction's body, and no client sees them.
const (
	// errMispredicted: the run has seen a wrong prediction, and has to be replayed.
	errMispredicted = command.Fault("ERR a transaction has to be replayed")
	// errDiverged: the transaction has to begin again without speculation. Nothing was done.
	errDiverged = command.Fault("ERR a transaction has to begin again without speculation")
)

// speculation is a TwoPhase that predicts replies.
type speculation struct {
	*twoPhase
	scratch *quorum.Lock // nil: nothing is predicted at present

	log      []*Batch // all batches so far, with their replies
	logBytes int
	next     int    // the batch that the current run makes next; less than len(log) during a replay
	sent     int    // batches before this one have the leaders' replies
	unsent   volume // of the others

	long     bool  // it has passed the batches that are never predicted
	wrong    bool  // the current run has seen a wrong prediction
	replayAt int   // the length of the log at which such a run is ended early
	ended    error // why the current run cannot go on
	exact    bool  // speculation is over, and the log is dropped
}

type volume struct{ commands, bytes int }

func (s *speculation) Prepare(ctx context.Context, x *Batch) error {
	switch {
	case s.ended != nil:
	case s.next < len(s.log):
		s.ended = s.replayBatch(x)
	case s.exact:
		return s.twoPhase.Prepare(ctx, x)
	default:
		s.ended = s.appendBatch(ctx, x)
	}
	return s.ended
}

// replayBatch answers a batch from the log.
func (s *speculation) replayBatch(x *Batch) error {
	was := s.log[s.next]
	if !sameOptions(x, was) || !slices.EqualFunc(x.Commands, was.Commands, func(a, b forward.Command) bool {
		return a.DB == b.DB && slices.EqualFunc(a.Args, b.Args, bytes.Equal)
	}) {
		return errDiverged
	}
	copy(x.Commands, was.Commands)
	s.next++
	return nil
}

func sameOptions(x, y *Batch) bool {
	return x.Proto == y.Proto && x.Quorum == y.Quorum && x.By == y.By
}

// appendBatch adds a batch to the log, and gives it predicted replies or real ones.
func (s *speculation) appendBatch(ctx context.Context, x *Batch) error {
	serial := s.opts.Merged > 0 && len(x.Commands) == 1
	if !s.long && (len(s.log) >= exactBatches || serial && len(s.log) >= exactMergedBatches) {
		if s.long = true; s.size+s.copied < maxSeedBytes {
			s.scratch = s.m.newScratch(s.allWrites())
		}
	}
	if s.scratch != nil && slices.ContainsFunc(x.uses, s.m.copiesLocalBulk) {
		s.dropScratch() // to copy twice would cost more than all round trips
	}
	predicted := s.scratch != nil && s.m.predictReplies(s.scratch, &x.Exec)
	s.log, s.next = append(s.log, x), s.next+1
	s.unsent.commands, s.unsent.bytes = s.unsent.commands+len(x.Commands), s.unsent.bytes+bytesOf(x)
	if predicted && s.unsent.commands < min(len(s.log)/2, forward.SoftCommands) && s.unsent.bytes < route.SoftFrameBytes {
		return nil
	}
	if err := s.sendBatches(ctx, len(s.log)-1); err != nil {
		return err
	}
	over := s.logBytes > min(maxLogBytes, minLogBytes+bytesPerBatch*len(s.log)) || s.scratch == nil && s.long
	switch {
	case s.wrong && (over || len(s.log) >= s.replayAt):
		return errMispredicted
	case over:
		s.endSpeculation()
	}
	return nil
}

func bytesOf(x *Batch) (n int) {
	for i := range x.Commands {
		n += forward.EncodedSize(&x.Commands[i]) + len(x.Commands[i].Reply)
	}
	return n
}

// sendBatches has the leaders prepare all batches that they have not received yet. The
// transaction's function has already seen the predicted replies of the batches before the index
// seen.
func (s *speculation) sendBatches(ctx context.Context, seen int) error {
	for s.unsent = (volume{}); s.sent < len(s.log); {
		batches := s.log[s.sent:]
		if n := slices.IndexFunc(batches, func(x *Batch) bool { return !sameOptions(x, batches[0]) }); n > 0 {
			batches = batches[:n]
		}
		batch := joinBatches(batches)
		if err := s.twoPhase.Prepare(ctx, batch); err != nil {
			return err
		}
		answered := batch.Commands
		for _, x := range batches {
			for i := range x.Commands {
				cmd, got := &x.Commands[i], &answered[i]
				if len(batches) > 1 && isOverLimit(got.Reply) { // by itself the command might have its reply
					return errDiverged
				}
				s.wrong = s.wrong || s.sent < seen && (got.Err != nil || !bytes.Equal(got.Reply, cmd.Reply))
				cmd.Reply, cmd.Err = got.Reply, got.Err
			}
			answered, s.sent = answered[len(x.Commands):], s.sent+1
			s.logBytes += bytesOf(x) + loggedBytes*len(x.Commands)
		}
	}
	return nil
}

// joinBatches returns one batch with the commands of several, which have the same options. It copies
// even a single one, whose predictions the leaders' replies would otherwise overwrite before they are compared.
func joinBatches(batches []*Batch) *Batch {
	batch := *batches[0]
	batch.Commands, batch.uses = make([]forward.Command, 0, len(batches)), make([]keyUse, 0, len(batches))
	for _, x := range batches {
		batch.Commands, batch.uses = append(batch.Commands, x.Commands...), append(batch.uses, x.uses...)
		batch.grows, batch.isWrite = batch.grows || x.grows, batch.isWrite || x.isWrite
	}
	return &batch
}

func (s *speculation) Verify(ctx context.Context) (replay bool, err error) {
	switch {
	case s.ended != nil && s.ended != errMispredicted:
		return false, s.ended
	case s.next < len(s.log):
		return false, errDiverged // the replay has ended early
	}
	if err := s.sendBatches(ctx, len(s.log)); err != nil || !s.wrong {
		return false, err
	}
	s.next, s.wrong, s.ended, s.replayAt = 0, false, nil, replayGrowth*len(s.log)
	return true, nil
}

func (s *speculation) Commit(ctx context.Context, independent bool) error {
	s.dropScratch()
	return s.twoPhase.Commit(ctx, independent)
}

func (s *speculation) Abort() {
	s.dropScratch()
	s.twoPhase.Abort()
}

func (s *speculation) StopSpeculating() error {
	if s.ended == nil && (s.next < len(s.log) || s.sent < len(s.log) || s.wrong) || s.ended == errMispredicted {
		s.ended = errDiverged
	}
	s.endSpeculation()
	return s.ended
}

func (s *speculation) endSpeculation() {
	s.dropScratch()
	s.log, s.next, s.sent, s.exact = nil, 0, 0, true
}

func (s *speculation) dropScratch() {
	if s.scratch != nil {
		_ = s.scratch.Close(false) // only an in-doubt transaction can fail to close
		s.scratch = nil
	}
}

// newScratch returns a scratch copy of this node's replica, with what a transaction has written so far.
func (m *Manager) newScratch(writes []wire.KeyedCell) *quorum.Lock {
	l := &quorum.Lock{Txn: m.replica.NewScratch(), Scratch: true}
	done := make(chan error, 1)
	b := &replica.UpdateBatch{Txn: l.Txn, Durable: func(err error) { done <- err }}
	for _, kc := range writes {
		if m.router.Owns(kc.Key.Slot) {
			b.Ops = append(b.Ops, replica.Update{Key: kc.Key, Operation: merge{kc.Cell}, Projection: version.Projection{Head: true}, Frees: true})
		}
	}
	if len(b.Ops) > 0 {
		m.replica.Update(b)
		<-done // if it has failed, predictions will be wrong
	}
	return l
}

// merge is the operation that merges a cell.
type merge struct{ cell *version.Cell }

func (op merge) Run(tx *replica.CellTx) error {
	return tx.Change(replica.Change{Kind: replica.Merge, Cell: op.cell})
}

// predictReplies runs the commands of x whose slots this node owns, on a scratch copy. It
// reports whether all commands have replies now.
func (m *Manager) predictReplies(scratch *quorum.Lock, x *forward.Exec) bool {
	own, isForeign := x, func(cmd forward.Command) bool { return !m.router.Owns(cmd.Slot) }
	if slices.ContainsFunc(x.Commands, isForeign) {
		own = &forward.Exec{Proto: x.Proto, Quorum: x.Quorum, Commands: slices.DeleteFunc(slices.Clone(x.Commands), isForeign)}
	}
	if len(own.Commands) > 0 {
		m.forwarder.RunLocal(context.Background(), quorum.Request{Limits: forward.LocalLimits(time.Now(), m.router.Timeout()), Lock: scratch}, own)
	}
	if own != x {
		return false
	}
	defer scratch.ClearErr()
	return scratch.Err() == nil && !slices.ContainsFunc(x.Commands, func(cmd forward.Command) bool { return cmd.Err != nil })
}

// copiesLocalBulk reports whether a call copies a collection that is large at this node.
func (m *Manager) copiesLocalBulk(u keyUse) bool {
	return u.copies && m.router.Owns(u.key.Slot) && m.MayBeBulk(u.key)
}
