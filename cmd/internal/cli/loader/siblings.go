package loader

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/resp/commands/datatype"
	"github.com/dynaring/dynaring/storage/rdb"
	"github.com/dynaring/dynaring/storage/version"
)

// A key arrives with all its siblings, or is refused (invariant: no dropped sibling). As a rule they are in its
// payload. This file has the other ways.

var (
	errNoSiblings = refusal{errors.New("it has siblings, which the target cannot hold: merge them with DGET and DPUT first")}
	errStrictKey  = refusal{errors.New("it has siblings, and is strict in the target: merge them with DGET and DPUT first")}
	errOnlyNewest = refusal{errors.New("it is strict in the target, which has got only the newest of its siblings")}
)

// HasDDump reports whether a dynaring server has DDUMP, which it refuses until all members are upgraded.
func HasDDump(ctx context.Context, c Client) bool {
	return !lacksFieldExpiry(c.Do(ctx, "ddump", temporaryPrefix).Err())
}

// DumpCommand returns the command that reads all of a key.
func DumpCommand(hasDDump bool) string {
	if hasDDump {
		return "ddump"
	}
	return "dump"
}

func isTooManySiblings(err error) bool {
	return err != nil && strings.Contains(err.Error(), "too many siblings")
}

// isStrict reports whether the target has refused to give a key siblings, because the key is strict.
func isStrict(err error) bool {
	return err != nil && isReplyOf(err, []string{"ERR this key is strict"})
}

// dropSiblingsOfStrictKey treats a strict key as a target without siblings: it gets what plain reads see, unless that drops a value of DPUT.
func (wr *writer) dropSiblingsOfStrictKey(w *write) error {
	v, err := rdb.Parse(w.Payload, proto.MaxBulk)
	switch {
	case err != nil:
		return refusal{err}
	case v.NeedsMerge():
		return errStrictKey
	case v.HasSiblings():
		wr.tally.countDroppedSiblings()
	}
	w.Payload = rdb.Append(nil, v.WithoutSiblings())
	return nil
}

// doWithoutSiblings adapts a write to a target that has no DDUMP, or returns why it cannot be written there.
func (wr *writer) doWithoutSiblings(w *write) error {
	hasSiblings, needsMerge := w.spool != nil && w.spool.hasSiblings, w.spool != nil && w.spool.needsMerge
	if rdb.HoldsSiblings(w.Payload) {
		v, err := rdb.Parse(w.Payload, proto.MaxBulk)
		if err != nil {
			return refusal{err}
		}
		if hasSiblings, needsMerge = v.HasSiblings(), v.NeedsMerge(); hasSiblings && v.Kind == rdb.String && wr.servers.dynaring {
			w.step = stepSiblings
			return nil
		}
		w.Payload = rdb.Append(nil, v.WithoutSiblings())
	}
	if needsMerge {
		return errNoSiblings
	}
	if hasSiblings {
		wr.tally.countDroppedSiblings()
	}
	return nil
}

// putFieldSiblings gives the fields of the temporary key their siblings. It may run again.
func (b *builder) putFieldSiblings(ctx context.Context) error {
	for piece, err := range b.spool.pieces() {
		if err != nil {
			return err
		}
		piece = piece.WithoutExpired(b.now().UnixMilli())
		size, _ := piece.Size()
		b.link.allowBytes(int64(size))
		err := b.send(ctx, func(pipe redis.Pipeliner) {
			for _, c := range datatype.PutSiblings(b.name, &piece) {
				pipe.Do(ctx, c...)
			}
		})
		if err != nil {
			return err
		}
		b.link.noteProgress()
	}
	return nil
}

// versions returns all siblings of a string, oldest first. The last is the one that GET returns.
func (w *write) versions() (version.Carried, error) {
	v, err := rdb.Parse(w.Payload, proto.MaxBulk)
	if err != nil {
		return nil, refusal{err}
	}
	v.Siblings[len(v.Siblings)-1].Expiry = w.Expiry
	return v.Siblings, nil
}

// storeSiblings replaces a string by one command for each sibling, for a dynaring that does not take them in one payload.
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
	switch err = wr.putVersions(ctx, w.Name, versions); { // the key must not stay with only the oldest
	case isTooManySiblings(err):
		return cmp.Or(wr.link.conn.Del(ctx, string(w.Name)).Err(), err)
	case isStrict(err):
		return wr.storeNewest(ctx, w.Name, versions)
	}
	return err
}

// storeNewest gives a strict key the sibling that GET returns. It is too late to refuse the key: the transaction may have deleted its value.
func (wr *writer) storeNewest(ctx context.Context, name []byte, versions version.Carried) error {
	newest := versions.Newest()
	payload := rdb.Append(nil, rdb.Value{String: newest.Value})
	if err := wr.link.conn.Do(ctx, "restore", name, newest.Expiry, payload, "absttl", "replace").Err(); err != nil {
		return err
	}
	if versions.NeedsMerge() {
		return errOnlyNewest
	}
	wr.tally.countDroppedSiblings()
	return nil
}

// putVersions replaces a key in one transaction. A DPUT without a context replaces nothing, and
// each gets a later timestamp than the one before.
func (wr *writer) putVersions(ctx context.Context, name []byte, versions version.Carried) error {
	return wr.link.transact(ctx, func(tx redis.Pipeliner) error {
		tx.Do(ctx, "del", name)
		for i, v := range versions {
			args := []any{"dput", name, v.Value}
			if i == 0 && !(v.Kept && wr.servers.siblings) {
				args[0] = "set" // it replaces the tombstone, which would count against --max-siblings
			}
			if v.Expiry != 0 {
				args = append(args, "pxat", v.Expiry)
			}
			tx.Do(ctx, args...)
		}
		return nil
	})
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
