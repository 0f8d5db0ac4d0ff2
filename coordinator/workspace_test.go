package coordinator

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/coordinator/txn"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/resp/commands/catalog"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/testenv"
)

// caller is redis.call: it returns a command's reply as text, of an array that of the first element.
type caller func(format string, args ...any) string

// script runs body as resp runs a Lua script: as a transaction with one step for each call. It
// returns how often body has run.
func (r *rig) script(n *node, body func(call caller)) (runs int) {
	r.t.Helper()
	runs, err := r.scriptWith(n, txn.Options{}, func(call caller) error { body(call); return nil })
	if err != nil {
		r.t.Fatal(err)
	}
	return runs
}

func (r *rig) scriptWith(n *node, o txn.Options, body func(call caller) error) (runs int, _ error) {
	r.t.Helper()
	o.Workspace = true
	table, err := catalog.NewTable()
	if err != nil {
		r.t.Fatal(err)
	}
	p := Pipeline{Cluster: n.Coordinator, Env: r.env(n, table), Proto: proto.RESP2}
	err = p.Transact(context.Background(), o, func(*txn.Txn) (failed error) {
		runs++
		err := body(func(format string, args ...any) string {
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
		return cmp.Or(failed, err)
	})
	return runs, err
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

// A script takes a few messages however many calls and slots it has, and runs once whatever their replies are.
func TestScriptSendsNoCalls(t *testing.T) {
	t.Parallel()
	bubble(t, 3, Options{}, func(r *rig) {
		r.transactions()
		const keys = 300
		n := r.follower("sum")
		body := func(call caller) {
			for i := range keys {
				call("SADD set %s", call("INCRBY k%d 2", i))
				call("INCRBY sum %s", call("SPOP set"))
				call("XADD log * f v")
			}
		}
		r.script(n, body) // the leaders acquire their slots
		r.count(peer.KindTxn)
		runs := r.script(n, body)
		if sent := r.count(peer.KindTxn); runs != 1 || sent > 8 {
			t.Errorf("%d runs and %d messages", runs, sent)
		}
		if sum, entries := r.number(n, "sum"), r.ask(n, "XLEN log"); sum != 6*keys || entries != fmt.Sprint(2*keys) {
			t.Errorf("the sum is %d, and the log has %s entries", sum, entries)
		}
		time.Sleep(time.Second)
		r.atRest()
	})
}

// Wherever scripts run, their keys have one writer, as under plain commands: the slot's leader (invariant: steady cost).
func TestScriptWritesAsTheLeader(t *testing.T) {
	t.Parallel()
	bubble(t, 3, Options{}, func(r *rig) {
		r.transactions()
		leader, _, _ := r.ownersOf("{t}")
		for i, name := range slices.Concat(r.names, r.names) {
			var id string
			r.script(r.nodes[name], func(call caller) {
				call("HINCRBY {t}hash n 1")
				call("SET {t}string %d", i)
				id = call("XADD {t}stream %d-* f v", i+1)
			})
			if want := fmt.Sprint(i+1, "-0"); id != want {
				t.Errorf("XADD at %s has answered %s, and at the leader it answers %s", name, id, want)
			}
		}
		for _, name := range []string{"{t}hash", "{t}string", "{t}stream"} {
			cell, _ := leader.replica.Get(key(name))
			if clock := cell.Context().Past; len(clock) != 1 || clock[0].Actor != leader.store.Actor() || len(clock[0].Extra) > 0 {
				t.Errorf("%s has the clock %v", name, clock)
			}
		}
	})
}

// missWrite has a node miss the write that makes a key "1".
func (r *rig) missWrite(n *node, name string) {
	run := r.transactions()
	r.setFate(func(_, to string, kind uint8) fate { return fate{loseRequest: to == n.name && kind == peer.KindApply} })
	run(n, "INCR "+name)
	r.setFate(nil)
}

// A script's outcome follows from the leaders' cells alone, however stale the replica of its node is.
func TestScriptOnAStaleReplica(t *testing.T) {
	t.Parallel()
	for name, last := range map[string]func(call caller) (string, error){ // it answers "1", and makes the key "out" that
		"only the result differs": func(call caller) (string, error) { call("SET out 1"); return call("GET missed"), nil },
		"a write differs":         func(call caller) (string, error) { return call("INCRBY out %s", call("GET missed")), nil },
		"the key is written": func(call caller) (string, error) {
			call("SET out 1")
			return call("INCRBY missed 0"), nil
		},
		"it would fail": func(call caller) (string, error) {
			if call("EXISTS missed") == "0" {
				return "", command.Fault("ERR no such key")
			}
			return call("INCR out"), nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 3, Options{}, func(r *rig) {
				n := r.follower("missed")
				r.missWrite(n, "missed")
				var got string
				runs, err := r.scriptWith(n, txn.Options{}, func(call caller) (err error) {
					call("INCR calls")
					got, err = last(call)
					return err
				})
				if out, calls := r.number(n, "out"), r.number(n, "calls"); err != nil || runs != 2 || got != "1" || out != 1 || calls != 1 {
					t.Errorf("after %d runs it answers %q (%v), out is %d, and %d calls count", runs, got, err, out, calls)
				}
				time.Sleep(time.Second)
				r.atRest()
			})
		})
	}
}

// A key's leader reads it at R before it validates: it may itself have missed what the script's node has missed.
func TestValidationReadsAQuorum(t *testing.T) {
	t.Parallel()
	bubble(t, 3, Options{}, func(r *rig) {
		r.transactions()
		leader, second, _ := r.ownersOf("k")
		r.leaveBehind(second.name, "k", "new", leader.name)
		if got := r.ask(leader, "GET k"); got != "new" {
			t.Errorf("a script at the leader reads %q", got)
		}
	})
}

// A script ends although another owner writes its key all the time: it then uses that key at its leader.
func TestScriptOnAKeyThatKeepsChanging(t *testing.T) {
	t.Parallel()
	bubble(t, 3, Options{}, func(r *rig) {
		do := r.client()
		_, second, third := r.ownersOf("k")
		writes := 0
		runs := r.script(second, func(call caller) {
			call("GET k")
			writes++
			do(third, fmt.Sprint("SET k ", "v", writes))
			time.Sleep(10 * time.Millisecond)
			call("INCR runs")
		})
		if counted := r.number(second, "runs"); runs > 3 || counted != 1 {
			t.Errorf("%d runs, of which %d count", runs, counted)
		}
	})
}

// A call that needs the leader sees what the workspace had written to its key.
func TestCallAtTheLeaderFollowsEarlierCalls(t *testing.T) {
	t.Parallel()
	bubble(t, 3, Options{}, func(r *rig) {
		r.transactions()
		n := r.follower("k")
		var got string
		r.script(n, func(call caller) {
			call("INCR k")
			call("DGET k R 3")
			got = call("INCR k")
		})
		if stored := r.number(n, "k"); got != "2" || stored != 2 {
			t.Errorf("the script has counted to %s, and stored %d", got, stored)
		}
	})
}

// Plain writes wait for a script that has declared their slot, or it could lose against them every time.
func TestScriptKeepsPlainWritesOut(t *testing.T) {
	t.Parallel()
	bubble(t, 3, Options{}, func(r *rig) {
		do := r.client()
		leader, second, _ := r.ownersOf("k")
		var plain sync.WaitGroup
		runs, err := r.scriptWith(second, txn.Options{Slots: []uint16{key("k").Slot}}, func(call caller) error {
			call("INCR k")
			plain.Go(func() { do(leader, "INCR k") })
			time.Sleep(50 * time.Millisecond)
			return nil
		})
		if plain.Wait(); runs != 1 || err != nil || r.number(leader, "k") != 2 {
			t.Errorf("%d runs (%v), and the key is %d", runs, err, r.number(leader, "k"))
		}
	})
}

// Scripts of different slots share commits, and a slot that is locked holds up only its own.
func TestLockedSlotHoldsUpOnlyItsScripts(t *testing.T) {
	t.Parallel()
	bubble(t, 3, Options{}, func(r *rig) {
		r.transactions()
		const held, others, rounds = time.Second, 20, 5
		n := r.nodes["n1"]
		for _, name := range r.names {
			r.setSync(name, time.Millisecond)
		}
		count := func(name string) error {
			_, err := r.scriptWith(n, txn.Options{Slots: []uint16{key(name).Slot}, MergeBytes: 1}, func(call caller) error {
				call("INCR %s", name)
				return nil
			})
			return err
		}
		var clients sync.WaitGroup
		clients.Go(func() { _, _ = r.holdLock(r.nodes["n2"], func(int) { time.Sleep(held) }) })
		time.Sleep(held / 10)
		began := time.Now()
		r.count(peer.KindApply)
		for i := range others {
			name := fmt.Sprint("other", i)
			if i%5 == 1 {
				name = "{t}a"
			}
			clients.Go(func() {
				for range rounds {
					if err := count(name); err != nil || name != "{t}a" && time.Since(began) > held/5 {
						t.Errorf("a script on %s has ended after %v with %v", name, time.Since(began), err)
					}
				}
			})
		}
		clients.Wait()
		if got, sent := r.number(n, "{t}a"), r.count(peer.KindApply); got != 1+rounds*others/5 || sent > others*rounds {
			t.Errorf("the locked key is %d, and %d scripts have sent their writes in %d messages", got, others*rounds, sent)
		}
	})
}

// A node fetches the small cells of other nodes, and uses the large ones at their leaders.
func TestScriptOnFetchedKeys(t *testing.T) {
	t.Parallel()
	bubble(t, 5, Options{}, func(r *rig) {
		do := r.client()
		n, _ := r.outsider("{t}")
		do(n, "SET {t}long "+strings.Repeat("x", 100_000))
		do(n, "SET {t}n 5")
		o := txn.Options{Fetch: []wire.Key{key("{t}n"), key("{t}list"), key("{t}long"), key("{t}n")}}
		r.count(peer.KindTxn)
		_, err := r.scriptWith(n, o, func(call caller) error {
			for range 500 { // so many that the list is split
				call("RPUSH {t}list %s", call("INCR {t}n"))
			}
			call("SET {t}length %s", call("STRLEN {t}long"))
			return nil
		})
		if sent := r.count(peer.KindTxn); err != nil || sent > 10 {
			t.Errorf("%d messages, %v", sent, err)
		}
		for line, want := range map[string]string{"GET {t}n": "$3 505", "LINDEX {t}list 300": "$3 306", "LLEN {t}list": ":500", "GET {t}length": "$6 100000"} {
			if got := do(n, line); got != want {
				t.Errorf("%s: %s", line, got)
			}
		}
	})
}

// A node has no replica for the keys that it does not own, and uses them at their leaders.
func TestScriptOnKeysOfOtherNodes(t *testing.T) {
	t.Parallel()
	bubble(t, 5, Options{}, func(r *rig) {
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
			t.Errorf("%s members are left, and %s were moved", from, to)
		}
	})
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
			synctest.Wait()
			records := 0
			for _, holder := range r.nodes {
				records += holder.replica.CommitRecords().Len()
			}
			if records < 2 {
				t.Errorf("two writes at %s have committed with %d copies of a record", n.name, records)
			}
			time.Sleep(time.Second)
			r.atRest()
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
