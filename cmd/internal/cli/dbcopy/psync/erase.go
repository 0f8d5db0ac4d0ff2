package psync

import (
	"context"
	"maps"
	"slices"

	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/endpoint"
	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/job"
	"github.com/dynaring/dynaring/cmd/internal/cli/loader"
)

// erasePageSize is how many keys are deleted at once in a target that cannot be flushed.
const erasePageSize = 1000

// eraseTarget empties databases of the target, and stores the lease again. It reports whether the
// checkpoints have gone too. It may be repeated.
func eraseTarget(ctx context.Context, j *job.Job, databases loader.Databases) (checkpoints bool, err error) {
	if checkpoints, err = flushDatabases(ctx, j, databases); err != nil {
		return false, j.To.Explain(err)
	}
	return checkpoints, retry(ctx, func() error { return j.Lease.Renew(ctx) })
}

// flushDatabases uses the fastest way that the target allows: FLUSHALL, FLUSHDB, or SCAN and DEL.
func flushDatabases(ctx context.Context, j *job.Job, databases loader.Databases) (checkpoints bool, err error) {
	if databases == nil {
		if err := runAlone(ctx, j.To, 0, "flushall"); !endpoint.IsRefusal(err) {
			return true, err
		}
		var counts map[int]int64
		if err := retry(ctx, func() (err error) { counts, err = j.To.KeyCounts(ctx, nil); return err }); err != nil {
			return false, err
		}
		databases = slices.Sorted(maps.Keys(counts))
	}
	for _, db := range databases {
		switch err = runAlone(ctx, j.To, db, "flushdb"); {
		case endpoint.IsNoSuchDatabase(err):
			err = nil
		case endpoint.IsRefusal(err):
			err = retry(ctx, func() error { return deleteKeys(ctx, j.To, db) })
		default:
			checkpoints = checkpoints || db == j.Lease.DB
		}
		if err != nil {
			return false, err
		}
	}
	return checkpoints, nil
}

// deleteKeys deletes all keys of a database but the bookkeeping. Each has its own DEL, which
// spares dynaring a transaction across hash slots.
func deleteKeys(ctx context.Context, target endpoint.Endpoint, db int) error {
	client := target.OpenServer(db)
	defer client.Close()
	defer context.AfterFunc(ctx, func() { client.Close() })()
	for cursor := uint64(0); ; {
		names, next, err := client.Scan(ctx, cursor, "", erasePageSize).Result()
		if err != nil {
			return err
		}
		pipe := client.Pipeline()
		for _, name := range slices.DeleteFunc(names, job.IsBookkeeping) {
			pipe.Del(ctx, name)
		}
		if _, err := pipe.Exec(ctx); err != nil || next == 0 {
			return err
		}
		cursor = next
	}
}
