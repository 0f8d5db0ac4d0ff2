package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"

	"github.com/redis/go-redis/v9"
)

// The settings for streams.
const (
	streamsPort  = 7850
	streamsMany  = 200       // of each kind
	streamsKept  = 1_000     // initial entries of each stream, and the length that trimming keeps
	streamsLong  = 1_000_000 // entries of the long stream
	streamsBatch = 1_000     // entries of one pipeline
)

func init() {
	requests["XADD"] = request{"XADD stream:# * field @", streamsMany}
	requests["XADD MAXLEN ~"] = request{"XADD trimmed:# MAXLEN ~ " + strconv.Itoa(streamsKept) + " * field @", streamsMany}
}

// compareStreams compares XADD with INCR, XADD with and without trimming, and a read from the
// middle of a long stream with GET.
func compareStreams(ctx context.Context, o options) error {
	c := &cluster{options: o, port: streamsPort}
	defer c.stop()
	s, err := c.bootstrapFilled(ctx)
	if err != nil {
		return err
	}
	for _, request := range []string{"XADD", "XADD MAXLEN ~"} {
		if err := s.repeat(load{request, 16}, streamsMany*streamsKept); err != nil {
			return err
		}
	}
	rows := [][]string{{"", "compared with", "one at a time", "ratio", "16 at a time", "ratio"}}
	rows, err = s.comparePairs(ctx, o, [][2]string{{"XADD", "INCR"}, {"XADD MAXLEN ~", "XADD"}}, rows)
	if err != nil {
		return err
	}
	printTable(os.Stdout, rows, o.markdown)
	return compareRange(ctx, c.addr(0))
}

// compareRange writes a long stream, interleaves reads of ten entries with GET, and prints
// their latencies.
func compareRange(ctx context.Context, addr string) error {
	client := patientClient(addr)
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
		{"GET", func(i int) error { return client.Get(ctx, fmt.Sprintf("value:%0*d", keyDigits, i%loadKeys)).Err() }},
		{"XRANGE of ten anywhere", func(int) error {
			return client.XRangeN(ctx, "long", strconv.Itoa(rand.IntN(streamsLong-10)), "+", 10).Err()
		}},
	})
}
