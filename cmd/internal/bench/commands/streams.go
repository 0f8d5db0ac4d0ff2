package commands

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/cmd/internal/bench/load"
	"github.com/dynaring/dynaring/cmd/internal/bench/measure"
	"github.com/dynaring/dynaring/cmd/internal/bench/system"
)

// The settings for streams.
const (
	streamsMany  = 200       // of each kind
	streamsKept  = 1_000     // initial entries of each stream, and the length that trimming keeps
	streamsLong  = 1_000_000 // entries of the long stream
	streamsBatch = 1_000     // entries of one pipeline
)

// Streams compares XADD with and without trimming, and a read from the middle of a long stream
// with GET.
func Streams(ctx context.Context, o measure.Options) error {
	c := &system.Cluster{Options: o}
	defer c.Stop()
	if err := bootstrapFilled(ctx, c); err != nil {
		return err
	}
	adds := pair{
		load.NewRequest("XADD MAXLEN ~", "XADD trimmed:# MAXLEN ~ "+strconv.Itoa(streamsKept)+" * field @", streamsMany),
		load.NewRequest("XADD", "XADD stream:# * field @", streamsMany),
	}
	for _, add := range adds {
		if err := c.Servers().Write(ctx, add, streamsMany*streamsKept); err != nil {
			return err
		}
	}
	if err := comparePairs(ctx, c, adds); err != nil {
		return err
	}
	return compareRange(ctx, c.Addr(0))
}

// compareRange writes a long stream, interleaves reads of ten entries with GET, and prints
// their latencies.
func compareRange(ctx context.Context, addr string) error {
	client := load.PatientClient(addr)
	defer client.Close()
	for from := 1; from <= streamsLong; from += streamsBatch {
		_, err := client.Pipelined(ctx, func(p redis.Pipeliner) error {
			for i, value := range noisy(streamsBatch) {
				p.XAdd(ctx, &redis.XAddArgs{Stream: "long", ID: strconv.Itoa(from + i), Values: []any{"field", value}})
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	fmt.Printf("\nIn a stream of %d entries (medians, one client):\n", streamsLong)
	return compareQueries(ctx, "GET", []timedQuery{
		getQuery(ctx, client),
		{"XRANGE of ten anywhere", func(int) error {
			return client.XRangeN(ctx, "long", strconv.Itoa(rand.IntN(streamsLong-10)), "+", 10).Err()
		}},
	})
}
