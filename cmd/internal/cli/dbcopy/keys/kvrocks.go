package keys

import (
	"context"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/cmd/internal/cli/loader"
	"github.com/dynaring/dynaring/storage/rdb"
)

// readWithoutDump is dump for Kvrocks, whose DUMP changes values: 2.14 turns the string "007" into
// "7". A comparison would not notice, because it would read the same payload. So small values are
// read by the commands of their types, in one pipeline, and the others are left to ReadPieces.
func (r *Reader) readWithoutDump(ctx context.Context, states []State, sizes []int64) error {
	pipe := r.conn.Keys.Pipeline()
	types, expiries := make([]*redis.StatusCmd, len(states)), make([]*redis.Cmd, len(states))
	for i, s := range states {
		types[i], expiries[i] = pipe.Type(ctx, s.Name), pipe.Do(ctx, "pexpiretime", s.Name)
	}
	fieldExpiry := pipe.Do(ctx, "hpexpiretime", states[0].Name, "fields", 1, "")
	if _, err := execute(ctx, pipe); err != nil {
		return err
	}
	fieldsExpire := !redis.HasErrorPrefix(fieldExpiry.Err(), "unknown command")
	values := make([]func() (rdb.Value, bool), len(states))
	for i := range states {
		states[i].fill(nil, expiries[i], 0)
		if kind := types[i].Val(); states[i].Exists && sizes[i] <= maxDumpBytes && (kind != "hash" || !fieldsExpire) {
			values[i] = loader.QueueFirstPage(ctx, pipe, kind, states[i].Name)
		}
	}
	if _, err := execute(ctx, pipe); err != nil {
		return err
	}
	for i, value := range values {
		if value == nil {
			continue
		}
		if v, whole := value(); whole {
			states[i].Payload = rdb.Append(nil, v)
		}
	}
	return nil
}
