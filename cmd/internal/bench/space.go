package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/redis/go-redis/v9"
)

// This file measures how soon disk space comes back after data was removed, while nothing else is written.

const (
	spaceValue = 16 << 10
	spaceBatch = 64 // commands of a pipeline
	spaceLimit = 2 * time.Minute
)

// removal is a way to store values, and to remove them again.
type removal struct {
	name   string
	store  func(i int, value []byte) []any
	remove func(i int) []any // for each value
	once   []any             // or for all
}

func removals() []removal {
	set := func(i int, v []byte) []any { return []any{"SET", keyOf(i), v} }
	hset := func(i int, v []byte) []any { return []any{"HSET", "hash", i, v} }
	return []removal{
		{name: "DEL of strings", store: set, remove: func(i int) []any { return []any{"DEL", keyOf(i)} }},
		{name: "strings expire", store: set, remove: func(i int) []any { return []any{"PEXPIRE", keyOf(i), 1000} }},
		{name: "FLUSHALL", store: set, once: []any{"FLUSHALL"}},
		{name: "DEL of a hash", store: hset, once: []any{"DEL", "hash"}},
		{name: "a hash expires", store: hset, once: []any{"PEXPIRE", "hash", 1000}},
		{name: "LTRIM", store: func(_ int, v []byte) []any { return []any{"RPUSH", "list", v} }, once: []any{"LTRIM", "list", -10, -1}},
		{name: "XTRIM", store: func(_ int, v []byte) []any { return []any{"XADD", "stream", "*", "f", v} }, once: []any{"XTRIM", "stream", "MAXLEN", 10}},
	}
}

// measureSpace prints, for each removal, the size of a node's tables, and when nine tenths of the data have left the disks.
// The write-ahead logs are left out: they are reused, and stay at about 100 MiB.
func measureSpace(ctx context.Context, o options) error {
	rows := [][]string{{fmt.Sprintf("%d MiB", o.space), "tables before, MiB", "after, MiB", "seconds"}}
	for _, r := range removals() {
		if o.only != "" && o.only != r.name {
			continue
		}
		row, err := r.measure(ctx, &cluster{options: o, port: o.port, args: []string{"--timeout", "10s"}})
		if err != nil {
			return fmt.Errorf("%s: %w", r.name, err)
		}
		rows = append(rows, row)
	}
	printTable(os.Stdout, rows, o.markdown)
	return nil
}

func (r removal) measure(ctx context.Context, c *cluster) (row []string, err error) {
	defer c.stop()
	if err := c.bootstrap(ctx); err != nil {
		return nil, err
	}
	client, values := patientClient(c.addr(0)), c.space<<20/spaceValue
	defer client.Close()
	err = sendEach(ctx, client, values, func(i int) []any {
		value := make([]byte, spaceValue)
		rand.Read(value)
		return r.store(i, value)
	})
	if err != nil {
		return nil, err
	}
	before := c.largestTables()
	if r.once != nil {
		err = client.Do(ctx, r.once...).Err()
	} else {
		err = sendEach(ctx, client, values, r.remove)
	}
	if err != nil {
		return nil, err
	}
	began, took := time.Now(), "more than "+spaceLimit.String()
	if waitFor(ctx, spaceLimit, func() bool { return c.largestTables() <= int64(c.space)<<20/10 }) == nil {
		took = strconv.Itoa(int(time.Since(began).Seconds()))
	}
	return []string{r.name, fmt.Sprint(before >> 20), fmt.Sprint(c.largestTables() >> 20), took}, ctx.Err()
}

// sendEach sends n commands, in pipelines.
func sendEach(ctx context.Context, client *redis.Client, n int, command func(i int) []any) (err error) {
	for from := 0; from < n && err == nil; from += spaceBatch {
		_, err = client.Pipelined(ctx, func(p redis.Pipeliner) error {
			for i := from; i < min(from+spaceBatch, n); i++ {
				p.Do(ctx, command(i)...)
			}
			return nil
		})
	}
	return err
}

// largestTables returns the bytes of the tables of the node that has most.
func (c *cluster) largestTables() (most int64) {
	for i := range initialNodes {
		var sum int64
		_ = filepath.WalkDir(c.data(i), func(path string, d fs.DirEntry, err error) error { // files come and go meanwhile
			if err == nil && filepath.Ext(path) == ".sst" {
				if info, err := d.Info(); err == nil {
					sum += info.Size()
				}
			}
			return nil
		})
		most = max(most, sum)
	}
	return most
}
