package coordinator

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/txn"
)

// This file tests by which time commands go that wait, or that share a transaction.

// longWait is longer than the TTL of one second that the waiting commands give.
const longWait = 1300 * time.Millisecond

// behindLock runs f while a transaction holds the slot of a key for longWait.
func (r *rig) behindLock(name string, f func()) {
	leader, _, _ := r.ownersOf(name)
	w := r.watcher(leader)
	var holder sync.WaitGroup
	holder.Go(func() {
		if err := w.Transact(context.Background(), txn.Options{}, func(*txn.Txn) error {
			w.ask("exists", name)
			time.Sleep(longWait)
			return nil
		}); err != nil {
			r.t.Error(err)
		}
	})
	time.Sleep(10 * time.Millisecond)
	f()
	holder.Wait()
}

// lastNumber returns the reply to the last call: a number, or a list of one.
func lastNumber(t *testing.T, calls []command.Call) int64 {
	t.Helper()
	lastValues(t, calls, len(calls)) // none has failed
	reply, _ := calls[len(calls)-1].Reply.Decoded()
	if list := reply.List(); len(list) == 1 {
		reply = list[0]
	}
	return reply.Int()
}

func wantWholeTTL(t *testing.T, what string, left int64) {
	t.Helper()
	if left < 950 || left > 1000 {
		t.Errorf("%s: %d ms are left of a second", what, left)
	}
}

func TestWriteThatWaitsKeepsItsTTL(t *testing.T) {
	ordered(t, func(r *rig, _ func(*node, string) string, leader, second, _ *node) {
		plain, multi := r.pipelines(false), r.transactions()
		for _, c := range []struct{ before, writes, ttl string }{
			{"DEL k", "SET k 0 NX EX 1, INCR k", "PTTL k"},
			{"DEL k", "SETEX k 1 v", "PTTL k"},
			{"SET k v", "PEXPIRE k 1000", "PTTL k"},
			{"SET k v", "GETEX k EX 1", "PTTL k"},
			{"DEL k", "HSET k a 1, EXPIRE k 1, HSET k b 1", "PTTL k"},
			{"DEL k", "HSETEX k EX 1 FIELDS 1 a 1", "HPTTL k FIELDS 1 a"},
		} {
			writes := strings.Split(c.writes, ", ")
			paths := map[string]func(n *node){
				"a pipeline": func(n *node) { plain(n, writes...) },
				"one phase":  func(n *node) { multi(n, writes...) },
				"two phases": func(n *node) { multi(n, append(writes, "INCR "+r.keyLedBy(second))...) },
				"a script": func(n *node) {
					r.script(n, func(call caller) {
						for _, line := range writes {
							call("%s", line)
						}
					})
				},
			}
			for path, run := range paths {
				for _, n := range []*node{leader, second} {
					plain(n, c.before)
					r.behindLock("k", func() { run(n) })
					wantWholeTTL(t, fmt.Sprint(c.writes, " in ", path, " at ", n.name), lastNumber(t, plain(n, c.ttl)))
				}
			}
		}
	})
}

// A transaction has one time at all of its leaders, whichever of them it has to wait for.
func TestWaitForOneLeaderCostsNoTTLAtAnother(t *testing.T) {
	ordered(t, func(r *rig, _ func(*node, string) string, leader, second, _ *node) {
		plain, multi := r.pipelines(false), r.transactions()
		keys := []string{r.keyLedBy(leader), r.keyLedBy(second)}
		for _, locked := range slices.Concat(keys, keys) {
			r.behindLock(locked, func() { multi(leader, "SET "+keys[0]+" v EX 1", "SET "+keys[1]+" v EX 1") })
			for _, name := range keys {
				wantWholeTTL(t, name+" behind "+locked, lastNumber(t, plain(leader, "PTTL "+name)))
			}
		}
	})
}

func TestStreamIDIsOfTheTimeAfterTheWait(t *testing.T) {
	ordered(t, func(r *rig, _ func(*node, string) string, leader, _, _ *node) {
		plain, began := r.pipelines(false), time.Now()
		r.behindLock("k", func() {
			id := lastValues(t, plain(leader, "XADD {k}log * f v"), 1)[0]
			if id < fmt.Sprint(began.Add(longWait).UnixMilli()) {
				t.Errorf("the entry is %s, but has waited from %d on", id, began.UnixMilli())
			}
		})
	})
}

// No key expires during a transaction, not even one that it uses late. Time passes only between the commands that share it.
func TestTransactionHasOneTime(t *testing.T) {
	ordered(t, func(r *rig, do func(*node, string) string, leader, second, _ *node) {
		for _, inWorkspace := range []bool{false, true} {
			for _, n := range []*node{leader, second} {
				do(n, "SET {k}late v PX 200")
				w := r.watcher(n)
				var seen []string
				err := w.Transact(context.Background(), txn.Options{Workspace: inWorkspace}, func(*txn.Txn) error {
					seen = nil
					ask := func(args ...string) {
						if replies, err := w.Ask(context.Background(), requestOf(args...)); err == nil {
							seen = append(seen, string(replies[0].Bytes()))
						}
					}
					ask("get", "k")
					time.Sleep(300 * time.Millisecond)
					ask("get", "{k}late")
					return nil
				})
				if want := []string{"0", "v"}; err != nil || !slices.Equal(seen, want) {
					t.Errorf("at %s, with a workspace %v: %q, %v, want %q", n.name, inWorkspace, seen, err, want)
				}
			}
		}
	})
}

func TestKeyExpiresBetweenJoinedCommands(t *testing.T) {
	ordered(t, func(r *rig, _ func(*node, string) string, leader, second, _ *node) {
		for _, inWorkspace := range []bool{false, true} {
			for _, n := range []*node{leader, second} {
				w := r.watcher(n)
				var replies []command.Reply
				err := w.Transact(context.Background(), txn.Options{Workspace: inWorkspace}, func(tx *txn.Txn) error {
					if _, err := w.Ask(context.Background(), requestOf("set", "k", "v", "px", "100")); err != nil {
						return err
					}
					time.Sleep(300 * time.Millisecond)
					tx.Thaw()
					var err error
					replies, err = w.Ask(context.Background(), requestOf("get", "k"))
					return err
				})
				if err != nil || !replies[0].IsNull() {
					t.Errorf("at %s, with a workspace %v, the key has not expired: %v", n.name, inWorkspace, err)
				}
			}
		}
	})
}

// A slot that a transaction locks late has its own time: a client may have found its key expired meanwhile.
func TestKeyInLateSlotDoesNotReturn(t *testing.T) {
	ordered(t, func(r *rig, do func(*node, string) string, leader, second, _ *node) {
		other := r.keyLedBy(leader)
		for _, inWorkspace := range []bool{false, true} {
			do(leader, "SET "+other+" v PX 100")
			w := r.watcher(second)
			err := w.Transact(context.Background(), txn.Options{Workspace: inWorkspace}, func(*txn.Txn) error {
				if _, err := w.Ask(context.Background(), requestOf("get", "k")); err != nil {
					return err
				}
				time.Sleep(300 * time.Millisecond)
				_, err := w.Ask(context.Background(), requestOf("persist", other))
				return err
			})
			if got := do(leader, "GET "+other); err != nil || got != "" {
				t.Errorf("with a workspace %v, the key is back as %q: %v", inWorkspace, got, err)
			}
		}
	})
}
