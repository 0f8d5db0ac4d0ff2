package commands

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/bench/load"
	"github.com/dynaring/dynaring/cmd/internal/bench/measure"
	"github.com/dynaring/dynaring/cmd/internal/bench/system"
)

// The settings for hashes and sets.
const (
	collectionsFew   = 1_000
	collectionsMany  = 1_000_000
	collectionsBatch = 1_000 // fields that one command writes
	collectionsQuiet = 10 * time.Second
	// collectionsSpace is how long the nodes get to reclaim a deleted collection's disk space.
	collectionsSpace = time.Minute
)

// member is the prefix of the members of large sets; with its number, a member is as long as a
// value. A set with a single member holds only the prefix.
var (
	member = strings.Repeat("x", load.ValueSize-load.KeyDigits) + "#"
	only   = strings.Repeat("x", load.ValueSize)
)

// Each repetition of these requests uses another collection.
var (
	hget      = load.NewRequest("HGET", "HGET hash:# field", load.Keys)
	sadd      = load.NewRequest("SADD", "SADD set:# "+only, load.Keys)
	sismember = load.NewRequest("SISMEMBER", "SISMEMBER set:# "+only, load.Keys)
)

// sized names a collection with the given number of fields, or a request for it.
func sized(name string, fields int) string { return name + ":" + strconv.Itoa(fields) }

// sizedRequests are for one hash and one set of n fields. The first two write them.
func sizedRequests(n int) (requests []load.Request) {
	hash, set := sized("hash", n), sized("set", n)
	for _, words := range []string{
		"HSET " + hash + " # @", "SADD " + set + " " + member,
		"HGET " + hash + " #", "SISMEMBER " + set + " " + member,
		"HLEN " + hash, "SCARD " + set,
	} {
		requests = append(requests, load.NewRequest(sized(strings.Fields(words)[0], n), words, n))
	}
	return requests
}

// Collections compares reads of hashes and sets with GET, and large collections with small ones.
// Then it deletes the large ones.
func Collections(ctx context.Context, o measure.Options) error {
	c := &system.Cluster{Options: o}
	defer c.Stop()
	few, many := sizedRequests(collectionsFew), sizedRequests(collectionsMany)
	if err := bootstrapFilled(ctx, c, load.HSet, sadd, few[0], few[1]); err != nil {
		return err
	}
	small := []pair{{sadd, load.HSet}, {hget, load.Get}, {sismember, load.Get}}
	var large []pair
	for i := range many {
		large = append(large, pair{many[i], few[i]})
	}
	unwanted := func(p pair) bool { return !strings.Contains(p[0].Name+p[1].Name, o.Only) }
	small, large = slices.DeleteFunc(small, unwanted), slices.DeleteFunc(large, unwanted)
	if err := comparePairs(ctx, c, small...); err != nil || len(large) == 0 {
		return err
	}
	space := system.SpaceOf(c.Dir)
	if err := fillCollections(ctx, c.Addr(0)); err != nil {
		return err
	}
	space = system.SpaceOf(c.Dir) - space
	fmt.Println()
	if err := comparePairs(ctx, c, large...); err != nil {
		return err
	}
	return deleteCollections(ctx, c, space)
}

// fillCollections writes the large hash and the large set.
func fillCollections(ctx context.Context, addr string) error {
	client := load.PatientClient(addr)
	defer client.Close()
	began := time.Now()
	for from := 0; from < collectionsMany; from += collectionsBatch {
		fields, members := make([]any, 0, 2*collectionsBatch), make([]any, 0, collectionsBatch)
		for i := range collectionsBatch {
			number := fmt.Sprintf("%0*d", load.KeyDigits, from+i)
			fields = append(fields, number, load.Value(from+i, load.ValueSize))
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
func deleteCollections(ctx context.Context, c *system.Cluster, space int64) error {
	if err := load.FillKeys(ctx, c.Addrs(), load.Keys, load.ValueSize); err != nil {
		return err
	}
	others := load.Steady{Connect: c.NodeClient, Keys: load.Keys, ValueSize: load.ValueSize, Rate: load.SteadyRate}
	quiet := others.Measure(ctx, func() error { time.Sleep(collectionsQuiet); return nil })
	client := load.PatientClient(c.Addr(0))
	defer client.Close()
	var took [2]time.Duration
	var left int64
	during := others.Measure(ctx, func() error {
		before := system.SpaceOf(c.Dir)
		for i, name := range []string{"hash", "set"} {
			start := time.Now()
			if err := client.Del(ctx, sized(name, collectionsMany)).Err(); err != nil {
				return err
			}
			took[i] = time.Since(start)
		}
		time.Sleep(collectionsSpace)
		left = space - (before - system.SpaceOf(c.Dir))
		return ctx.Err()
	})
	if during.Err != nil {
		return during.Err
	}
	fmt.Printf("\nDEL of %d fields: %v for the hash, %v for the set. They took %d MB of the disks; after a minute %d MB were left.\n"+
		"p99 of other clients: %v before, %v during this; %d of their requests failed.\n",
		collectionsMany, took[0].Round(10*time.Microsecond), took[1].Round(10*time.Microsecond), space>>20, max(left, 0)>>20,
		quiet.All.At(0.99).Round(10*time.Microsecond), during.All.At(0.99).Round(10*time.Microsecond), during.Failed)
	return nil
}
