package job

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/endpoint"
	"github.com/dynaring/dynaring/cmd/internal/cli/loader"
	"github.com/dynaring/dynaring/cmd/internal/cli/progress"
)

// maxBookkeepingKeys is more than a run keeps: its lease, and a checkpoint for each master.
const maxBookkeepingKeys = 1024

// DescribeTarget says where the target has keys besides the bookkeeping; "" if in no chosen database.
func (j *Job) DescribeTarget(ctx context.Context, chosen loader.Databases) (string, error) {
	counts, err := j.countTargetKeys(ctx, chosen)
	if err != nil || len(counts) == 0 {
		return "", err
	}
	db := slices.Min(slices.Collect(maps.Keys(counts)))
	return fmt.Sprintf("%s in database %d", progress.Count(counts[db], "key"), db), nil
}

// CheckFlush comes before a flush of the source is repeated. Once the copy has said EQUAL, a flush is
// how the source is retired, and the target has the only copy of the keys.
func (j *Job) CheckFlush(ctx context.Context, flushed loader.Databases) error {
	if !j.Lease.WasEqual() {
		return nil
	}
	used, err := j.DescribeTarget(ctx, flushed)
	if used == "" {
		return err
	}
	return keptTargetError("the source was flushed")
}

// CheckLostKeys comes before a pass that erases what the source lacks. It is [Job.CheckFlush] for a
// flush that the copy has not heard of, as when a connection was lost.
func (j *Job) CheckLostKeys(ctx context.Context, source endpoint.Endpoint) error {
	if !j.Lease.WasEqual() {
		return nil
	}
	had, err := j.countTargetKeys(ctx, j.Databases)
	if err != nil {
		return err
	}
	has, err := source.KeyCounts(ctx, j.Databases)
	if err != nil {
		return err
	}
	for _, db := range slices.Sorted(maps.Keys(had)) {
		if 2*has[db] < had[db] {
			return keptTargetError(fmt.Sprintf("database %d of the source has lost most of its keys", db))
		}
	}
	return nil
}

func keptTargetError(event string) error {
	return fmt.Errorf("%s after the two were equal, so the target is left as it is: if the application has moved, "+
		"nothing more is needed; to erase the target's keys too, run the command again with --replace", event)
}

// countTargetKeys leaves out the bookkeeping, and the databases that have nothing else.
func (j *Job) countTargetKeys(ctx context.Context, chosen loader.Databases) (map[int]int64, error) {
	counts, err := j.To.KeyCounts(ctx, chosen)
	if err != nil {
		return nil, err
	}
	for db, size := range counts {
		own, err := countBookkeeping(ctx, j.To, db, size)
		if err != nil {
			return nil, err
		}
		if counts[db] -= own; counts[db] <= 0 {
			delete(counts, db)
		}
	}
	return counts, nil
}

// countBookkeeping looks only into a database that is small enough to have nothing else.
func countBookkeeping(ctx context.Context, e endpoint.Endpoint, db int, size int64) (int64, error) {
	if size > maxBookkeepingKeys {
		return 0, nil
	}
	client := e.Open(db)
	defer client.Close()
	if e.Cluster {
		return client.Exists(ctx, LeaseKey).Result()
	}
	names := make(map[string]bool) // SCAN may repeat one, but KEYS is often disabled
	found := client.Scan(ctx, 0, BookkeepingPrefix+"*", maxBookkeepingKeys).Iterator()
	for key := range found.Vals(ctx) {
		if IsBookkeeping(key) {
			names[key] = true
		}
	}
	return int64(len(names)), found.Err()
}
