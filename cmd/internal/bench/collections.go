package main

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
)

// The settings for hashes and sets.
const (
	collectionsPort  = 7650
	collectionsFew   = 1_000
	collectionsMany  = 1_000_000
	collectionsBatch = 1_000 // fields that one command writes
	collectionsQuiet = 10 * time.Second
	// collectionsSlice is how long one request of a pair is measured before the other request
	// runs. Flushes, compactions and garbage collection take longer than this, so they affect
	// both alike.
	collectionsSlice = 200 * time.Millisecond
	// collectionsSpace is how long the nodes get to reclaim a deleted collection's disk space.
	collectionsSpace = time.Minute
)

// member is the prefix of the members of large sets; with its number, a member is as long as a
// value. A set with a single member holds only the prefix.
var (
	member = strings.Repeat("x", loadValue-keyDigits) + "#"
	only   = strings.Repeat("x", loadValue)
)

// Each repetition of these requests uses another collection, or another field of the same one.
func init() {
	requests["HSET"] = request{"HSET hash:# field @", loadKeys}
	requests["HGET"] = request{"HGET hash:# field", loadKeys}
	requests["SADD"] = request{"SADD set:# " + only, loadKeys}
	requests["SISMEMBER"] = request{"SISMEMBER set:# " + only, loadKeys}
	for _, n := range []int{collectionsFew, collectionsMany} {
		requests[sized("HSET", n)] = request{"HSET " + sized("hash", n) + " # @", n}
		requests[sized("HGET", n)] = request{"HGET " + sized("hash", n) + " #", n}
		requests[sized("HLEN", n)] = request{"HLEN " + sized("hash", n), n}
		requests[sized("SADD", n)] = request{"SADD " + sized("set", n) + " " + member, n}
		requests[sized("SISMEMBER", n)] = request{"SISMEMBER " + sized("set", n) + " " + member, n}
		requests[sized("SCARD", n)] = request{"SCARD " + sized("set", n), n}
	}
}

// sized names a collection with the given number of fields, or a request for it.
func sized(name string, fields int) string { return name + ":" + strconv.Itoa(fields) }

// collectionPairs pairs each request with its baseline.
var collectionPairs = func() (pairs [][2]string) {
	pairs = [][2]string{{"HSET", "INCR"}, {"SADD", "INCR"}, {"HGET", "GET"}, {"SISMEMBER", "GET"}}
	for _, command := range []string{"HSET", "SADD", "HGET", "SISMEMBER", "HLEN", "SCARD"} {
		pairs = append(pairs, [2]string{sized(command, collectionsMany), sized(command, collectionsFew)})
	}
	return pairs
}()

// compareCollections compares hashes and sets with strings, and large ones with small ones. Then
// it deletes the large ones.
func compareCollections(ctx context.Context, o options) error {
	c := &cluster{options: o, port: collectionsPort}
	defer c.stop()
	s, err := c.bootstrapFilled(ctx)
	if err != nil {
		return err
	}
	if err := s.write(ctx, "HSET", "SADD", sized("HSET", collectionsFew), sized("SADD", collectionsFew)); err != nil {
		return err
	}
	var small, large [][2]string
	for _, pair := range collectionPairs {
		switch {
		case !strings.Contains(pair[0]+pair[1], o.only):
		case strings.HasSuffix(pair[0], sized("", collectionsMany)):
			large = append(large, pair)
		default:
			small = append(small, pair)
		}
	}
	rows := [][]string{{"", "compared with", "one at a time", "ratio", "16 at a time", "ratio"}}
	rows, err = s.comparePairs(ctx, o, small, rows)
	if err != nil || len(large) == 0 {
		printTable(os.Stdout, rows, o.markdown)
		return err
	}
	space := spaceOf(c.dir)
	if err := fillCollections(ctx, c.addr(0)); err != nil {
		return err
	}
	space = spaceOf(c.dir) - space
	if rows, err = s.comparePairs(ctx, o, large, rows); err != nil {
		return err
	}
	printTable(os.Stdout, rows, o.markdown)
	return deleteCollections(ctx, c, space)
}

// bootstrapFilled starts the cluster, and writes the values and counters that the loads use.
func (c *cluster) bootstrapFilled(ctx context.Context) (s respServers, err error) {
	if err := c.bootstrap(ctx); err != nil {
		return s, err
	}
	s = respServers{addrs: []string{c.addr(0), c.addr(1), c.addr(2)}, clients: c.clients}
	return s, s.fill(ctx)
}

// comparePairs appends a row for each pair.
func (s respServers) comparePairs(ctx context.Context, o options, pairs [][2]string, rows [][]string) ([][]string, error) {
	time.Sleep(collectionsQuiet) // let the background work of earlier writes finish
	for _, pair := range pairs {
		row := pair[:]
		for _, pipeline := range []int{1, 16} {
			rate, ratio, err := s.comparePair(ctx, o, pair, pipeline)
			if err != nil {
				return rows, err
			}
			row = append(row, fmt.Sprintf("%.0f/s", rate), fmt.Sprintf("%.2f", ratio))
		}
		fmt.Fprintln(os.Stderr, strings.Join(row, " | "))
		rows = append(rows, row)
	}
	return rows, nil
}

// comparePair returns a request's median rate, and the median ratio to its baseline's rate. The
// two are interleaved for the duration of all rounds.
func (s respServers) comparePair(ctx context.Context, o options, pair [2]string, pipeline int) (rate, ratio float64, err error) {
	var rates, ratios []float64
	for round := range int(float64(o.rounds) * o.seconds / collectionsSlice.Seconds()) {
		var of [2]float64
		for i := range pair {
			i := (i + round) % 2 // alternate the order, so that each inherits the other's background work
			command := pair[i]
			if err := ctx.Err(); err != nil {
				return 0, 0, err
			}
			l := load{command, pipeline}
			a, err := s.measure(ctx, l, collectionsSlice)
			if err != nil {
				return 0, 0, err
			}
			if a.Failed > 0 {
				fmt.Fprintf(os.Stderr, "%v: %d requests failed: %s\n", l, a.Failed, a.Error)
			}
			of[i] = newSample(l, a, 0).rate
		}
		rates, ratios = append(rates, of[0]), append(ratios, of[0]/of[1])
	}
	return median(rates), median(ratios), nil
}

// fillCollections writes the large hash and the large set.
func fillCollections(ctx context.Context, addr string) error {
	client := patientClient(addr)
	defer client.Close()
	began := time.Now()
	for from := 0; from < collectionsMany; from += collectionsBatch {
		fields, members := make([]any, 0, 2*collectionsBatch), make([]any, 0, collectionsBatch)
		for i := range collectionsBatch {
			number := fmt.Sprintf("%0*d", keyDigits, from+i)
			at := (from + i) % (len(noise) - loadValue)
			fields = append(fields, number, noise[at:at+loadValue])
			members = append(members, strings.Replace(member, "#", number, 1))
		}
		if err := client.HSet(ctx, sized("hash", collectionsMany), fields...).Err(); err != nil {
			return err
		}
		if err := client.SAdd(ctx, sized("set", collectionsMany), members...).Err(); err != nil {
			return err
		}
	}
	fmt.Fprintf(os.Stderr, "a hash and a set of %d fields were written within %v\n", collectionsMany, time.Since(began).Round(time.Second))
	return nil
}

// deleteCollections measures how long deleting the large collections takes, the latency that
// other clients see meanwhile, and how much of their disk space is still in use a minute later.
func deleteCollections(ctx context.Context, c *cluster, space int64) error {
	if err := fill(ctx, c.addr, steadyKeys, steadyValue); err != nil {
		return err
	}
	others := steadyLoad{connect: func(client int) redis.UniversalClient { return nodeClient(c.addr(client % initialNodes)) }, keys: steadyKeys, value: steadyValue, rate: steadyRate}
	quiet := others.measure(ctx, func() error { time.Sleep(collectionsQuiet); return nil })
	client := patientClient(c.addr(0))
	defer client.Close()
	var took [2]time.Duration
	var left int64
	during := others.measure(ctx, func() error {
		before := spaceOf(c.dir)
		for i, name := range []string{"hash", "set"} {
			start := time.Now()
			if err := client.Del(ctx, sized(name, collectionsMany)).Err(); err != nil {
				return err
			}
			took[i] = time.Since(start)
		}
		time.Sleep(collectionsSpace)
		left = space - (before - spaceOf(c.dir))
		return ctx.Err()
	})
	if during.err != nil {
		return during.err
	}
	fmt.Printf("\nDEL of %d fields: %v for the hash, %v for the set. They took %d MB of the disks; after a minute %d MB were left.\n"+
		"p99 of other clients: %v before, %v during this; %d of their requests failed.\n",
		collectionsMany, took[0].Round(10*time.Microsecond), took[1].Round(10*time.Microsecond), space>>20, max(left, 0)>>20,
		quiet.all.at(0.99).Round(10*time.Microsecond), during.all.at(0.99).Round(10*time.Microsecond), during.failed)
	return nil
}

// spaceOf returns the total size of the files in a folder.
func spaceOf(folder string) (sum int64) {
	_ = filepath.WalkDir(folder, func(_ string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			if info, err := d.Info(); err == nil {
				sum += info.Size()
			}
		}
		return nil // files come and go
	})
	return sum
}
