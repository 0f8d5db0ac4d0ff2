package commands

import (
	"context"
	"fmt"
	"math/rand/v2"

	"golang.org/x/sync/errgroup"

	"github.com/dynaring/dynaring/cmd/internal/bench/load"
	"github.com/dynaring/dynaring/cmd/internal/bench/measure"
	"github.com/dynaring/dynaring/cmd/internal/bench/system"
)

// The settings for lists.
const (
	listsMany  = 1_000     // lists, with lengths from 1 to listsMany
	listsLogs  = 200       // of a thousand elements
	listsLong  = 1_000_000 // elements of the long list
	listsBatch = 1_000     // elements that one command pushes
)

// Lists compares reads of lists with GET, and a capped log with LPUSH.
func Lists(ctx context.Context, o measure.Options) error {
	c := &system.Cluster{Options: o}
	defer c.Stop()
	if err := bootstrapFilled(ctx, c); err != nil {
		return err
	}
	if err := fillLists(ctx, c.Addr(0)); err != nil {
		return err
	}
	err := comparePairs(ctx, c,
		pair{load.NewRequest("LINDEX 0", "LINDEX list:# 0", listsMany), load.Get},
		pair{load.NewRequest("LRANGE 0 9", "LRANGE list:# 0 9", listsMany), load.Get},
		pair{load.NewRequest("LPUSH, LTRIM 0 999", "LPUSH log:# @ ; LTRIM log:# 0 999", listsLogs), load.LPush},
	)
	if err != nil {
		return err
	}
	return compareMiddle(ctx, c.Addr(0))
}

// fillLists writes the lists.
func fillLists(ctx context.Context, addr string) error {
	var clients errgroup.Group
	clients.SetLimit(8)
	for i := range listsMany + listsLong/listsBatch + listsLogs {
		clients.Go(func() error {
			client := load.PatientClient(addr)
			defer client.Close()
			name, n := fmt.Sprintf("list:%0*d", load.KeyDigits, i), i+1
			if i >= listsMany {
				name, n = "long", listsBatch
			}
			if i >= listsMany+listsLong/listsBatch { // a log that is full already, so that each LTRIM removes something
				name = fmt.Sprintf("log:%0*d", load.KeyDigits, i%listsLogs)
			}
			return client.RPush(ctx, name, noisy(n)...).Err()
		})
	}
	return clients.Wait()
}

// noisy returns n incompressible values.
func noisy(n int) []any {
	values := make([]any, n)
	for i := range values {
		values[i] = load.Value(i, load.ValueSize)
	}
	return values
}

// compareMiddle interleaves reads of ten elements of a long list with GET, and prints their
// latencies.
func compareMiddle(ctx context.Context, addr string) error {
	client := load.PatientClient(addr)
	defer client.Close()
	fmt.Printf("\nIn a list of %d elements (medians, one client):\n", listsLong)
	return compareQueries(ctx, "GET", []timedQuery{
		getQuery(ctx, client),
		{"LRANGE of ten anywhere", func(int) error { at := rand.Int64N(listsLong - 10); return client.LRange(ctx, "long", at, at+9).Err() }},
	})
}
