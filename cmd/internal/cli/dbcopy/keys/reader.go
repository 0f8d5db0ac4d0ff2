package keys

import (
	"context"
	"fmt"
	"iter"
	"math"
	"slices"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/endpoint"
	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/job"
	"github.com/dynaring/dynaring/cmd/internal/cli/loader"
	"github.com/dynaring/dynaring/coordinator/command/rdb"
)

// PageSize is how many keys are asked for at once.
const PageSize = 1000

// Reader reads one end of a copy. It is not safe for concurrent use.
type Reader struct {
	Endpoint endpoint.Endpoint
	Shards   []endpoint.Shard

	databases []redis.UniversalClient // by their number
	masters   []*redis.Client         // of Shards
	servers   []string                // what CheckServers expects
}

// openReader connects to all databases and shards of an endpoint.
func openReader(ctx context.Context, e endpoint.Endpoint) (r *Reader, err error) {
	r = &Reader{Endpoint: e}
	if r.Shards, err = e.Shards(ctx); err != nil {
		return nil, err
	}
	for _, shard := range r.Shards {
		r.masters = append(r.masters, shard.Client(endpoint.ReplyTimeout))
	}
	if r.servers, err = r.describeServers(ctx); err == nil {
		err = r.openDatabases(ctx)
	}
	if err != nil {
		r.close()
		return nil, err
	}
	return r, nil
}

// openDatabases selects one database after the other: CONFIG GET databases may be forbidden.
func (r *Reader) openDatabases(ctx context.Context) error {
	for db := 0; db == 0 || !r.Endpoint.Cluster; db++ {
		client := r.Endpoint.Open(db)
		if err := client.Ping(ctx).Err(); err != nil {
			client.Close()
			if db > 0 && endpoint.IsNoSuchDatabase(err) {
				return nil
			}
			return err
		}
		r.databases = append(r.databases, client)
	}
	return nil
}

func (r *Reader) close() {
	for _, client := range r.databases {
		client.Close()
	}
	for _, client := range r.masters {
		client.Close()
	}
}

// Databases returns how many databases the server has. The others count as empty.
func (r *Reader) Databases() int { return len(r.databases) }

// Client returns the client of a database that the server has.
func (r *Reader) Client(db int) redis.UniversalClient { return r.databases[db] }

// Masters returns a client for each of r.Shards.
func (r *Reader) Masters() []*redis.Client { return r.masters }

// HasKeys reports whether a scan would find a key in a database.
func (r *Reader) HasKeys(ctx context.Context, db int) (found bool, err error) {
	for _, server := range r.serversOf(db) {
		stop := func(_ Page, failure error) bool {
			found, err = failure == nil, failure
			return false
		}
		if !scanServer(ctx, server, db, stop) {
			break
		}
	}
	return found, err
}

// CountAll returns the number of keys in all databases.
func (r *Reader) CountAll(ctx context.Context) (total int64, err error) {
	for _, client := range r.databases {
		n, err := client.DBSize(ctx).Result()
		if err != nil {
			return 0, err
		}
		total += n
	}
	return total, nil
}

// Page is some keys of one database.
type Page struct {
	DB    int
	Names []string
}

// Scan yields every key that exists from its beginning to its end, some of them twice.
func (r *Reader) Scan(ctx context.Context) iter.Seq2[Page, error] {
	return func(yield func(Page, error) bool) {
		for db := range r.databases {
			for _, server := range r.serversOf(db) {
				if !scanServer(ctx, server, db, yield) {
					return
				}
			}
		}
		if err := r.CheckServers(ctx); err != nil {
			yield(Page{}, err)
		}
	}
}

func (r *Reader) serversOf(db int) (servers []redis.Cmdable) {
	if !r.Endpoint.Cluster {
		return []redis.Cmdable{r.databases[db]}
	}
	for _, master := range r.masters {
		servers = append(servers, master)
	}
	return servers
}

// scanServer reports whether it has reached the end.
func scanServer(ctx context.Context, server redis.Cmdable, db int, yield func(Page, error) bool) bool {
	for cursor := uint64(0); ; {
		names, next, err := server.Scan(ctx, cursor, "", PageSize).Result()
		if err != nil {
			yield(Page{}, err)
			return false
		}
		names = slices.DeleteFunc(names, isInternal)
		if len(names) > 0 && !yield(Page{db, names}, nil) {
			return false
		}
		if cursor = next; cursor == 0 {
			return true
		}
	}
}

func isInternal(name string) bool { return job.IsBookkeeping(name) || loader.IsTemporary([]byte(name)) }

// CheckServers returns [ErrOutdated] if a server has restarted or hash slots have moved since the
// Reader was opened. A client reconnects silently, so no other call need fail.
func (r *Reader) CheckServers(ctx context.Context) error {
	now, err := r.describeServers(ctx)
	if err == nil && !slices.Equal(now, r.servers) {
		return fmt.Errorf("%w: %s has restarted, or its hash slots have moved", ErrOutdated, r.Endpoint)
	}
	return err
}

func (r *Reader) describeServers(ctx context.Context) (facts []string, err error) {
	for _, master := range r.masters {
		text, err := master.Info(ctx, "server").Result()
		if err != nil {
			return nil, err
		}
		facts = append(facts, endpoint.ParseInfo(text)["run_id"])
	}
	shards, err := r.Endpoint.Shards(ctx)
	for _, shard := range shards {
		facts = append(facts, shard.Addr(), shard.Slots)
	}
	return facts, err
}

// Partition divides the keys of a page into those that exist and those that do not.
func (r *Reader) Partition(ctx context.Context, p Page) (present, missing []string, err error) {
	if p.DB >= len(r.databases) {
		return nil, p.Names, nil
	}
	pipe := r.databases[p.DB].Pipeline()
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

// Libraries returns the code of the function libraries, sorted. A server before Redis 7 has none.
func (r *Reader) Libraries(ctx context.Context) ([]string, error) {
	if !r.isRedis7() {
		return nil, nil
	}
	payload, err := r.masters[0].FunctionDump(ctx).Bytes()
	if redis.HasErrorPrefix(err, "unknown command") {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("FUNCTION DUMP: %w", err)
	}
	libraries, err := rdb.ParseLibraries(payload, math.MaxInt32)
	slices.Sort(libraries)
	return libraries, err
}

// isRedis7 reports whether the server has the commands of Redis 7.0.
func (r *Reader) isRedis7() bool {
	var major int
	_, _ = fmt.Sscanf(r.Endpoint.Version, "%d", &major) // an odd version counts as old
	return r.Endpoint.Product != endpoint.Redis || major >= 7
}

// IsRefusal reports whether err is an error reply that a retry would get again.
func IsRefusal(err error) bool { return endpoint.IsReply(err) && !endpoint.IsTransient(err) }

// IsGone reports whether a key was deleted or replaced between two commands that read it.
func IsGone(err error) bool {
	return slices.ContainsFunc([]string{"no such key", "WRONGTYPE", "NOGROUP"},
		func(prefix string) bool { return redis.HasErrorPrefix(err, prefix) })
}
