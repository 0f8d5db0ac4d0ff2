package dbcopy

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/cli/connect"
	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/endpoint"
	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/job"
	"github.com/dynaring/dynaring/cmd/internal/cli/loader"
	"github.com/dynaring/dynaring/cmd/internal/cli/progress"
)

// probeTTL removes the probe of a run that is killed.
const probeTTL = 10 * time.Second

var errTargetInUse = errors.New("an earlier run has ended with both equal, so the target may be in use, and another " +
	"copy would undo what was written there since: add --replace if nothing in it is needed")

// inspectEnds connects to both ends, and refuses a pair that cannot be copied.
func inspectEnds(ctx context.Context, o options) (from, to endpoint.Endpoint, err error) {
	if from, err = inspectEnd(ctx, o.from); err != nil {
		return from, to, err
	}
	if to, err = inspectEnd(ctx, o.to); err != nil {
		return from, to, err
	}
	if from.Shares(to.IDs) {
		return from, to, sameDatabaseError(from, to)
	}
	if to.Replica && !to.Cluster {
		return from, to, fmt.Errorf("%s is a replica: name its master, or run REPLICAOF NO ONE there", to)
	}
	if err := checkKvrocks(ctx, o, from, to); err != nil {
		return from, to, err
	}
	return from, to, checkSource(ctx, from, o.databases)
}

// checkKvrocks refuses what Kvrocks cannot do.
func checkKvrocks(ctx context.Context, o options, from, to endpoint.Endpoint) error {
	switch {
	case from.Product == endpoint.Kvrocks && o.follow:
		return fmt.Errorf("%s is Kvrocks, which has neither the replication stream of Redis, nor keyspace events, nor client "+
			"tracking, so its changes cannot be followed: stop the writers, and copy with --verify and without --follow", from)
	case to.Product != endpoint.Kvrocks:
	case o.follow:
		return fmt.Errorf("%s is Kvrocks, which --follow cannot write to: stop the writers, and copy with --verify and without --follow", to)
	default:
		counts, err := from.KeyCounts(ctx, o.databases)
		if delete(counts, 0); len(counts) > 0 {
			return fmt.Errorf("%s is Kvrocks, which would mix the source's databases in one: add --db 0", to)
		}
		return from.Explain(err)
	}
	return nil
}

// checkSource refuses a source that lacks a chosen database, or may lack writes of its master.
func checkSource(ctx context.Context, from endpoint.Endpoint, chosen loader.Databases) error {
	if err := from.AwaitMaster(ctx); endpoint.IsStale(err) {
		return fmt.Errorf("%w, so a copy may lack writes: name the master, or, if that is lost, "+
			"run REPLICAOF NO ONE on the replica", err)
	} else if err != nil {
		return from.Explain(err)
	}
	if chosen == nil && from.Product == endpoint.Dynaring && from.Cluster {
		return checkOtherDatabases(ctx, from)
	} else if chosen == nil {
		return nil
	}
	conn, err := from.Connect(ctx)
	if err != nil {
		return from.Explain(err)
	}
	defer conn.Close()
	found, err := conn.ListDatabases(ctx, chosen)
	if err != nil {
		return from.Explain(err)
	}
	for _, db := range chosen {
		if !slices.Contains(found, db) && !slices.Contains(from.Used, db) { // PSYNC needs no SELECT
			return fmt.Errorf("--db: %s has no database %d, or the user may not select it", from, db)
		}
	}
	return nil
}

// checkOtherDatabases refuses a --cluster-addr, which shows only database 0, unless a member's --addr
// shows that the others are empty.
func checkOtherDatabases(ctx context.Context, from endpoint.Endpoint) error {
	client := from.Client(endpoint.ReplyTimeout)
	defer client.Close()
	problem := "no member says whether the others have keys"
	for _, addr := range loader.MemberAddrs(ctx, client, from.UsesTLS()) {
		member, err := endpoint.Inspect(ctx, from.At(addr))
		if err != nil || !member.Shares(from.IDs) {
			continue
		}
		counts, err := member.KeyCounts(ctx, nil)
		if delete(counts, 0); err == nil && len(counts) == 0 {
			return nil
		} else if err == nil {
			problem = fmt.Sprintf("database %d has keys too", slices.Min(slices.Collect(maps.Keys(counts))))
			break
		}
	}
	return fmt.Errorf("%s is a --cluster-addr, which shows only database 0, and %s: name a node's --addr, or add --db 0", from, problem)
}

func inspectEnd(ctx context.Context, flags connect.Flags) (endpoint.Endpoint, error) {
	target, err := flags.Target()
	if err != nil {
		return endpoint.Endpoint{}, err
	}
	e, err := endpoint.Inspect(ctx, target)
	return e, target.Explain(err)
}

func sameDatabaseError(from, to endpoint.Endpoint) error {
	return fmt.Errorf("%s and %s are the same database (one server, one cluster, or a master and its replica): "+
		"a copy onto itself is refused", from, to)
}

// probeSameDatabase sees through a proxy that answers INFO itself: it writes a key to the target,
// and looks for it in the source.
func probeSameDatabase(ctx context.Context, from, to endpoint.Endpoint) error {
	source, target := from.Open(0), to.Open(0)
	defer source.Close()
	defer target.Close()
	probe := job.BookkeepingPrefix + "probe:" + rand.Text()
	if err := target.Set(ctx, probe, "", probeTTL).Err(); err != nil {
		return to.Explain(err)
	}
	// A user that may only replicate cannot look. Its server is no proxy, so INFO has told.
	found, _ := source.Exists(ctx, probe).Result()
	if err := target.Del(ctx, probe).Err(); err != nil {
		return to.Explain(err)
	}
	if found > 0 {
		return sameDatabaseError(from, to)
	}
	return nil
}

// claimTarget takes the lease of a target that is empty, or holds an earlier run from the source.
func claimTarget(ctx context.Context, j *job.Job) error {
	lease, err := job.OpenLease(ctx, j)
	if err != nil {
		return j.To.Explain(err)
	}
	used, err := j.DescribeTarget(ctx, j.Databases)
	if err != nil {
		return j.To.Explain(err)
	}
	previous, _ := lease.Previous()
	resumed := used != ""
	if resumed && !j.From.Continues(previous.SourceIDs) && !(j.Replace && previous.Source == j.From.Addr()) {
		return usedTargetError(j, previous, used)
	}
	if resumed && !slices.Equal(previous.Databases, j.Databases) && !j.Replace {
		return fmt.Errorf("%s is not empty (%s), and its last copy was of %s: choose the same with --db, "+
			"or add --replace to replace all keys in %s", j.To, used, previous.Databases, j.Databases)
	}
	if !resumed || j.Replace {
		lease.ForgetEarlierRuns()
	}
	if err := lease.Acquire(ctx); errors.Is(err, job.ErrOtherRun) {
		return err
	} else if err != nil {
		return j.To.Explain(err)
	}
	if j.Lease = lease; resumed && previous.CaughtUp && !j.Replace {
		releaseLease(j, true)
		return errTargetInUse
	}
	j.Resumed, j.Replace = resumed, true
	return nil
}

// checkTargetUnused is for a copy that does not follow. It overwrites nothing, but would bring back
// the keys that the application has deleted since it was switched to the target.
func checkTargetUnused(ctx context.Context, j *job.Job) error {
	lease, err := job.OpenLease(ctx, j)
	if endpoint.IsReply(err) {
		return nil // no copy can have followed into this target as this user
	} else if err != nil {
		return j.To.Explain(err)
	}
	previous, _ := lease.Previous()
	if !previous.CaughtUp || previous.Source != j.From.Addr() && !j.From.Continues(previous.SourceIDs) {
		return nil
	}
	used, err := j.DescribeTarget(ctx, j.Databases)
	if used != "" {
		return errTargetInUse
	}
	return j.To.Explain(err)
}

func usedTargetError(j *job.Job, previous job.Holder, used string) error {
	flush := "FLUSHALL"
	if j.Databases != nil {
		flush = "FLUSHDB in " + j.Databases.String()
	}
	switch previous.Source {
	case "":
		return fmt.Errorf("%s is not empty (%s): --follow needs an empty target, or its own earlier run; "+
			"empty it with %s, or copy once without --follow", j.To, used, flush)
	case j.From.Addr():
		return fmt.Errorf("%s holds a copy of %s, which has restarted since or is another server: "+
			"add --replace to replace all keys of the target (%s)", j.To, j.From, used)
	}
	return fmt.Errorf("%s is not empty (%s), and holds a copy of another source, %s: empty it with %s",
		j.To, used, progress.Escape(previous.Source), flush)
}
