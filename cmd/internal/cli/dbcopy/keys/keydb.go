package keys

import (
	"context"
	"iter"
	"math"
	"slices"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/cmd/internal/cli/connect"
	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/endpoint"
	"github.com/dynaring/dynaring/storage/rdb"
)

// findKeyDBTypes returns the keys whose types only KeyDB has: cron jobs and nested hashes. MEMORY USAGE
// of either crashes KeyDB 6.3.4, and so does DUMP of the latter.
func (r *Reader) findKeyDBTypes(ctx context.Context, names []string) (map[string]bool, error) {
	if r.Endpoint.Product != endpoint.KeyDB {
		return nil, nil
	}
	pipe, found := r.conn.Keys.Pipeline(), map[string]bool{}
	for _, name := range names {
		pipe.Type(ctx, name)
	}
	replies, err := execute(ctx, pipe)
	for i, reply := range replies {
		found[names[i]] = reply.(*redis.StatusCmd).Val() == "unknown"
	}
	return found, err
}

// KeyDB can expire single members of a set, sorted set or hash. Neither DUMP nor any command on the
// whole key shows that, so each member is asked for its time to live. A copy without those expiries
// would keep the members for ever.

// errMemberExpiries counts as the server's refusal of one key.
var errMemberExpiries = connect.ReplyError(rdb.ErrMemberExpiries.Error())

// member is a member or field of the key that has a state.
type member struct {
	of   *State
	name []byte
}

func appendMembers(members []member, of *State, v rdb.Value) []member {
	for _, name := range v.Members {
		members = append(members, member{of, name})
	}
	for pair := range slices.Chunk(v.Pairs, 2) {
		members = append(members, member{of, pair[0]})
	}
	return members
}

// dumpKeyDB is [Reader.dump], but refuses the keys whose members expire.
func (r *Reader) dumpKeyDB(ctx context.Context, states []State, sizes []int64) error {
	if err := r.dump(ctx, states, sizes); err != nil {
		return err
	}
	var members []member
	for i, s := range states {
		if s.Exists && s.Payload != nil && !rdb.HoldsString(s.Payload) {
			v, _ := rdb.Parse(s.Payload, math.MaxInt32) // whoever uses the payload reports its errors
			members = appendMembers(members, &states[i], v)
		}
	}
	return r.refuseExpiring(ctx, members)
}

// refuseExpiring gives an error to the state of each member that expires.
func (r *Reader) refuseExpiring(ctx context.Context, members []member) error {
	for chunk := range slices.Chunk(members, PageSize) {
		pipe := r.conn.Keys.Pipeline()
		for _, m := range chunk {
			pipe.Do(ctx, "pttl", m.of.Name, m.name)
		}
		replies, err := execute(ctx, pipe)
		if err != nil {
			return err
		}
		for i, reply := range replies {
			if ttl, err := reply.(*redis.Cmd).Int64(); err == nil && ttl >= 0 {
				chunk[i].of.Exists, chunk[i].of.Err = false, errMemberExpiries
			}
		}
	}
	return nil
}

// refuseExpiringPieces ends the pieces of a key with an error if one of its members expires.
func (r *Reader) refuseExpiringPieces(ctx context.Context, name string, pieces iter.Seq2[rdb.Value, error]) iter.Seq2[rdb.Value, error] {
	return func(yield func(rdb.Value, error) bool) {
		s := &State{Name: name}
		for piece, err := range pieces {
			if err == nil {
				err = r.refuseExpiring(ctx, appendMembers(nil, s, piece))
			}
			if err == nil {
				err = s.Err
			}
			if !yield(piece, err) || err != nil {
				return
			}
		}
	}
}
