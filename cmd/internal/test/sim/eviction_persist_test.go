package sim

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// persistRun is a cluster under volatile-lru with a collection of each type, all in one slot and with
// an expiry (invariant: safe eviction).
type persistRun struct {
	t      *testing.T
	c      *Cluster
	keys   []string
	dumps  map[string]string
	owners []string // of the keys
	others []string
}

func inPersistRun(t *testing.T, nodes int, test func(r *persistRun)) {
	names := []string{"n1", "n2", "n3", "n4", "n5"}[:nodes]
	inCluster(t, names, func(c *Cluster, _ func(string, ...string) (any, error)) {
		r := &persistRun{t: t, c: c, dumps: map[string]string{}}
		r.must(newCacheHistory("volatile-lru", 0).setBound(c))
		large := func(format string) (words []string) { // enough to be split into rows
			for i := range 100 {
				words = append(words, strings.Fields(fmt.Sprintf(format, i))...)
			}
			return words
		}
		for i, write := range [][]string{
			{"HSET", "f", "1", "g", "2"}, {"HINCRBY", "n", "7"}, {"SADD", "a"}, {"RPUSH", "a", "b"}, {"ZADD", "1", "m"}, {"XADD", "1", "f", "v"},
			{"SETBIT", "140000", "1"}, // in pages
			append([]string{"RPUSH"}, large("%030d")...), append([]string{"ZADD"}, large("%d %040[1]d")...),
		} {
			key := fmt.Sprint("{cart}", i)
			r.ask("n1", slices.Insert(write, 1, key)...)
			r.ask("n1", "EXPIRE", key, longExpiry)
			r.keys, r.dumps[key] = append(r.keys, key), r.dump("n1", key)
		}
		r.must(c.AwaitSettled())
		for _, name := range names {
			disk, err := readDisk(c.Node(name).Disk)
			if r.must(err); disk.Cells[r.keys[0]] != nil {
				r.owners = append(r.owners, name)
			} else {
				r.others = append(r.others, name)
			}
		}
		if len(r.owners) != 3 {
			t.Fatalf("the owners are %v", r.owners)
		}
		test(r)
		r.must(c.Repair(), awaitBound(c))
		r.expectWhole("n1")
		for _, key := range r.keys {
			if ttl := r.ask("n1", "TTL", key); ttl != int64(-1) {
				t.Errorf("the TTL of %s is %v", key, ttl)
			}
		}
	})
}

func (r *persistRun) must(errs ...error) {
	r.t.Helper()
	if err := errors.Join(errs...); err != nil {
		r.t.Fatal(err)
	}
}

func (r *persistRun) ask(at string, words ...string) (reply any) {
	r.t.Helper()
	r.must(retryAt(r.c, at, func(client *Client) (err error) {
		reply, err = client.Do(words...)
		return err
	}))
	return reply
}

func (r *persistRun) dump(at, key string) string { return fmt.Sprintf("%s", r.ask(at, "DUMP", key)) }

func (r *persistRun) expectWhole(at string) {
	r.t.Helper()
	for _, key := range r.keys {
		if r.dump(at, key) != r.dumps[key] {
			r.t.Fatalf("%s has lost %s, or a part of it", at, key)
		}
	}
}

// persistApart cuts some nodes off, and has the first of them acknowledge the PERSISTs at a quorum.
func (r *persistRun) persistApart(quorum string, side ...string) {
	r.t.Helper()
	rest := slices.DeleteFunc(slices.Clone(r.c.Names()), func(name string) bool { return slices.Contains(side, name) })
	r.must(r.c.Fault("cut " + strings.Join(side, " ") + "|" + strings.Join(rest, " ")))
	time.Sleep(15 * time.Second)
	r.must(retryAt(r.c, side[0], func(client *Client) error {
		_, err := client.Do("DQUORUM", "R", quorum, "W", quorum)
		for _, key := range r.keys {
			if reply, err := client.Do("PERSIST", key); reply != int64(1) {
				r.t.Fatalf("PERSIST %s: %v, %v", key, reply, err)
			}
		}
		return err
	}))
}

// fill writes n values into the slot of the keys, and returns the first error.
func (r *persistRun) fill(at string, n int, options ...string) (err error) {
	client := NewClient(r.c.Net.Host("filler", "127.0.2.31"), r.c.Node(at).Addr(), cacheTimeout)
	defer client.Close()
	for i := 0; i < n && err == nil; i++ {
		_, err = client.Do(append([]string{"SET", fmt.Sprint("{cart}filler", len(options), i), cacheValue}, options...)...)
	}
	return err
}

// A side that cannot know of a PERSIST evicts strings, and answers OOM when none is left. When it
// reaches the fallback again, it finds the PERSIST in the hint.
func TestPersistInAHintPreventsEviction(t *testing.T) {
	inPersistRun(t, 5, func(r *persistRun) {
		at := r.owners[1]
		r.persistApart("2", r.owners[0], r.others[0])
		r.must(r.c.Stop(r.owners[0]), r.fill(at, 2*cacheKeys, "EX", longExpiry))
		if err := r.fill(at, 2*cacheKeys); !strings.HasPrefix(fmt.Sprint(err), "OOM") {
			t.Errorf("with only collections left to evict: %v", err)
		}
		r.expectWhole(at)
		evicted := func() (sum int) {
			for _, owner := range r.owners[1:] {
				r.must(retryAt(r.c, owner, func(client *Client) error {
					n, err := infoNumber(client, "evicted_keys")
					sum += n
					return err
				}))
			}
			return sum
		}
		before := evicted()
		fallback, err := readDisk(r.c.Node(r.others[0]).Disk)
		r.must(err)
		for _, owner := range r.owners[1:] {
			if len(fallback.Hints[owner]) == 0 { // or hinted handoff would race with the evictor
				r.must(r.c.Fault("heal " + r.others[0] + " " + owner))
			}
		}
		time.Sleep(30 * time.Second)
		r.must(r.c.Fault("heal"))
		time.Sleep(30 * time.Second)
		if n := evicted() - before; n > 0 {
			t.Errorf("%d collections were evicted when the fallback returned", n)
		}
		r.ask(at, "CONFIG", "SET", "max-data", "0")
		for i := range cacheKeys {
			r.ask(at, "DEL", fmt.Sprint("{cart}filler", 0, i))
		}
	})
}

// Nothing tells the other owners of a PERSIST at W = 1 on a node that is down. They evict the
// collections, but keep their elements, which return with the node.
func TestUnknownPersistOutlivesEviction(t *testing.T) {
	inPersistRun(t, 3, func(r *persistRun) {
		r.persistApart("1", "n1")
		r.must(r.c.Stop("n1"), r.fill("n2", 3*cacheKeys, "EX", longExpiry))
		if n := r.ask("n2", append([]string{"EXISTS"}, r.keys...)...); n != int64(0) {
			t.Fatalf("%v collections were not evicted", n)
		}
		r.must(r.fill("n2", cacheKeys/2, "PX", "1")) // which causes a purge
		time.Sleep(time.Minute)
	})
}

// While all members are up, the elements of an evicted collection are deleted within a second.
func TestEvictedCollectionsAreDeleted(t *testing.T) {
	inCluster(t, []string{"n1", "n2", "n3", "n4"}, func(c *Cluster, _ func(string, ...string) (any, error)) {
		h := newCacheHistory("volatile-lru", 0)
		err := h.setBound(c)
		for i := 0; i < 2*cacheKeys && err == nil; i++ {
			err = retryAt(c, "n1", func(client *Client) error { return h.send(client, h.createVolatileHash()) })
		}
		time.Sleep(time.Second)
		disks, failed := c.stopAndRead()
		if err = errors.Join(err, failed); err != nil {
			t.Fatal(err)
		}
		cells, deleted := disks.Merged(), 0
		for _, k := range h.keys {
			switch end := cells[k.cellName()].End(); {
			case end == 0:
				deleted++
			case end <= time.Now().UnixMilli():
				t.Errorf("%s still has its elements", k.cellName())
			}
		}
		if deleted < cacheKeys/2 {
			t.Errorf("only %d keys were evicted", deleted)
		}
	})
}
