package loader

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/rdb"
	"github.com/dynaring/dynaring/storage/version"
)

// With Options.Merge, a string that differs in the target gets the values that it lacks as further siblings. A DPUT without
// a context replaces nothing, but is not idempotent. So one whose outcome is unknown is repeated only if DGET does not show its value.

var (
	errMergeCounter = refusal{errors.New("it is or was a counter, whose increments would be added to the restored value too")}
	errMergeStrict  = refusal{errors.New("it is strict, and so takes no siblings")}
)

// beginMerge makes a string's next step the reading of its siblings in the target. Any other type fails with ErrExists.
func (w *write) beginMerge() error {
	v, err := rdb.Parse(w.Payload, proto.MaxBulk)
	switch {
	case err != nil:
		return refusal{err}
	case v.Kind != rdb.String:
		return refusal{ErrExists}
	}
	w.step = stepReadSiblings
	w.lacking = append(olderSiblings(&v), version.CarriedValue{Value: v.String, Expiry: w.Expiry})
	return nil
}

func olderSiblings(v *rdb.Value) version.Carried { return v.Siblings[:max(len(v.Siblings)-1, 0)] }

// afterReadingSiblings keeps the values that the target lacks, given the replies to DGET and PEXPIRETIME.
func (wr *writer) afterReadingSiblings(w *write, dget *redis.SliceCmd, expiry *redis.IntCmd) error {
	switch err := cmp.Or(dget.Err(), expiry.Err()); {
	case redis.HasErrorPrefix(err, "WRONGTYPE"):
		return refusal{ErrExists}
	case err != nil:
		return err
	case len(dget.Val()) != 2:
		return refusal{errors.New("the reply of DGET is not a context and values")}
	}
	held := stringsOf(dget.Val()[1])
	w.lacking = slices.DeleteFunc(w.lacking.Live(wr.Now().UnixMilli()), func(s version.CarriedValue) bool {
		return slices.ContainsFunc(held, func(value []byte) bool { return bytes.Equal(value, s.Value) })
	})
	switch token, _ := dget.Val()[0].(string); {
	case len(w.lacking) == 0 && !w.hasMerged:
		wr.finishEqual(w)
	case len(w.lacking) > 0 && hasIncrements(&w.Key, token) && hasNumber(held, w.lacking):
		return errMergeCounter
	case len(w.lacking) == 0, wr.opts.DryRun:
		wr.finish(w, merged)
	default:
		outliveKey(w.lacking, expiry.Val())
		w.step = stepAddSibling
	}
	return nil
}

// hasIncrements reports whether the context that DGET has returned for a key has seen any increment.
func hasIncrements(key *Key, token string) bool {
	seen, err := version.ParseContext(token, command.ContextScope(wire.Key{DB: uint8(key.DB), Key: key.Name}))
	return err == nil && len(seen.Seen) > 0 // a missing key has no token
}

// hasNumber reports whether increments could count from some value. A context also has those that a later write has replaced.
func hasNumber(held [][]byte, lacking version.Carried) bool {
	isNumber := func(value []byte) bool {
		_, err := strconv.ParseFloat(string(value), 64)
		return !errors.Is(err, strconv.ErrSyntax)
	}
	return slices.ContainsFunc(held, isNumber) || slices.ContainsFunc(lacking, func(s version.CarriedValue) bool { return isNumber(s.Value) })
}

// outliveKey has values expire no sooner than the key does, whose expiry is a reply to PEXPIRETIME. They become its newest
// siblings, and plain reads do not go back from an expired sibling to a value of SET.
func outliveKey(values version.Carried, keyExpiry int64) {
	const noExpiry = -1
	for i := range values {
		if s := &values[i]; s.Expiry == 0 || keyExpiry == noExpiry {
			s.Expiry = 0
		} else {
			s.Expiry = max(s.Expiry, keyExpiry)
		}
	}
}

// queueSibling adds the DPUT of the oldest value that the target lacks to a pipeline.
func queueSibling(ctx context.Context, pipe redis.Pipeliner, w *write) {
	args := []any{"dput", w.Name, w.lacking[0].Value}
	if expiry := w.lacking[0].Expiry; expiry != 0 {
		args = append(args, "pxat", expiry)
	}
	w.hasMerged = true
	pipe.Do(ctx, args...)
}

func (wr *writer) afterAddingSibling(w *write, err error) error {
	switch {
	case isStrict(err):
		return errMergeStrict
	case IsTransient(err):
		w.noteDoubt()
	case err == nil:
		if w.lacking = w.lacking[1:]; len(w.lacking) == 0 {
			wr.finish(w, merged)
		}
	}
	return err
}
