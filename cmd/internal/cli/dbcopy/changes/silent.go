package changes

import (
	"context"
	"fmt"
	"hash/maphash"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/endpoint"
	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/keys"
)

// The commands of Redis that change data without naming a key to subscribers.
var (
	databaseCommands = []string{"flushall", "flushdb", "swapdb"}
	groupCommands    = []string{"xreadgroup", "xack", "xackdel", "xnack", "xclaim", "xautoclaim"}
)

// calls is how often a server has run the silent commands, as texts that change with each call.
type calls struct{ database, group string }

func readCalls(ctx context.Context, client *redis.Client) (calls, error) {
	text, err := client.Info(ctx, "commandstats").Result()
	stats := endpoint.ParseInfo(text)
	if err == nil && len(stats) == 0 {
		err = errNoCommandStats
	}
	counts := func(commands []string) (all string) {
		for _, name := range commands {
			count, _, _ := strings.Cut(stats["cmdstat_"+name], ",")
			all += count + ";"
		}
		return all
	}
	return calls{counts(databaseCommands), counts(groupCommands)}, err
}

// maxStreams bounds the streams whose consumer groups are watched one by one. Beyond it, any call
// of groupCommands counts as a change of all keys.
const maxStreams = 1 << 16

// groups finds the streams whose consumer groups have changed.
type groups struct {
	seed       maphash.Seed
	hashes     map[Key]uint64 // of each stream's groups at the last poll; 0: unknown
	changed    []Key          // found by polls since the last take
	overflowed bool
}

func newGroups() *groups { return &groups{seed: maphash.MakeSeed(), hashes: make(map[Key]uint64)} }

func (g *groups) watch(stream Key) {
	if _, known := g.hashes[stream]; known {
		return
	}
	if g.overflowed = g.overflowed || len(g.hashes) == maxStreams; !g.overflowed {
		g.hashes[stream] = 0
	}
}

// mergeInto adds the streams that polls have found to a batch. A stream that is in the batch
// anyway will be copied in a state that no poll has seen, so its hash is forgotten.
func (g *groups) mergeInto(batch *Batch) {
	defer func() { g.changed = nil }()
	if batch.All != "" {
		clear(g.hashes)
		return
	}
	for stream := range g.hashes {
		if batch.Keys[stream] || batch.Keys[Key{AnyDatabase, stream.Name}] {
			g.hashes[stream] = 0
		}
	}
	for _, stream := range g.changed {
		batch.add(stream)
	}
}

// poll finds the streams whose groups differ from the last poll.
func (g *groups) poll(ctx context.Context, source *keys.Reader) error {
	for _, stream := range slices.Collect(maps.Keys(g.hashes)) {
		var hash maphash.Hash
		hash.SetSeed(g.seed)
		count, err := describeGroups(ctx, &hash, source.Client(stream.DB), stream.Name)
		switch {
		case keys.IsGone(err), err == nil && count == 0: // XGROUP CREATE is announced
			delete(g.hashes, stream)
		case err != nil:
			return fmt.Errorf("reading the consumer groups of a stream: %w", err)
		case hash.Sum64() != g.hashes[stream]:
			g.hashes[stream] = hash.Sum64()
			g.changed = append(g.changed, stream)
		}
	}
	return nil
}

// describeGroups writes the state of a stream's groups to w, and returns their number. It leaves
// out idle times, which change by themselves.
func describeGroups(ctx context.Context, w io.Writer, client redis.Cmdable, stream string) (int, error) {
	all, err := client.XInfoGroups(ctx, stream).Result()
	for _, group := range all {
		fmt.Fprintf(w, "%q %d %s\n", group.Name, group.Consumers, group.LastDeliveredID)
		if err == nil && group.Pending > 0 {
			err = describePending(ctx, w, client, stream, group.Name)
		}
	}
	return len(all), err
}

func describePending(ctx context.Context, w io.Writer, client redis.Cmdable, stream, group string) error {
	args := &redis.XPendingExtArgs{Stream: stream, Group: group, Start: "-", End: "+", Count: keys.PageSize}
	for {
		page, err := client.XPendingExt(ctx, args).Result()
		for _, entry := range page {
			fmt.Fprintf(w, "%s %q %d\n", entry.ID, entry.Consumer, entry.RetryCount)
			args.Start = entry.ID // inclusive: servers before 6.2 know no other start
		}
		if err != nil || len(page) < keys.PageSize {
			return err
		}
	}
}
