package psync

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"

	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/endpoint"
	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/job"
	"github.com/dynaring/dynaring/cmd/internal/cli/loader"
	"github.com/dynaring/dynaring/cmd/internal/cli/progress"
	"github.com/dynaring/dynaring/storage/rdb/rdbfile"
)

// snapshot is an RDB file at the head of a master's spool.
type snapshot struct {
	size int64
	at   position // where the stream begins
}

// downloadSnapshot asks for a full resync, and spools the snapshot.
func (m *master) downloadSnapshot(ctx context.Context) (snapshot, error) {
	client, _, _ := m.current()
	text, err := client.Info(ctx, "replication").Result()
	if err == nil {
		err = checkMinReplicas(endpoint.ParseInfo(text))
	}
	if err == nil {
		err = m.connect(ctx, m.shard, "", 0)
	}
	if err != nil {
		return snapshot{}, err
	}
	_, l, _ := m.current()
	size, err := l.receiveSnapshot(countingWriter{m.spool, m.status.Meter().Add})
	if err == nil {
		err = m.checkSlots(ctx)
	}
	return snapshot{size: size, at: position{Offset: m.received.Load()}}, err
}

// beginDownload shows that the source's snapshots are awaited.
func beginDownload(status *job.Status) {
	status.Begin("", 0)
	status.Meter().Begin("receiving the snapshot", progress.Bytes)
}

// load writes the snapshot's keys to the target, and learns which database the stream begins in.
func (s *snapshot) load(ctx context.Context, from *spool, l *loader.Loader) error {
	file := bufio.NewReaderSize(io.LimitReader(spoolReader{ctx, from}, s.size), linkBuffer)
	r, err := rdbfile.NewEmbeddedReader(file, rdbfile.Options{})
	if errors.Is(err, rdbfile.ErrVersion) {
		return UnavailableError{"the source's snapshot cannot be read: " + err.Error()}
	}
	if err == nil {
		err = l.Load(ctx, r)
	}
	if err != nil {
		return fmt.Errorf("loading the snapshot: %w", err)
	}
	s.at.DB, _ = strconv.Atoi(r.Header().Aux["repl-stream-db"]) // without it, the stream selects one
	_, err = io.Copy(io.Discard, file)
	return err
}

func openLoader(ctx context.Context, j *job.Job, onKeys func(int)) (*loader.Loader, error) {
	target, err := j.To.Refresh(ctx)
	if err != nil {
		return nil, err
	}
	return loader.Open(ctx, target.Target, loader.Options{
		Replace: j.Replace, OnKeys: onKeys, OnFailure: j.Status.FailLoading, Warnf: j.Status.Notef, SkipFunctions: !j.CopiesLibraries(),
		Selects: func(db int, name []byte) bool {
			selected := j.Databases.Include(db) && !job.IsBookkeeping(name)
			if !selected && onKeys != nil {
				onKeys(-1) // the loader counts the key as done, but it is not copied
			}
			return selected
		},
	})
}
