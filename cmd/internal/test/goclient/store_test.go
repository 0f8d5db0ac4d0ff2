package goclient

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/cmd/internal/test/launch"
	"github.com/dynaring/dynaring/siblings"
)

// tally counts how often each change was applied.
type tally map[string]int

func mergeTallies(tallies []tally) tally {
	merged := tally{}
	for _, t := range tallies {
		for name, count := range t {
			merged[name] = max(merged[name], count)
		}
	}
	return merged
}

// count returns a change that is not idempotent.
func count(name string) func(*tally) error {
	return func(t *tally) error {
		if *t == nil {
			*t = tally{}
		}
		(*t)[name]++
		return nil
	}
}

func deleteKey(*tally) error { return siblings.DeleteKey }

type (
	store  = siblings.Store[tally]
	update = func(store, context.Context, string, func(*tally) error) (tally, error)
)

var updates = map[string]update{"Update": store.Update, "UpdateExclusive": store.UpdateExclusive}

func newStore(client siblings.Client) store { return store{Client: client, Resolve: mergeTallies} }

func mustUpdate(t *testing.T, u update, s store, key string, change func(*tally) error) {
	t.Helper()
	_, err := u(s, t.Context(), key, change)
	must(t, err)
}

func wantTally(t *testing.T, s store, key string, want tally) {
	t.Helper()
	if got, err := s.Get(t.Context(), key); err != nil || !maps.Equal(got, want) {
		t.Errorf("%s is %v, %v; want %v", key, got, err, want)
	}
}

// TestThreeNodes shares one cluster among its parts, of which the last kills a node.
func TestThreeNodes(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	proxied, p := c.through()
	for name, client := range proxied.clients(t) {
		eventually(t, name+" connects", func() error { return client.Ping(t.Context()).Err() })
		t.Run(name+"/concurrent writes", func(t *testing.T) { testConcurrentWrites(t, client) })
		t.Run(name+"/expiry", func(t *testing.T) { testExpiry(t, client) })
		t.Run(name+"/strict key", func(t *testing.T) { testStrictKey(t, client) })
		t.Run(name+"/lost reply", func(t *testing.T) { testLostReply(t, client, p) })
		if client, ok := client.(*redis.ClusterClient); ok {
			t.Run(name+"/redirects", func(t *testing.T) { testRedirects(t, c, client, p) })
		}
	}
	for _, language := range languages {
		t.Run("cart in "+language, func(t *testing.T) { testCart(t, newCart(t, c, language), language) })
	}
	t.Run("kill", func(t *testing.T) { testKill(t, c) })
}

// testConcurrentWrites has a second write come between the read and the write of each method.
func testConcurrentWrites(t *testing.T, client redis.UniversalClient) {
	s, key := newStore(client), t.Name()
	interrupted := func(by string, change func(*tally) error) func(*tally) error {
		interrupt := sync.OnceFunc(func() { mustUpdate(t, store.Update, s, key, count(by)) })
		return func(value *tally) error { interrupt(); return change(value) }
	}
	wantSiblings := func(want int) {
		t.Helper()
		if reply, err := client.Do(t.Context(), "DGET", key).Slice(); err != nil || len(reply[1].([]any)) != want {
			t.Errorf("DGET answers %v, %v; want %d siblings", reply, err, want)
		}
	}
	wantTally(t, s, key, nil)
	mustUpdate(t, store.Update, s, key, interrupted("a", count("b")))
	wantSiblings(2)
	mustUpdate(t, store.UpdateExclusive, s, key, interrupted("a", count("a")))
	wantSiblings(1)
	wantTally(t, s, key, tally{"a": 3, "b": 1})

	mustUpdate(t, store.Update, s, key, interrupted("b", deleteKey))
	wantTally(t, s, key, tally{"a": 3, "b": 2})
	mustUpdate(t, store.UpdateExclusive, s, key, interrupted("b", deleteKey))
	wantSiblings(0)
	mustUpdate(t, store.UpdateExclusive, s, key, interrupted("c", count("c")))
	wantTally(t, s, key, tally{"c": 2})
	must(t, s.Delete(t.Context(), key))
	wantSiblings(0)
}

func testExpiry(t *testing.T, client redis.UniversalClient) {
	s, key := newStore(client), t.Name()
	for _, u := range updates {
		for _, s.TTL = range []time.Duration{time.Hour, redis.KeepTTL, 0} {
			mustUpdate(t, u, s, key, count("a"))
			if left, err := client.TTL(t.Context(), key).Result(); err != nil || (left > 30*time.Minute) != (s.TTL != 0) {
				t.Errorf("after a write with the TTL %v, the key has %v, %v", s.TTL, left, err)
			}
		}
	}
}

func testStrictKey(t *testing.T, client redis.UniversalClient) {
	s, key := newStore(client), "stock:"+t.Name()
	mustUpdate(t, store.UpdateExclusive, s, key, count("a"))
	_, err := s.Update(t.Context(), key, count("b"))
	for _, err := range []error{err, s.Delete(t.Context(), key)} {
		if !errors.Is(err, siblings.ErrStrictKey) || errors.Is(err, siblings.ErrUncertain) {
			t.Errorf("got %v, want ErrStrictKey", err)
		}
	}
	wantTally(t, s, key, tally{"a": 1})
	mustUpdate(t, store.UpdateExclusive, s, key, deleteKey)
	wantTally(t, s, key, nil)
}

func testLostReply(t *testing.T, client redis.UniversalClient, p *proxy) {
	s, key := newStore(client), t.Name()
	for _, loss := range []error{io.EOF, &net.OpError{Op: "read", Err: os.ErrDeadlineExceeded}} {
		p.expect(disturbance{lose: loss})
		if err := client.Do(t.Context(), "dput", key+"/control", "v").Err(); err != nil || len(p.writes()) != 2 {
			t.Fatalf("after %v, go-redis should repeat an ordinary command: %v, sent to %v", loss, err, p.writes())
		}
		for name, u := range updates {
			loseReply := func(change func(*tally) error) {
				p.expect(disturbance{lose: loss})
				if _, err := u(s, t.Context(), key, change); !errors.Is(err, siblings.ErrUncertain) || len(p.writes()) != 1 {
					t.Errorf("after %v, %s returns %v, and has written to %v", loss, name, err, p.writes())
				}
			}
			loseReply(count("a"))
			wantTally(t, s, key, tally{"a": 1})
			loseReply(deleteKey)
			wantTally(t, s, key, nil)
		}
	}
}

func testRedirects(t *testing.T, c cluster, client *redis.ClusterClient, p *proxy) {
	s := newStore(client)
	for i := range 20 {
		key := fmt.Sprint(t.Name(), i)
		eventually(t, "a write goes straight to its key's master", func() error { // the table of slots may change meanwhile
			master, err := client.MasterForKey(t.Context(), key)
			must(t, err)
			p.expect(disturbance{})
			if mustUpdate(t, store.Update, s, key, count("a")); !slices.Equal(p.writes(), []string{master.Options().Addr}) {
				t.Logf("%s was written to %v, and its master is %v", key, p.writes(), master)
				return errors.New("it has gone elsewhere")
			}
			return nil
		})
	}
	// A replica port answers each write with MOVED.
	replica := c.nodes[0].addr(launch.ClusterReplicaOffset)
	for _, redirect := range []string{"MOVED", "ASK"} {
		key := t.Name() + redirect
		p.expect(disturbance{answer: fmt.Sprintf("-%s 1 %s\r\n", redirect, replica)})
		mustUpdate(t, store.UpdateExclusive, s, key, count("a"))
		if writes := p.writes(); len(writes) < 3 || writes[1] != replica {
			t.Errorf("after %s, the write has gone to %v", redirect, writes)
		}
		wantTally(t, s, key, tally{"a": 1})
	}
}

// testKill kills the master of the Sentinel clients while all kinds of client write the same keys.
func testKill(t *testing.T, c cluster) {
	sentinel := redis.NewSentinelClient(&redis.Options{Addr: c.nodes[0].addr(launch.SentinelOffset)})
	defer sentinel.Close()
	master, err := sentinel.GetMasterAddrByName(t.Context(), "mymaster").Result()
	must(t, err)
	at := slices.Index(c.addrs(0), net.JoinHostPort(master[0], master[1]))
	victim := c.nodes[at]
	c.nodes = slices.Concat(c.nodes[at+1:], c.nodes[:at+1]) // the plain clients use the first

	var writers []*writer
	var running sync.WaitGroup
	ctx, stop := context.WithCancel(t.Context())
	defer func() { stop(); running.Wait() }()
	for name, client := range c.clients(t) {
		for method, u := range updates {
			w := &writer{name: name + "/" + method, store: newStore(client), update: u}
			writers = append(writers, w)
			running.Go(func() { w.run(ctx) })
		}
	}
	awaitWrites(t, writers)
	victim.process.Kill()
	awaitWrites(t, writers)
	stop()
	running.Wait()

	applied := tally{}
	for i := range sharedKeys {
		eventually(t, "a key can be read", func() error {
			value, err := writers[0].store.Get(t.Context(), sharedKey(i))
			maps.Copy(applied, value)
			return err
		})
	}
	for _, w := range writers {
		for i, err := range w.outcomes {
			times := applied[w.change(i)]
			if times > 1 || !errors.Is(err, siblings.ErrUncertain) && (times == 1) != (err == nil) {
				t.Errorf("%s has returned %v, and was applied %d times", w.change(i), err, times)
			}
		}
	}
}

const sharedKeys = 16

func sharedKey(i int) string { return fmt.Sprint("shared:", i%sharedKeys) }

// writer makes changes, each with a name of its own.
type writer struct {
	name      string
	store     store
	update    update
	outcomes  []error
	succeeded atomic.Int64
}

func (w *writer) change(i int) string { return fmt.Sprint(w.name, "/", i) }

func (w *writer) run(ctx context.Context) {
	for ctx.Err() == nil {
		_ = poll.Until(ctx, func() error { // pauses after errors
			i := len(w.outcomes)
			_, err := w.update(w.store, ctx, sharedKey(i), count(w.change(i)))
			if w.outcomes = append(w.outcomes, err); err == nil {
				w.succeeded.Add(1)
			}
			return err
		})
	}
}

// awaitWrites waits until each writer has had as many further successes as there are keys.
func awaitWrites(t *testing.T, writers []*writer) {
	t.Helper()
	goals := map[*writer]int64{}
	for _, w := range writers {
		goals[w] = w.succeeded.Load() + sharedKeys
	}
	for w, goal := range goals {
		eventually(t, w.name+" makes progress", func() error {
			if left := goal - w.succeeded.Load(); left > 0 {
				return fmt.Errorf("%d writes are left", left)
			}
			return nil
		})
	}
}
