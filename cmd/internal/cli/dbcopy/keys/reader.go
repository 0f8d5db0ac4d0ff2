package keys

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/endpoint"
	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/job"
	"github.com/dynaring/dynaring/cmd/internal/cli/loader"
)

// PageSize is how many keys are asked for at once.
const PageSize = 1000

// side tells the two ends of a copy apart.
type side string

const (
	sourceSide side = "source"
	targetSide side = "target"
)

// Reader reads the chosen databases at one end of a copy. It is not safe for concurrent use.
type Reader struct {
	Endpoint endpoint.Endpoint

	side      side
	chosen    loader.Databases
	databases []int // those of them that the server has, in ascending order
	conn      *endpoint.Connection
	hasDDump  bool

	upstream endpoint.Upstream
	replica  bool     // one of the servers is
	servers  []string // what CheckServers expects
}

// openReader connects to all shards of an endpoint. A replica has then got all that its master had
// at the call.
func openReader(ctx context.Context, e endpoint.Endpoint, s side, chosen loader.Databases) (r *Reader, err error) {
	r = &Reader{Endpoint: e, side: s, chosen: chosen}
	if r.conn, err = e.Connect(ctx); err != nil {
		return nil, err
	}
	r.hasDDump = e.Product == endpoint.Dynaring && loader.HasDDump(ctx, r.conn.Keys)
	if r.databases, err = r.conn.ListDatabases(ctx, chosen); err == nil {
		r.servers, err = r.describeServers(ctx)
	}
	if err == nil { // last, so that every full resync which r.servers counts has ended
		err = r.AwaitMasters(ctx)
	}
	if err != nil {
		r.close()
		return nil, err
	}
	return r, nil
}

func (r *Reader) close() {
	r.conn.Close()
	r.upstream.Close()
}

// ShowsSiblings reports whether the keys that are read have their siblings.
func (r *Reader) ShowsSiblings() bool { return r.hasDDump }

// Databases returns the chosen databases that the server has. The others count as empty.
func (r *Reader) Databases() []int { return r.databases }

func (r *Reader) has(db int) bool {
	_, found := slices.BinarySearch(r.databases, db)
	return found
}

// Select returns a client for a database, which is valid until the Reader's next call.
func (r *Reader) Select(ctx context.Context, db int) (redis.UniversalClient, error) {
	return r.conn.Keys, r.conn.Select(ctx, db)
}

// Shards returns the servers that have the keys.
func (r *Reader) Shards() []endpoint.Shard { return r.conn.Shards }

// Masters returns a client for each shard, in any database.
func (r *Reader) Masters() []*redis.Client { return r.conn.Masters }

// HasKeys reports whether a scan would find a key in one of the databases.
func (r *Reader) HasKeys(ctx context.Context, databases ...int) (found bool, err error) {
	r.scanDatabases(ctx, databases, func(_ Page, failure error) bool {
		found, err = failure == nil, failure
		return false
	})
	return found, err
}

// CountAll returns the number of keys in all databases. That of Kvrocks is an estimate.
func (r *Reader) CountAll(ctx context.Context) (total int64, err error) {
	counts, err := r.conn.KeyCounts(ctx, r.databases)
	for _, n := range counts {
		total += n
	}
	return total, err
}

// Page is some keys of one database.
type Page struct {
	DB    int
	Names []string
}

// Scan yields every key that exists from its beginning to its end, some of them twice.
func (r *Reader) Scan(ctx context.Context) iter.Seq2[Page, error] {
	return func(yield func(Page, error) bool) {
		if !r.scanDatabases(ctx, r.databases, yield) {
			return
		}
		if err := r.CheckServers(ctx); err != nil {
			yield(Page{}, err)
		}
	}
}

// scanDatabases reports whether it has reached the end.
func (r *Reader) scanDatabases(ctx context.Context, databases []int, yield func(Page, error) bool) bool {
	for _, db := range databases {
		for _, master := range r.conn.Masters {
			for cursor, more := "0", true; more; more = cursor != "0" {
				names, next, err := r.scanPage(ctx, master, db, cursor)
				if (err != nil || len(names) > 0) && !yield(Page{db, names}, err) || err != nil {
					return false
				}
				cursor = next
			}
		}
	}
	return true
}

// scanPage takes the cursor as a text, because that of Kvrocks need not be a number.
func (r *Reader) scanPage(ctx context.Context, master *redis.Client, db int, cursor string) (names []string, next string, err error) {
	if err := r.conn.Select(ctx, db); err != nil {
		return nil, "", err
	}
	reply, err := master.Do(ctx, "scan", cursor, "count", PageSize).Slice()
	if err != nil {
		return nil, "", err
	}
	if len(reply) != 2 {
		return nil, "", errors.New("unexpected reply to SCAN")
	}
	found, _ := reply[1].([]any)
	for _, name := range found {
		if name, _ := name.(string); !isInternal(name) {
			names = append(names, name)
		}
	}
	return names, fmt.Sprint(reply[0]), nil
}

func isInternal(name string) bool { return job.IsBookkeeping(name) || loader.IsTemporary([]byte(name)) }

// Partition divides the keys of a page into those that exist and those that do not.
func (r *Reader) Partition(ctx context.Context, p Page) (present, missing []string, err error) {
	if !r.has(p.DB) {
		return nil, p.Names, nil
	}
	if err := r.conn.Select(ctx, p.DB); err != nil {
		return nil, nil, err
	}
	pipe := r.conn.Keys.Pipeline()
	counts := make([]*redis.IntCmd, len(p.Names))
	for i, name := range p.Names {
		counts[i] = pipe.Exists(ctx, name)
	}
	if _, err := pipe.Exec(ctx); err != nil {
		return nil, nil, err
	}
	for i, name := range p.Names {
		if counts[i].Val() > 0 {
			present = append(present, name)
		} else {
			missing = append(missing, name)
		}
	}
	return present, missing, nil
}

// isRedis7 reports whether the server has the commands of Redis 7.0.
func (r *Reader) isRedis7() bool {
	var major int
	_, _ = fmt.Sscanf(r.Endpoint.Version, "%d", &major) // an odd version counts as old
	return r.Endpoint.Product != endpoint.Redis && r.Endpoint.Product != endpoint.KeyDB || major >= 7
}

// IsGone reports whether a key was deleted or replaced between two commands that read it.
func IsGone(err error) bool {
	return slices.ContainsFunc([]string{"no such key", "WRONGTYPE", "NOGROUP"},
		func(prefix string) bool { return redis.HasErrorPrefix(err, prefix) })
}
