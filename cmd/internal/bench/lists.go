package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"

	"golang.org/x/sync/errgroup"
)

// The settings for lists.
const (
	listsPort  = 7700
	listsMany  = 1_000     // lists, with lengths from 1 to listsMany
	listsLogs  = 200       // of a thousand elements
	listsLong  = 1_000_000 // elements of the long list
	listsBatch = 1_000     // elements that one command pushes
)

func init() {
	requests["LPUSH"] = request{"LPUSH list:# @", listsMany}
	requests["RPOP"] = request{"RPOP list:#", listsMany}
	requests["LINDEX 0"] = request{"LINDEX list:# 0", listsMany}
	requests["LRANGE 0 9"] = request{"LRANGE list:# 0 9", listsMany}
	requests["LPUSH, LTRIM 0 999"] = request{"LPUSH log:# @ ; LTRIM log:# 0 999", listsLogs}
}

// compareLists compares lists with strings, and the middle of a long list with GET.
func compareLists(ctx context.Context, o options) error {
	c := &cluster{options: o, port: listsPort}
	defer c.stop()
	s, err := c.bootstrapFilled(ctx)
	if err != nil {
		return err
	}
	if err := fillLists(ctx, c.addr(0)); err != nil {
		return err
	}
	rows := [][]string{{"", "compared with", "one at a time", "ratio", "16 at a time", "ratio"}}
	rows, err = s.comparePairs(ctx, o, [][2]string{
		{"LPUSH", "INCR"}, {"RPOP", "INCR"}, {"LINDEX 0", "GET"}, {"LRANGE 0 9", "GET"}, {"LPUSH, LTRIM 0 999", "LPUSH"},
	}, rows)
	if err != nil {
		return err
	}
	printTable(os.Stdout, rows, o.markdown)
	return compareMiddle(ctx, c.addr(0))
}

// fillLists writes the lists.
func fillLists(ctx context.Context, addr string) error {
	var clients errgroup.Group
	clients.SetLimit(8)
	for i := range listsMany + listsLong/listsBatch + listsLogs {
		clients.Go(func() error {
			client := patientClient(addr)
			defer client.Close()
			name, n := fmt.Sprintf("list:%0*d", keyDigits, i), i+1
			if i >= listsMany {
				name, n = "long", listsBatch
			}
			if i >= listsMany+listsLong/listsBatch { // a log that is full already, so that each LTRIM removes something
				name = fmt.Sprintf("log:%0*d", keyDigits, i%listsLogs)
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
		at := i * 7919 % (len(noise) - loadValue)
		values[i] = noise[at : at+loadValue]
	}
	return values
}

// compareMiddle interleaves reads of ten elements of a long list with GET, and prints their
// latencies.
func compareMiddle(ctx context.Context, addr string) error {
	client := patientClient(addr)
	defer client.Close()
	fmt.Printf("\nIn a list of %d elements (medians, one client):\n", listsLong)
	return compareQueries(ctx, "GET", []timedQuery{
		{"GET", func(i int) error { return client.Get(ctx, fmt.Sprintf("value:%0*d", keyDigits, i%loadKeys)).Err() }},
		{"LRANGE of ten anywhere", func(int) error { at := rand.Int64N(listsLong - 10); return client.LRange(ctx, "long", at, at+9).Err() }},
	})
}
