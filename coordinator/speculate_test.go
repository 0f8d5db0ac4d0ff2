package coordinator

import (
	"context"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/catalog"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/coordinator/txn"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/testenv"
)

// caller is redis.call: it returns a command's reply as text, of an array that of the first element.
type caller func(format string, args ...any) string

// exactCalls is how many calls of a script the engine never predicts.
const exactCalls = 64

// script runs body as resp runs a Lua script: as a transaction with one step for each call. It
// returns how often body has run.
func (r *rig) script(n *node, body func(call caller)) (runs int) {
	r.t.Helper()
	return r.scriptWith(n, txn.Options{}, body)
}

func (r *rig) scriptWith(n *node, o txn.Options, body func(call caller)) (runs int) {
	r.t.Helper()
	table, err := catalog.NewTable()
	if err != nil {
		r.t.Fatal(err)
	}
	p := Pipeline{Cluster: n.Coordinator, Env: r.env(n, table), Proto: proto.RESP2}
	err = p.Transact(context.Background(), o, func(*txn.Txn) (failed error) {
		runs++
		body(func(format string, args ...any) string {
			if failed != nil {
				return ""
			}
			var words command.Request
			for w := range strings.FieldsSeq(strings.ToLower(fmt.Sprintf(format, args...))) {
				words.Args = append(words.Args, []byte(w))
			}
			replies, err := p.Ask(context.Background(), words)
			if failed = err; err != nil {
				return ""
			}
			reply := replies[0]
			if len(reply.List()) > 0 {
				reply = reply.List()[0]
			}
			if reply.Bytes() == nil {
				return fmt.Sprint(reply.Int())
			}
			return string(reply.Bytes())
		})
		return failed
	})
	if err != nil {
		r.t.Fatal(err)
	}
	return runs
}

// ask returns the reply to one command, as a caller does.
func (r *rig) ask(n *node, format string, args ...any) (reply string) {
	r.script(n, func(call caller) { reply = call(format, args...) })
	return reply
}

// follower returns an owner of a key that does not lead it.
func (r *rig) follower(name string) *node {
	return r.nodes[r.nodes["n1"].View().Ring.Lookup(key(name).Slot).Owners[1]]
}

// A long script needs few round trips, whichever nodes lead its keys, and runs once if its
// replies are predictable.
func TestLongScriptIsBatched(t *testing.T) {
	t.Parallel()
	bubble(t, 3, Options{}, func(r *rig) {
		r.transactions()
		const calls = 1000
		n := r.follower("sum")
		runs := r.script(n, func(call caller) {
			for i := range calls / 2 {
				call("INCRBY sum %s", call("INCRBY k%d 2", i))
			}
		})
		if sent := r.count(peer.KindTxn) + r.count(peer.KindRead); runs != 1 || sent > calls/3 {
			t.Errorf("%d calls took %d runs and %d messages", calls, runs, sent)
		}
		if sum := r.number(n, "sum"); sum != calls {
			t.Errorf("the sum is %d", sum)
		}
		time.Sleep(time.Second)
		r.atRest()
	})
}

// Merged scripts that run one after the other do not pay a round trip for each of their first calls.
func TestMergedScriptsAreBatchedEarly(t *testing.T) {
	t.Parallel()
	bubble(t, 3, Options{}, func(r *rig) {
		r.transactions()
		n := r.follower("sum")
		r.scriptWith(n, txn.Options{Merged: 7}, func(call caller) {
			for range exactCalls {
				call("INCR sum")
			}
		})
		if sent, sum := r.count(peer.KindTxn), r.number(n, "sum"); sent > exactCalls/3 || sum != exactCalls {
			t.Errorf("%d calls took %d messages, and add up to %d", exactCalls, sent, sum)
		}
	})
}

// A prediction is validated wherever its call stands, also if it is sent to its leader by itself. The
// script's node predicts another ID than the leader gives.
func TestEveryPredictionIsValidated(t *testing.T) {
	t.Parallel()
	bubble(t, 3, Options{}, func(r *rig) {
		r.transactions()
		n := r.follower("s")
		for before := exactCalls - 1; before < exactCalls+8; before++ {
			var id string
			r.script(n, func(call caller) {
				for range before {
					call("EXISTS {s}other")
				}
				id = call("XADD s %d-* f v", before)
			})
			if want := fmt.Sprint(before, "-0"); id != want {
				t.Errorf("after %d calls XADD has answered %s, but stored %s", before, id, want)
			}
		}
	})
}

// A script's outcome follows from the leaders' replies alone, however wrong the predictions of
// its node are.
func TestWrongPredictions(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name string
		last func(call caller) string // after many calls, with a key that is "1" everywhere but at the script's node
		want string                   // of what it returns, and of the key "out"
	}{
		{"only the result differs", func(call caller) string { call("SET out 1"); return call("GET missed") }, "1"},
		{"a write differs", func(call caller) string { return call("INCRBY out %s", call("GET missed")) }, "1"},
		{"the replay ends early", func(call caller) string {
			if call("INCR out"); call("EXISTS missed") == "0" {
				return call("INCR out")
			}
			return "1"
		}, "1"},
		{"the replay goes on", func(call caller) string {
			if call("EXISTS missed") == "0" {
				return ""
			}
			return call("INCR out")
		}, "1"},
	} {
		t.Run(test.name, func(t *testing.T) {
			bubble(t, 3, Options{}, func(r *rig) {
				run, n := r.transactions(), r.follower("missed")
				r.setFate(func(_, to string, kind uint8) fate { return fate{loseRequest: to == n.name && kind == peer.KindApply} })
				run(n, "INCR missed")
				r.setFate(nil)
				var got string
				runs := r.script(n, func(call caller) {
					for range exactCalls + 1 {
						call("INCR calls")
					}
					got = test.last(call)
				})
				if out, calls := r.number(n, "out"), r.number(n, "calls"); runs < 2 || got != test.want || out != 1 || calls != exactCalls+1 {
					t.Errorf("after %d runs it answers %q, out is %d, and %d calls count", runs, got, out, calls)
				}
				time.Sleep(time.Second)
				r.atRest()
			})
		})
	}
}

// Random replies cannot be predicted, and a node cannot predict keys that it does not own.
func TestUnpredictableScript(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{3, 5} {
		bubble(t, nodes, Options{}, func(r *rig) {
			r.transactions()
			const members = 150
			n := r.follower("from")
			r.script(n, func(call caller) {
				for i := range members {
					call("SADD from %d", i)
					call("SET k%d %d", i, i)
				}
			})
			r.script(n, func(call caller) {
				for range members {
					call("SADD to %s", call("GET k%s", call("SPOP from")))
				}
			})
			if from, to := r.ask(n, "SCARD from"), r.ask(n, "SCARD to"); from != "0" || to != strconv.Itoa(members) {
				t.Errorf("%d nodes: %s members are left, and %s were moved", nodes, from, to)
			}
		})
	}
}

// work is what a cluster has done so far.
type work struct{ allocated, rows uint64 }

func (r *rig) work() (w work) {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	for _, n := range r.nodes {
		w.rows += n.store.Metrics().RowsRead
	}
	w.allocated = m.TotalAlloc
	return w
}

// Four times the calls in a script, or the commands in a MULTI, cost about four times as much,
// not sixteen. It counts the allocations of the whole process, so it is not parallel.
func TestTransactionsAreLinear(t *testing.T) {
	testenv.Medium(t)
	for name, loop := range map[string][2]string{ // what fills the key, and the calls
		"hash":           {"", "HSET k # #; HGET k #"},
		"small hash":     {"", "HINCRBY k a 1; HSET k b #"},
		"set":            {"SADD k #", "SISMEMBER k #; SREM k #"},
		"first member":   {"ZADD k # #", "ZRANGE k 0 0; ZREM k #"},
		"last member":    {"ZADD k # #", "ZPOPMAX k"},
		"ranks":          {"", "ZADD k # #; ZRANK k #; ZCOUNT k 7 #"},
		"queue":          {"RPUSH k #", "LPOP k; RPUSH k #; LINDEX k 20"},
		"indexes":        {"RPUSH k # #", "LSET k # #; LINDEX k -#"},
		"stream":         {"", "XADD k #-1 f v; XRANGE k #-0 + COUNT 1"},
		"counter":        {"", "INCR k"},
		"keys of a slot": {"", "SET {k}# #; GET {k}#"},
		"many slots":     {"", "INCR k#"},
	} {
		for _, multi := range []bool{false, true} {
			small, large := costOfLoop(t, loop, 300, multi), costOfLoop(t, loop, 1200, multi)
			if large.allocated > 7*small.allocated || large.rows > 7*small.rows+10*1200 {
				t.Errorf("%s (MULTI: %v): %+v, and for four times the calls %+v", name, multi, small, large)
			}
		}
	}
}

func costOfLoop(t *testing.T, loop [2]string, n int, multi bool) (cost work) {
	expand := func(commands string) (all []string) {
		for i := 1; i <= n && commands != ""; i++ {
			all = append(all, strings.Split(strings.ReplaceAll(commands, "#", strconv.Itoa(i)), "; ")...)
		}
		return all
	}
	bubble(t, 1, Options{}, func(r *rig) {
		run, at, commands := r.transactions(), r.nodes["n1"], expand(loop[1])
		run(at, expand(loop[0])...)
		before := r.work()
		if multi {
			if err := run(at, commands...)[0].Failed(); err != nil {
				t.Fatal(err)
			}
		} else {
			r.script(at, func(call caller) {
				for _, c := range commands {
					call("%s", c)
				}
			})
		}
		after := r.work()
		cost = work{after.allocated - before.allocated, after.rows - before.rows}
	})
	return cost
}

// Only a commit record keeps the writes of a two-phase commit together if a disk is lost, in one slot too.
func TestScriptInOneSlotHasACommitRecord(t *testing.T) {
	bubble(t, 3, Options{}, func(r *rig) {
		r.transactions() // so that the nodes run forwarded commands
		for _, n := range r.nodes {
			r.script(n, func(call caller) {
				call("HSET {s}job at %s", n.name)
				call("LPUSH {s}queue job")
			})
			time.Sleep(time.Second)
			if r.count(peer.KindCommitRecord) == 0 {
				t.Errorf("two writes at %s have committed without a record", n.name)
			}
		}
	})
}

// Calls by index find their elements in a long list, whatever the script has done to it before.
func TestIndexesInAScript(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	bubble(t, 1, Options{}, func(r *rig) {
		r.transactions()
		n := r.nodes["n1"]
		var stored []string
		for i := range 3000 {
			stored = append(stored, fmt.Sprint("e", i))
		}
		r.ask(n, "RPUSH k %s", strings.Join(stored, " "))
		r.script(n, func(call caller) {
			list, random := slices.Clone(stored), rand.New(rand.NewPCG(1, 2))
			for i := range 1500 {
				at, value := random.IntN(len(list)), fmt.Sprint("v", i)
				switch random.IntN(100) {
				case 0: // the length stays
					call("LPUSH k %s", value)
					call("RPOP k")
					list = slices.Insert(list[:len(list)-1], 0, value)
				case 1:
					call("LREM k 1 %s", list[at])
					list = slices.Delete(list, at, at+1)
				case 2:
					call("LINSERT k BEFORE %s %s", list[at], value)
					list = slices.Insert(list, at, value)
				default:
					if got := call("LINDEX k %d", at); got != list[at] {
						t.Fatalf("step %d: element %d is %s, not %s", i, at, got, list[at])
					}
					at = random.IntN(len(list))
					call("LSET k %d %s", at, value)
					list[at] = value
				}
			}
		})
	})
}
