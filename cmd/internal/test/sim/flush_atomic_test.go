package sim

import (
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dynaring/dynaring/ring/gossip/memnet"
)

// flushedKeys fill more than one page in each half of a sweep.
const flushedKeys = 1200

// flushRig is a cluster whose database 0 is filled and flushed again and again.
type flushRig struct {
	*Cluster
	t    *testing.T
	host *memnet.Host // of all clients
}

func inFlushRig(t *testing.T, o Options, names []string, test func(r flushRig)) {
	inClusterWith(t, o, names, func(c *Cluster, _ func(string, ...string) (any, error)) {
		test(flushRig{c, t, c.Net.Host("flushers", "127.0.2.31")})
	})
}

func (r flushRig) client(at string) *Client {
	return NewClient(r.host, r.Node(at).Addr(), 30*time.Second)
}

func (r flushRig) do(at string, words ...string) string {
	client := r.client(at)
	defer client.Close()
	return FormatReply(client.Do(words...))
}

// insist repeats a command while the cluster answers with errors.
func (r flushRig) insist(at string, words ...string) string {
	r.t.Helper()
	for began := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		got := r.do(at, words...)
		if !strings.HasPrefix(got, "-") && got != "not sent" {
			return got
		}
		if time.Since(began) > time.Minute {
			r.t.Fatalf("%s at %s: %s", words[0], at, got)
		}
	}
}

func (r flushRig) fault(line string) {
	r.t.Helper()
	if err := r.Fault(line); err != nil {
		r.t.Fatal(err)
	}
}

// eachKey returns a command with every step-th key, each followed by rest.
func eachKey(name string, step int, rest ...string) []string {
	words := []string{name}
	for i := 0; i < flushedKeys; i += step {
		words = append(append(words, fmt.Sprint("key", i)), rest...)
	}
	return words
}

// flushes are the ways to flush. Those in a transaction also write key0 anew, and a key in another database.
var flushes = map[string]func(*Client) error{
	"FLUSHDB": func(c *Client) error {
		_, err := c.Do("FLUSHDB")
		return err
	},
	"MULTI": func(c *Client) error {
		_, err := c.Transaction([]string{"SET", "earlier", "v"}, []string{"FLUSHDB"}, []string{"APPEND", "key0", "new"},
			[]string{"SELECT", "1"}, []string{"INCR", "flushes"}, []string{"SELECT", "0"})
		return err
	},
	"EVAL": func(c *Client) error {
		_, err := c.Do("EVAL", `redis.call('set', 'earlier', 'v') redis.call('flushdb') redis.call('append', 'key0', 'new')
			redis.call('select', 1) return redis.call('incr', 'flushes')`, "0")
		return err
	},
}

// While a flush runs, readers see all old keys or none, workers save no job from it, and other databases are served.
func TestFlushIsIsolated(t *testing.T) {
	names := []string{"n1", "n2", "n3", "n4", "n5"}
	inFlushRig(t, Options{Seed: 1}, names, func(r flushRig) {
		for _, way := range []string{"FLUSHDB", "MULTI", "EVAL"} {
			r.insist("n1", eachKey("MSET", 1, "old")...)
			r.insist("n1", "RPUSH", "stage0", "a", "b", "c", "d")
			var clients sync.WaitGroup
			var over atomic.Bool
			repeat := func(at string, step func(*Client)) {
				clients.Go(func() {
					client := r.client(at)
					defer client.Close()
					for !over.Load() && !t.Failed() {
						step(client)
					}
				})
			}
			repeat("n2", func(c *Client) {
				got := FormatReply(c.Do(eachKey("MGET", 100)...))
				isWhole := strings.Count(got, "old") == flushedKeys/100 || !strings.Contains(got, "old") && strings.Contains(got, "new") == (way != "FLUSHDB")
				if !isWhole {
					t.Errorf("%s: MGET answers %s", way, got)
				}
			})
			repeat("n3", func(c *Client) {
				if n, err := c.Do("DBSIZE"); err != nil || n.(int64) > 1 && n.(int64) < flushedKeys {
					t.Errorf("%s: DBSIZE answers %v, %v", way, n, err)
				}
			})
			repeat("n4", func(c *Client) {
				c.Do("LMOVE", "stage0", "stage1", "LEFT", "RIGHT")
				c.Do("EVAL", "return redis.call('lmove', KEYS[1], KEYS[2], 'left', 'right')", "2", "stage1", "stage0")
			})
			var longest time.Duration
			repeat("n5", func(c *Client) {
				began := time.Now()
				c.Pipeline([]string{"SELECT", "2"}, []string{"INCR", "other"})
				longest = max(longest, time.Since(began))
			})
			time.Sleep(20 * time.Millisecond)
			flusher, began := r.client("n1"), time.Now()
			if err := flushes[way](flusher); err != nil {
				t.Errorf("%s: %v", way, err)
			}
			took := time.Since(began)
			flusher.Close()
			over.Store(true)
			clients.Wait()
			if got := r.do("n5", "KEYS", "*"); strings.Trim(strings.Replace(got, "key0", "", 1), "[]") != "" {
				t.Errorf("%s leaves %.100s", way, got)
			}
			if longest > took/2 {
				t.Errorf("%s takes %v, and a client of another database waits for %v", way, took, longest)
			}
		}
	})
}

// After a flush, a transaction sees only its own later writes, and only those stay.
func TestFlushInMulti(t *testing.T) {
	inFlushRig(t, Options{Seed: 1}, []string{"n1", "n2", "n3"}, func(r flushRig) {
		var commands [][]string
		for line := range strings.SplitSeq("MSET a 1 b 2 c 3;RPUSH l old;COPY a a DB 1;"+
			"MULTI;SET d 4;FLUSHDB;GET a;INCR b;SET e 5;DBSIZE;FLUSHDB;RPUSH l new;KEYS *;EXEC;DBSIZE;LLEN l;SELECT 1;GET a", ";") {
			commands = append(commands, strings.Fields(line))
		}
		client := r.client("n1")
		defer client.Close()
		replies, err := client.Pipeline(commands...)
		if err != nil {
			t.Fatal(err)
		}
		if got, want := fmt.Sprint(replies[len(replies)-5:]), "[[OK OK <nil> 1 OK 2 OK 1 [l]] 1 1 OK 1]"; got != want {
			t.Errorf("%s, not %s", got, want)
		}
	})
}

// Flushes at all nodes at once take turns.
func TestFlushesTakeTurns(t *testing.T) {
	names := []string{"n1", "n2", "n3"}
	inFlushRig(t, Options{Seed: 1}, names, func(r flushRig) {
		var flushers sync.WaitGroup
		for i, at := range names {
			flushers.Go(func() {
				for range 5 {
					if got := r.do(at, "SET", at, "v") + r.do(at, []string{"FLUSHDB", "FLUSHALL"}[i%2]) + r.do(at, "GET", at); got != "OKOK(nil)" {
						t.Errorf("at %s: %s", at, got)
					}
				}
			})
		}
		flushers.Wait()
	})
}

// flushState returns "all" or "nothing", by how much of a flush a node shows. flushed is how many transactions have committed before.
func (r flushRig) flushState(at, way string, flushed int) string {
	const look = `local state = redis.call('dbsize') .. ' ' .. (redis.call('get', 'key0') or 'nil')
		redis.call('select', 1) return state .. ' ' .. (redis.call('get', 'flushes') or 0)`
	switch state := r.insist(at, "EVAL", look, "0"); {
	case state == fmt.Sprintf("%d old %d", flushedKeys, flushed):
		return "nothing"
	case way == "FLUSHDB" && state == "0 nil "+strconv.Itoa(flushed), state == "1 new "+strconv.Itoa(flushed+1):
		return "all"
	default:
		r.t.Fatalf("%s shows a part of the flush: DBSIZE, key0 and the counter are %s", at, state)
		return ""
	}
}

// A fault at any step of a flush at n1 leaves all or nothing, soon. A node that returns neither brings keys back, nor deletes later ones.
func TestFlushIsCutOff(t *testing.T) {
	faults := []struct {
		name, way  string
		begin, end []string
	}{
		{"flusher dies", "MULTI", []string{"crash n1 silent"}, []string{"start n1"}},
		{"flusher freezes", "FLUSHDB", []string{"freeze n1"}, []string{"thaw n1"}},
		{"other node dies", "FLUSHDB", []string{"crash n3"}, []string{"start n3"}},
		{"other node freezes", "MULTI", []string{"freeze n3"}, []string{"thaw n3"}},
		{"all nodes die", "EVAL", []string{"crash n1", "crash n2", "crash n3", "start n3", "start n2"}, []string{"start n1"}},
	}
	for _, f := range faults {
		t.Run(f.name, func(t *testing.T) {
			inFlushRig(t, Options{Seed: 1}, []string{"n1", "n2", "n3"}, func(r flushRig) {
				flushed := 0
				// The steps take a few ms each, and the last round ends before its fault.
				for delay, isCutOff := time.Millisecond, true; isCutOff; delay += time.Millisecond + delay/3 {
					r.insist("n2", eachKey("MSET", 1, "old")...)
					flusher, ended := r.client("n1"), make(chan error, 1)
					go func() { ended <- flushes[f.way](flusher) }()
					time.Sleep(delay)
					isCutOff = len(ended) == 0
					for _, line := range f.begin {
						r.fault(line)
					}
					began := time.Now()
					r.flushState("n2", f.way, flushed)
					if took := time.Since(began); took > 10*time.Second {
						t.Errorf("after %v: the database is locked for %v", delay, took)
					}
					time.Sleep(5 * time.Second) // a flusher that has yet to get its lock would have done so
					state := r.flushState("n2", f.way, flushed)
					if state == "all" {
						r.insist("n2", eachKey("MSET", 2, "later")...)
					}
					for _, line := range f.end {
						r.fault(line)
					}
					err := <-ended
					flusher.Close()
					if settled := r.AwaitSettled(); settled != nil {
						t.Fatal(settled)
					}
					if err != nil && !strings.HasSuffix(f.end[0], "n1") {
						t.Errorf("after %v: the flush fails beside one other node: %v", delay, err)
					}
					if state == "nothing" { // a frozen flusher may still run its command
						state = r.flushState("n1", f.way, flushed)
					} else if got, want := r.insist("n1", "DBSIZE")+r.insist("n3", eachKey("EXISTS", 1)...), strings.Repeat(fmt.Sprint("(integer) ", flushedKeys/2), 2); got != want {
						t.Fatalf("after %v: DBSIZE and EXISTS answer %s, not %s", delay, got, want)
					}
					if state == "all" && f.way != "FLUSHDB" {
						flushed++
					}
					if err == nil && state != "all" {
						t.Errorf("after %v: the flush has answered OK, but has done nothing", delay)
					}
				}
			})
		})
	}
}
