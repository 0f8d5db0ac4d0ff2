package psync

import (
	"bufio"
	"context"
	"errors"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/endpoint"
	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/job"
	"github.com/dynaring/dynaring/resp/decode"
)

// session is one attempt to copy, with fixed shards. It begins with snapshots, or at the target's
// checkpoints. If one shard needs a new snapshot, the session ends, and all get one.
type session struct {
	job     *job.Job
	source  endpoint.Endpoint
	masters []*master

	cancelLinks context.CancelCauseFunc // nil before the downloads, which the links outlive
}

func openSession(ctx context.Context, j *job.Job, source endpoint.Endpoint) (*session, error) {
	shards, err := source.Shards(ctx)
	if err != nil {
		return nil, err
	}
	s := &session{job: j, source: source}
	for _, shard := range shards {
		s.masters = append(s.masters, newMaster(j, source, shard))
	}
	for _, m := range s.masters {
		if err = m.checkSlots(ctx); err == nil && j.Follow {
			err = m.checkReadAccess(ctx)
		}
		if err != nil {
			s.close()
			return nil, err
		}
	}
	return s, nil
}

func (s *session) close() {
	if s.cancelLinks != nil {
		s.cancelLinks(nil)
	}
	for _, m := range s.masters {
		m.close()
	}
}

// downloadSnapshots downloads from all masters at once, and calls done for each that has finished.
func (s *session) downloadSnapshots(ctx context.Context, done func(*master)) ([]snapshot, error) {
	beginDownload(s.job.Status)
	snapshots := make([]snapshot, len(s.masters))
	ctx, s.cancelLinks = context.WithCancelCause(ctx)
	var downloads errgroup.Group
	for i, m := range s.masters {
		downloads.Go(func() (err error) {
			if snapshots[i], err = m.downloadSnapshot(ctx); err != nil {
				s.cancelLinks(err)
				return context.Cause(ctx)
			}
			done(m)
			return nil
		})
	}
	return snapshots, downloads.Wait()
}

func (s *session) loadSnapshots(ctx context.Context, snapshots []snapshot) error {
	s.job.Status.ForgetFailures()
	s.job.Status.Begin("copying", s.countKeys(ctx))
	l, err := openLoader(ctx, s.job, s.job.Status.Advance)
	if err != nil {
		return err
	}
	defer l.Close()
	for i, m := range s.masters {
		if err := snapshots[i].load(ctx, m.spool, l); err != nil {
			return err
		}
	}
	return nil
}

// countKeys returns the number of the source's keys, or 0 if that is not known.
func (s *session) countKeys(ctx context.Context) (total int64) {
	counts, _ := s.source.KeyCounts(ctx, s.job.Databases) // it only serves the progress bar
	for _, n := range counts {
		total += n
	}
	return total
}

// copyOnce loads the snapshots, and nothing more.
func (s *session) copyOnce(ctx context.Context) error {
	snapshots, err := s.downloadSnapshots(ctx, func(m *master) {
		_, l, _ := m.current()
		l.close()
	})
	if err != nil {
		return err
	}
	return s.loadSnapshots(ctx, snapshots)
}

// follow returns when ctx ends or the session cannot go on. With prepareTarget, it begins with
// snapshots, and calls that when they have arrived.
func (s *session) follow(ctx context.Context, prepareTarget func(context.Context) error) error {
	followers, err := s.newFollowers(ctx)
	if err != nil {
		return err
	}
	group, ctx := errgroup.WithContext(ctx)
	// Closing the clients ends calls that wait for a server.
	context.AfterFunc(ctx, func() {
		for _, f := range followers {
			f.applier.client.Close()
			f.master.interrupt()
		}
	})
	// A master is watched for as long as it has the copy as a replica, also while its snapshot is loaded.
	receive := func(m *master) {
		lag := followers[slices.Index(s.masters, m)].lag
		group.Go(func() error { return m.receive(ctx) })
		group.Go(func() error { return lag.watch(ctx, m) })
	}
	group.Go(func() error {
		var applied []int64
		if prepareTarget == nil {
			applied, err = resumeAll(ctx, followers, receive)
		} else {
			applied, err = s.resyncAll(ctx, followers, receive, prepareTarget)
		}
		if err != nil {
			return err
		}
		s.job.Status.End()
		for i, f := range followers {
			group.Go(func() error { return f.run(ctx, applied[i]) })
		}
		return nil
	})
	return group.Wait()
}

func (s *session) newFollowers(ctx context.Context) (followers []*follower, err error) {
	client, _, _ := s.masters[0].current()
	table, err := client.Command(ctx).Result()
	if err != nil {
		return nil, refusal("COMMAND", err)
	}
	lags := newLagTrackers(len(s.masters), s.job.Status)
	for i, m := range s.masters {
		followers = append(followers, &follower{
			job: s.job, master: m, keys: keyFinder{m, table}, lag: lags[i],
			applier: &applier{
				job: s.job, client: s.job.To.OpenServer(0), key: checkpointKey(m.slots), refused: make(map[string]bool),
			},
			doubts: newDoubts(), byLoader: make(map[key]bool),
			sequence: time.Now().UnixNano(), // above those of this run's earlier sessions
		})
	}
	return followers, nil
}

// resumeAll continues each stream at its checkpoint, and returns the offsets that are applied.
func resumeAll(ctx context.Context, followers []*follower, receive func(*master)) (applied []int64, err error) {
	for _, f := range followers {
		c, err := f.claimCheckpoint(ctx)
		if err == nil {
			err = f.master.resume(ctx, f.master.shard, c.ReplID, c.Rewind.Offset, c.Applied)
		}
		if err != nil {
			return nil, err
		}
		receive(f.master)
		f.job.Status.Notef("resuming %s at offset %d by partial resync", f.master, c.Applied)
		f.job.Status.Synced(c.SyncedAt)
		f.openStream(ctx, c.Rewind)
		f.distrust, applied = true, append(applied, c.Applied)
	}
	return applied, nil
}

// claimCheckpoint stores the checkpoint under this run's name. No transaction of an earlier run
// can commit after that, so the checkpoint is final.
func (f *follower) claimCheckpoint(ctx context.Context) (checkpoint, error) {
	for {
		text, err := f.applier.readCheckpoint(ctx)
		if err != nil {
			return checkpoint{}, err
		}
		c, err := decodeCheckpoint(text, f.master.slots, f.job.Databases)
		if err != nil {
			return c, err
		}
		f.sequence++
		c.Run, c.Sequence = f.job.Lease.Run, f.sequence
		if _, err := f.applier.commit(ctx, nil, nil, c.encode()); !errors.Is(err, errCheckpointChanged) {
			return c, err
		}
	}
}

// resyncAll loads new snapshots, and returns their offsets.
func (s *session) resyncAll(
	ctx context.Context, followers []*follower, receive func(*master), prepareTarget func(context.Context) error,
) (applied []int64, err error) {
	began := time.Now()
	snapshots, err := s.downloadSnapshots(ctx, receive)
	if err != nil {
		return nil, err
	}
	// A crash from here on must not find a checkpoint that speaks of other data.
	for _, f := range followers {
		if err := runAlone(ctx, s.job.To, s.job.Lease.DB, "del", f.applier.key); err != nil {
			return nil, s.job.To.Explain(err)
		}
	}
	if err := prepareTarget(ctx); err != nil {
		return nil, err
	}
	if err := s.loadSnapshots(ctx, snapshots); err != nil {
		return nil, err
	}
	s.job.Status.Synced(began)
	for i, f := range followers {
		at := snapshots[i].at
		f.openStream(ctx, at)
		if err := f.applyBatch(ctx, batch{from: at, to: at}); err != nil {
			return nil, err
		}
		applied = append(applied, at.Offset)
	}
	return applied, nil
}

func (f *follower) openStream(ctx context.Context, at position) {
	spool := f.master.spool
	in := bufio.NewReaderSize(spoolReader{ctx, spool}, linkBuffer)
	f.stream = &stream{Reader: decode.Reader{In: in, Offset: at.Offset, Stored: spool.length}, at: at}
}
