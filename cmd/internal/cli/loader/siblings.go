package loader

import (
	"context"
	"slices"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/storage/rdb"
	"github.com/dynaring/dynaring/storage/rdb/rdbfile"
)

// versions returns all siblings of a string, oldest first. The last is the one that GET returns.
func (w *write) versions() ([]rdbfile.Sibling, error) {
	v, err := rdb.Parse(w.Payload, proto.MaxBulk)
	if err != nil {
		return nil, refusal{err}
	}
	return append(slices.Clip(w.Siblings), rdbfile.Sibling{Value: v.String, Expiry: w.Expiry}), nil
}

// storeSiblings replaces a key by concurrent versions, or by the newest alone if they are more than
// the target's --max-siblings.
func (wr *writer) storeSiblings(ctx context.Context, w *write) error {
	versions, err := w.versions()
	if err != nil {
		return err
	}
	wr.link.allowBytes(w.size())
	if !wr.opts.Replace {
		if err := wr.watchMissing(ctx, w.Name); err != nil {
			return err
		}
	}
	err = wr.putVersions(ctx, w.Name, versions)
	if err == nil || !strings.Contains(err.Error(), "too many siblings") {
		return err
	}
	// The DPUTs that have failed are the last ones, so the key has a stale value now.
	if err = wr.putVersions(ctx, w.Name, versions[len(versions)-1:]); err == nil {
		wr.tally.countDroppedSiblings()
	}
	return err
}

// putVersions replaces a key in one transaction. A DPUT without a context replaces nothing, and
// each gets a later timestamp than the one before.
func (wr *writer) putVersions(ctx context.Context, name []byte, versions []rdbfile.Sibling) error {
	return firstError(wr.link.conn.TxPipelined(ctx, func(tx redis.Pipeliner) error {
		tx.Do(ctx, "del", name)
		for i, v := range versions {
			args := []any{"dput", name, v.Value}
			if i == 0 {
				args[0] = "set" // it replaces the tombstone, which would count against --max-siblings
			}
			if v.Expiry != 0 {
				args = append(args, "pxat", v.Expiry)
			}
			tx.Do(ctx, args...)
		}
		return nil
	}))
}

// watchMissing makes the next transaction depend on a key staying absent.
func (wr *writer) watchMissing(ctx context.Context, name []byte) error {
	conn := wr.link.conn
	if err := conn.Do(ctx, "watch", name).Err(); err != nil {
		return err
	}
	exists, err := conn.Do(ctx, "exists", name).Bool()
	if err == nil && !exists {
		return nil
	}
	if err := conn.Do(ctx, "unwatch").Err(); err != nil {
		return err
	}
	if err != nil {
		return err
	}
	return refusal{ErrExists}
}

// equalsSiblings reports whether the target has the same set of values, and GET the same one.
func (wr *writer) equalsSiblings(ctx context.Context, w *write) (bool, error) {
	versions, err := w.versions()
	if err != nil {
		return false, err
	}
	wr.link.allowBytes(2 * w.size())
	reply, err := wr.link.conn.Do(ctx, "dget", w.Name).Slice()
	if redis.HasErrorPrefix(err, "WRONGTYPE") {
		return false, nil
	}
	if err != nil || len(reply) != 2 {
		return false, err
	}
	var want, got []string
	for _, v := range versions {
		want = append(want, string(v.Value))
	}
	for _, v := range stringsOf(reply[1]) {
		got = append(got, string(v))
	}
	newest := rdb.Value{String: versions[len(versions)-1].Value}
	slices.Sort(want)
	slices.Sort(got)
	if !slices.Equal(slices.Compact(want), slices.Compact(got)) {
		return false, nil
	}
	visible, err := wr.link.conn.Get(ctx, string(w.Name)).Bytes()
	if err == redis.Nil {
		return false, nil
	}
	// GET merges siblings that are HyperLogLogs, so it may return none of them.
	return err == nil && (Equal(rdb.Value{String: visible}, newest) || !slices.Contains(got, string(visible))), err
}

// firstError returns the error that made a pipeline or a transaction fail. EXECABORT only says
// that there was one.
func firstError(replies []redis.Cmder, err error) error {
	for _, r := range replies {
		if r.Err() != nil && !redis.IsExecAbortError(r.Err()) {
			return r.Err()
		}
	}
	return err
}
