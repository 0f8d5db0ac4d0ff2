package keys

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/endpoint"
	"github.com/dynaring/dynaring/cmd/internal/cli/loader"
	"github.com/dynaring/dynaring/storage/rdb"
)

// maxDumpBytes bounds the values that one pipeline of DUMPs returns, by MEMORY USAGE. A larger key
// is not dumped, which would stall the server.
const maxDumpBytes = 8 << 20

// State is a key as it was read.
type State struct {
	Name    string
	Exists  bool
	Payload []byte // as of DUMP or DDUMP; nil if the key has to be read in pieces
	Expiry  int64  // Unix ms; 0: none
	Err     error  // the server refuses to show this key
}

// HasExactExpiries reports whether the server tells the time of an expiry. Otherwise it is
// computed from the time to live and this machine's clock.
func (r *Reader) HasExactExpiries() bool { return r.isRedis7() }

// Read yields the states of a page's keys, in order. The value and the expiry of a key are read by
// consecutive commands, so a key that is written meanwhile has to be read again.
func (r *Reader) Read(ctx context.Context, p Page) iter.Seq2[State, error] {
	return func(yield func(State, error) bool) {
		sizes, err := r.measure(ctx, p)
		for done := 0; err == nil && done < len(p.Names); {
			end := done + batchLength(sizes[done:])
			var states []State
			states, err = r.readBatch(ctx, Page{p.DB, p.Names[done:end]}, sizes[done:end])
			for _, state := range states {
				if !yield(state, nil) {
					return
				}
			}
			done = end
		}
		if err != nil {
			yield(State{}, err)
		}
	}
}

// batchLength returns how many keys fit into one pipeline: at least one.
func batchLength(sizes []int64) int {
	total := int64(0)
	for i, size := range sizes {
		if total += size; total > maxDumpBytes {
			return max(i, 1)
		}
	}
	return len(sizes)
}

// unknownSize is assumed for each key of a server that refuses MEMORY USAGE.
const unknownSize = maxDumpBytes / 100

func (r *Reader) measure(ctx context.Context, p Page) ([]int64, error) {
	sizes := make([]int64, len(p.Names))
	if !r.has(p.DB) {
		return sizes, nil
	}
	if err := r.conn.Select(ctx, p.DB); err != nil {
		return nil, err
	}
	foreign, err := r.findKeyDBTypes(ctx, p.Names)
	if err != nil {
		return nil, err
	}
	pipe, replies := r.conn.Keys.Pipeline(), make([]*redis.IntCmd, len(p.Names))
	for i, name := range p.Names {
		if !foreign[name] {
			replies[i] = pipe.MemoryUsage(ctx, name)
		}
	}
	_, err = execute(ctx, pipe)
	for i, reply := range replies {
		switch {
		case reply == nil:
			sizes[i] = maxDumpBytes + 1 // it is not dumped, and ReadPieces refuses its type
		case isFailure(reply.Err()):
			sizes[i] = unknownSize
		default:
			sizes[i] = reply.Val()
		}
	}
	return sizes, err
}

func (r *Reader) readBatch(ctx context.Context, p Page, sizes []int64) ([]State, error) {
	states := make([]State, len(p.Names))
	for i, name := range p.Names {
		states[i].Name = name
	}
	if !r.has(p.DB) {
		return states, nil
	}
	read := r.dump
	if r.Endpoint.Product == endpoint.Kvrocks {
		read = r.readWithoutDump
	} else if r.Endpoint.Product == endpoint.KeyDB {
		read = r.dumpKeyDB
	}
	if err := r.conn.Select(ctx, p.DB); err != nil {
		return nil, err
	}
	if err := read(ctx, states, sizes); err != nil {
		return nil, err
	}
	for _, s := range states {
		if concernsAllKeys(s.Err) {
			return nil, fmt.Errorf("the %s refuses a command without which no key can be read: %w", r.side, r.Endpoint.Explain(s.Err))
		}
	}
	return states, nil
}

// dump fills the states of keys in the selected database.
func (r *Reader) dump(ctx context.Context, states []State, sizes []int64) error {
	pipe, expiryCommand := r.conn.Keys.Pipeline(), "pttl"
	if r.HasExactExpiries() {
		expiryCommand = "pexpiretime"
	}
	values, expiries := make([]*redis.StringCmd, len(states)), make([]*redis.Cmd, len(states))
	for i, s := range states {
		if sizes[i] <= maxDumpBytes {
			values[i] = redis.NewStringCmd(ctx, loader.DumpCommand(r.hasDDump), s.Name)
			_ = pipe.Process(ctx, values[i]) // the command keeps its own error
		}
		expiries[i] = pipe.Do(ctx, expiryCommand, s.Name)
	}
	if _, err := execute(ctx, pipe); err != nil {
		return err
	}
	epoch := int64(0)
	if !r.HasExactExpiries() {
		epoch = time.Now().UnixMilli()
	}
	for i := range states {
		states[i].fill(values[i], expiries[i], epoch)
	}
	return nil
}

func concernsAllKeys(err error) bool {
	return endpoint.IsForbidden(err) && strings.Contains(err.Error(), " command")
}

// fill takes the replies for one key. The expiry counts from epoch; value is nil for a large key.
func (s *State) fill(value *redis.StringCmd, expiry *redis.Cmd, epoch int64) {
	const noSuchKey = -2
	ms, err := expiry.Int64()
	if err == nil && value != nil {
		s.Payload, err = value.Bytes()
	}
	if isFailure(err) {
		s.Err = err
	}
	if s.Exists = err == nil && ms != noSuchKey; s.Exists && ms >= 0 {
		s.Expiry = epoch + ms
	}
}

// ReadPieces reads a key that has no payload.
func (r *Reader) ReadPieces(ctx context.Context, db int, name string) iter.Seq2[rdb.Value, error] {
	if err := r.conn.Select(ctx, db); err != nil {
		return func(yield func(rdb.Value, error) bool) { yield(rdb.Value{}, err) }
	}
	pieces := loader.ReadPieces(ctx, r.conn.Keys, []byte(name), r.hasDDump)
	if r.Endpoint.Product == endpoint.KeyDB {
		return r.refuseExpiringPieces(ctx, name, pieces)
	}
	return pieces
}

// ReadStreamState reads the counters and the consumer groups of a stream.
func (r *Reader) ReadStreamState(ctx context.Context, db int, name string) (*rdb.StreamData, error) {
	if err := r.conn.Select(ctx, db); err != nil {
		return nil, err
	}
	return loader.ReadStreamState(ctx, r.conn.Keys, []byte(name))
}

// execute runs a pipeline. A refusal is left in its command; any other error fails them all.
func execute(ctx context.Context, pipe redis.Pipeliner) ([]redis.Cmder, error) {
	replies, err := pipe.Exec(ctx)
	if isFailure(err) && !endpoint.IsRefusal(err) {
		return nil, err
	}
	for _, reply := range replies {
		if err := reply.Err(); isFailure(err) && !endpoint.IsRefusal(err) {
			return nil, err
		}
	}
	return replies, nil
}

func isFailure(err error) bool { return err != nil && !errors.Is(err, redis.Nil) }
