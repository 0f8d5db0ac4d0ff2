package keys

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/endpoint"
)

// minLostTTL is how long a key must have to live in the source to count as lost. The target may
// have expired another one by its own clock.
const minLostTTL = 5 * time.Second

// FindLost returns some keys that the source has and the target lacks. In each database of each
// master it looks at one page, which finds a flush. It reads on only while the target counts fewer
// keys without an expiry, so the cost is bounded unless keys are lost. The counts alone would prove
// nothing: those of a proxy may be of one shard.
func FindLost(ctx context.Context, source, target *Reader) (lost Page, err error) {
	wanted, err := source.countPersistent(ctx)
	if err != nil {
		return lost, err
	}
	for _, db := range slices.Sorted(maps.Keys(wanted)) {
		for _, master := range source.conn.Masters {
			if lost, err = findLostOf(ctx, source, target, master, db); err != nil || lost.Names != nil {
				return lost, err
			}
		}
	}
	return lost, nil
}

func findLostOf(ctx context.Context, source, target *Reader, master *redis.Client, db int) (lost Page, err error) {
	for cursor, seen := "0", 0; ; {
		page := Page{DB: db}
		if page.Names, cursor, err = source.scanPage(ctx, master, db, cursor); err != nil {
			return lost, err
		}
		if lost, err = LostAmong(ctx, source, target, page); err != nil || lost.Names != nil || cursor == "0" {
			return lost, err
		}
		if seen += len(page.Names); seen < PageSize {
			continue
		}
		wanted, err := source.countPersistent(ctx)
		if err != nil {
			return lost, err
		}
		if found, err := target.countPersistent(ctx); err != nil || found[db] >= wanted[db] {
			return lost, err
		}
	}
}

// LostAmong returns the keys of a page that the target lacks, and that the source has afterwards.
func LostAmong(ctx context.Context, source, target *Reader, p Page) (Page, error) {
	lost := Page{DB: p.DB}
	_, missing, err := target.Partition(ctx, p)
	if err != nil || len(missing) == 0 {
		return lost, err
	}
	if err := source.conn.Select(ctx, p.DB); err != nil {
		return lost, err
	}
	pipe := source.conn.Keys.Pipeline()
	for _, name := range missing {
		pipe.PTTL(ctx, name)
	}
	replies, err := pipe.Exec(ctx)
	for i, reply := range replies {
		if ttl := reply.(*redis.DurationCmd).Val(); ttl > minLostTTL || ttl < 0 && ttl != -2 { // -2: no such key
			lost.Names = append(lost.Names, missing[i])
		}
	}
	return lost, err
}

// countPersistent returns the number of keys without an expiry, for each chosen database that has
// any key. The others would not do: each server counts an expired key until it gets to it.
func (r *Reader) countPersistent(ctx context.Context) (map[int]int64, error) {
	counts := make(map[int]int64)
	for _, master := range r.conn.Masters {
		text, err := master.Info(ctx, "keyspace").Result()
		if err != nil {
			return nil, err
		}
		info := endpoint.ParseInfo(text)
		if info["unavailable_slots"] != "" { // it has no counts; unlike INFO, DBSIZE says so by an error
			if err := master.DBSize(ctx).Err(); err != nil {
				return nil, err
			}
		}
		for _, db := range info.UsedDatabases() {
			var keys, expires int64
			_, _ = fmt.Sscanf(info[fmt.Sprint("db", db)], "keys=%d,expires=%d", &keys, &expires) // an odd line counts as none
			if r.has(db) {
				counts[db] += keys - expires
			}
		}
	}
	return counts, nil
}
