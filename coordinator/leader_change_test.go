package coordinator

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/coordinator/txn"
	"github.com/dynaring/dynaring/resp/commands/catalog"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/peer"
)

// disconnect keeps one node from calling another, for the reason that why gives.
func (r *rig) disconnect(from, to string, why peer.Presence) {
	r.cut(from, to, true)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.presence == nil {
		r.presence = map[[2]string]peer.Presence{}
	}
	r.presence[[2]string{from, to}] = why
}

// crash makes it look to the other nodes as if a node's process had ended, until restart is called.
func (r *rig) crash(n *node) (restart func()) {
	for _, other := range r.names {
		r.disconnect(other, n.name, peer.Gone)
	}
	r.setDown(n.name, true)
	return func() {
		r.setDown(n.name, false)
		for _, other := range r.names {
			r.cut(other, n.name, false)
			r.nodes[other].Leadership.PeerConnected(n.name)
		}
		n.Recover()
	}
}

// ownersOf returns the three owners of a key, the slot leader first.
func (r *rig) ownersOf(name string) (leader, second, third *node) {
	o := r.list(name).Owners
	return r.nodes[o[0]], r.nodes[o[1]], r.nodes[o[2]]
}

// fateOf gives one node's messages of some kinds a fate.
func (r *rig) fateOf(n *node, f fate, kinds ...uint8) {
	r.setFate(func(from, _ string, kind uint8) fate {
		if from == n.name && slices.Contains(kinds, kind) {
			return f
		}
		return fate{}
	})
}

// watcher is a client that uses WATCH.
type watcher struct {
	Pipeline
	r       *rig
	table   *command.Table
	watched []txn.Watched
	values  map[string]int
}

func (r *rig) watcher(n *node) *watcher {
	table, err := catalog.NewTable()
	if err != nil {
		r.t.Fatal(err)
	}
	return &watcher{r: r, table: table, values: map[string]int{}, Pipeline: Pipeline{Cluster: n.Coordinator, Env: r.env(n, table), Proto: proto.RESP2}}
}

func requestOf(args ...string) (req command.Request) {
	for _, a := range args {
		req.Args = append(req.Args, []byte(a))
	}
	return req
}

func (w *watcher) ask(args ...string) []byte {
	replies, err := w.Ask(context.Background(), requestOf(args...))
	if err != nil {
		w.r.t.Fatal(args, err)
	}
	return slices.Clone(replies[0].Bytes())
}

// read watches keys, and then reads their numbers.
func (w *watcher) read(keys ...string) *watcher {
	for _, k := range keys {
		w.watched = append(w.watched, txn.Watched{Key: []byte(k), State: w.ask(command.Watch, k)})
		w.values[k], _ = strconv.Atoi(string(w.ask("get", k)))
	}
	return w
}

// transfer runs MULTI and EXEC, to set two keys that were read to their old values -1 and +1.
func (w *watcher) transfer(from, to string) error {
	return w.exec(fmt.Sprint("set ", from, " ", w.values[from]-1), fmt.Sprint("set ", to, " ", w.values[to]+1))
}

// exec runs commands between MULTI and EXEC.
func (w *watcher) exec(commands ...string) error {
	for _, line := range commands {
		req := command.Request{Args: argsOf(line)}
		if _, err := w.Add(w.Env.Commands.Find(req.Args), req); err != nil {
			w.r.t.Fatal(err)
		}
	}
	return w.Transact(context.Background(), txn.Options{Watch: w.watched}, func(t *txn.Txn) error { return t.Finish(w.Calls) })
}

// checkSum checks that some accounts add up to 0.
func (r *rig) checkSum(n *node, accounts ...string) {
	r.t.Helper()
	sum, all := 0, []int{}
	for _, a := range accounts {
		all = append(all, r.number(n, a))
		sum += all[len(all)-1]
	}
	if sum != 0 {
		r.t.Errorf("the accounts have %v", all)
	}
}

// popAtAll fills a list through n1, calls diverge, and pops the list through all of poppers at once.
// Each element has to be popped exactly once.
func (r *rig) popAtAll(diverge func(), poppers ...*node) {
	r.t.Helper()
	const elements = 60
	do := r.client()
	for i := range elements {
		do(r.nodes["n1"], fmt.Sprint("RPUSH l e", i))
	}
	time.Sleep(time.Second)
	diverge()
	var mu sync.Mutex
	var got []string
	var clients sync.WaitGroup
	for _, n := range poppers {
		clients.Go(func() {
			for popped := do(n, "LPOP l"); strings.HasPrefix(popped, "$") && popped != "$-1"; popped = do(n, "LPOP l") {
				mu.Lock()
				got = append(got, popped)
				mu.Unlock()
				time.Sleep(time.Millisecond)
			}
		})
	}
	clients.Wait()
	slices.Sort(got)
	if pops, distinct := len(got), len(slices.Compact(got)); pops != elements || distinct != elements {
		r.t.Errorf("%d pops have returned %d of %d elements", pops, distinct, elements)
	}
}

// connectLater keeps one node from calling another one that is running, for a moment.
func (r *rig) connectLater(from, to *node) {
	r.disconnect(from.name, to.name, peer.Running)
	time.AfterFunc(500*time.Millisecond, func() { r.cut(from.name, to.name, false) })
}

// After a restart, the leader's connections come up one by one. A node that cannot call the leader
// yet does not lead in its place.
func TestLeaderThatIsNotConnectedYet(t *testing.T) {
	bubble(t, 3, Options{}, func(r *rig) {
		leader, second, _ := r.ownersOf("l")
		do := r.client()
		do(leader, "RPUSH l a b")
		r.connectLater(second, leader)
		r.fateOf(leader, fate{delay: 50 * time.Millisecond}, peer.KindApply)
		first := make(chan string)
		go func() { first <- do(leader, "LPOP l") }()
		time.Sleep(10 * time.Millisecond)
		if got := do(second, "LPOP l"); got == <-first {
			t.Errorf("both nodes have popped %q", got)
		}
	})
}

// In a new cluster, a node that has just joined cannot call the founder yet. It has received the
// list all the same, and does not pop from it as a fallback coordinator.
func TestFallbackCoordinatorThatIsNotConnectedYet(t *testing.T) {
	bubble(t, 2, Options{}, func(r *rig) {
		joining := replay(t, append(settledEvents(t, 3, "n1"), ring.Event{Kind: ring.Join, Name: "n2", Actor: 101, Weight: 1}))
		founder, joiner := r.nodes["n1"], r.nodes["n2"]
		founder.setView(route.View{Ring: joining})
		joiner.setView(route.View{Ring: joining})
		r.popAtAll(func() { r.connectLater(joiner, founder) }, founder, joiner)
	})
}

// In a new cluster, two nodes have become owners. Neither has heard of the other, nor the founder of
// either. Each of the three takes itself for the leader.
func TestContendersWithDifferentRings(t *testing.T) {
	for _, pair := range [][2]string{{"n1", "n2"}, {"n2", "n3"}} {
		bubble(t, 3, Options{}, func(r *rig) {
			r.nodes["n1"].setView(route.View{Ring: settledRing(t, 3, "n1")})
			r.popAtAll(func() {
				for name, n := range r.nodes {
					n.setView(route.View{Ring: settledRing(t, 3, slices.Compact([]string{"n1", name})...), Alive: map[string]bool{name: true}})
				}
			}, r.nodes[pair[0]], r.nodes[pair[1]])
		})
	}
}

// The leader crashes while another node commits under its locks. The next leader waits for that commit.
func TestFailoverWaitsForCommits(t *testing.T) {
	bubble(t, 3, Options{}, func(r *rig) {
		r.transactions()
		leader, second, third := r.ownersOf("{t}")
		first, next := r.watcher(third).read("{t}a", "{t}b"), r.watcher(second).read("{t}a", "{t}c")
		r.setFate(func(from, _ string, kind uint8) fate {
			if from == third.name && kind != peer.KindTxn && kind != peer.KindLeadership {
				return fate{delay: 100 * time.Millisecond}
			}
			return fate{}
		})
		r.setSync(third.name, 50*time.Millisecond)
		committed := make(chan error)
		go func() { committed <- first.transfer("{t}a", "{t}b") }()
		time.Sleep(30 * time.Millisecond)
		restart := r.crash(leader)
		if err := next.transfer("{t}a", "{t}c"); err != command.ErrChanged {
			t.Errorf("the second transfer: %v", err)
		}
		if err := <-committed; err != nil {
			t.Errorf("the first transfer: %v", err)
		}
		r.setFate(nil)
		restart()
		time.Sleep(2 * txn.LockTTL)
		r.checkSum(second, "{t}a", "{t}b", "{t}c")
	})
}

// The leader has committed, but the coordinator's copies for the other owners are slow. The leader
// hands the slot over only when they have arrived.
func TestGrantWaitsForCommits(t *testing.T) {
	bubble(t, 3, Options{}, func(r *rig) {
		r.transactions()
		leader, second, third := r.ownersOf("{t}")
		first, next := r.watcher(leader).read("{t}a", "{t}b"), r.watcher(second).read("{t}a", "{t}c")
		r.setFate(func(from, to string, kind uint8) fate {
			switch {
			case from == leader.name && kind == peer.KindApply:
				return fate{delay: 50 * time.Millisecond}
			case to == leader.name && kind == peer.KindRead:
				return fate{refuse: peer.ErrUnreachable}
			}
			return fate{}
		})
		committed := make(chan error)
		go func() { committed <- first.transfer("{t}a", "{t}b") }()
		time.Sleep(25 * time.Millisecond)
		second.setView(route.View{Ring: second.View().Ring, Alive: map[string]bool{second.name: true, third.name: true}})
		if err := next.transfer("{t}a", "{t}c"); err != command.ErrChanged {
			t.Errorf("the second transfer: %v", err)
		}
		if err := <-committed; err != nil {
			t.Errorf("the first transfer: %v", err)
		}
		r.setFate(nil)
		r.checkSum(second, "{t}a", "{t}b", "{t}c")
	})
}

// A node crashes before its transaction has reached any other node. The others go on, and when the
// node is back, no half of the transaction appears.
func TestUnreplicatedTransactionStaysAborted(t *testing.T) {
	for _, accounts := range [][]string{{"{t}a", "{t}b", "{t}c"}, {"a", "b", "c"}} {
		bubble(t, 3, Options{}, func(r *rig) {
			r.transactions()
			a, b, c := accounts[0], accounts[1], accounts[2]
			leader, second, _ := r.ownersOf(a)
			first := r.watcher(leader).read(a, b)
			r.fateOf(leader, fate{loseRequest: true}, peer.KindApply, peer.KindCommitRecord)
			ended := make(chan error)
			go func() { ended <- first.transfer(a, b) }()
			time.Sleep(30 * time.Millisecond)
			restart := r.crash(leader)
			if err := r.watcher(second).read(a, c).transfer(a, c); err != nil {
				t.Errorf("the second transfer: %v", err)
			}
			<-ended
			r.setFate(nil)
			restart()
			time.Sleep(2 * txn.LockTTL)
			r.checkSum(second, accounts...)
		})
	}
}

// A watched transaction that may write several values has a commit record, so it stays aborted too. One
// that writes a single value does without.
func TestWatchedWritesNeedARecord(t *testing.T) {
	t.Parallel()
	bubble(t, 3, Options{}, func(r *rig) {
		run := r.pipelines(false)
		for _, c := range []struct {
			fill         string
			one, several []string
		}{
			{"SET k 1", []string{"SET k 2 EX 100", "INCR k; EXPIRE k 100", "DEL k"}, []string{"MSET k 1 {k}l 1"}},
			{"HSET k f 1 g 1", []string{"HDEL k f", "HSET k f 2", "HINCRBY k f 1"}, []string{"HDEL k f g", "HSET k f 2 g 2", "HSET k f 2; EXPIRE k 100"}},
			{"SADD k a b", []string{"SADD k c", "SREM k a", "SPOP k"}, []string{"SADD k c d", "SREM k a b", "SPOP k 2", "SUNIONSTORE k k"}},
			{"RPUSH k 1 1 2", []string{"RPOP k", "LPUSH k 3"}, []string{"RPOP k 5", "LPUSH k 3 4", "LREM k 0 1", "LTRIM k 0 0", "SORT k STORE k"}},
			{"ZADD k 1 a 2 b", []string{"ZADD k 3 c", "ZPOPMIN k"}, []string{"ZREM k a b", "ZPOPMAX k 2", "ZREMRANGEBYRANK k 0 1"}},
			{"XADD k 1 f v; XADD k 2 f v", []string{"XDEL k 1"}, []string{"XDEL k 1 2", "XTRIM k MAXLEN 0"}},
		} {
			for _, commands := range slices.Concat(c.one, c.several) {
				run(r.nodes["n1"], strings.Split("DEL k; "+c.fill, "; ")...)
				time.Sleep(time.Second)
				w := r.watcher(r.nodes["n1"])
				w.watched = []txn.Watched{{Key: []byte("k"), State: w.ask(command.Watch, "k")}}
				r.count(peer.KindCommitRecord)
				err := w.exec(strings.Split(commands, "; ")...)
				if recorded := r.count(peer.KindCommitRecord) > 0; err != nil || recorded != slices.Contains(c.several, commands) {
					t.Errorf("%s has a commit record: %t, %v", commands, recorded, err)
				}
			}
		}
	})
}

// WATCH sees a write that only the leader has so far. The GET after it sees the write too, although
// it asks other owners. Otherwise EXEC would succeed with a value that is based on the older one.
func TestReadAfterWatchIsNotOlder(t *testing.T) {
	for _, forwarded := range []bool{false, true} {
		bubble(t, 4, Options{}, func(r *rig) {
			r.transactions()
			leader, client, third := r.ownersOf("k")
			second := client
			if forwarded {
				client, _ = r.outsider("k")
			}
			r.fateOf(leader, fate{loseRequest: true}, peer.KindApply, peer.KindHint)
			leader.write(put("k", "new")) // as a DPUT, which the leader does not hold
			time.Sleep(time.Minute)       // the leader no longer takes the others for degraded
			r.setFate(func(_, _ string, kind uint8) fate {
				if kind == peer.KindApply {
					return fate{delay: 20 * time.Millisecond}
				}
				return fate{}
			})
			r.setSync(client.name, 20*time.Millisecond)
			reach := func(ok bool, nodes ...*node) {
				for _, n := range nodes {
					r.cut(client.name, n.name, !ok)
				}
			}
			w := r.watcher(client)
			reach(false, second, third)
			w.ask(command.Watch, "k")
			reach(true, second, third)
			r.setDown(leader.name, true)
			if got := string(w.ask("get", "k")); got != "new" {
				t.Errorf("forwarded: %v, GET answers %q", forwarded, got)
			}
		})
	}
}

// holdLock runs a transaction at n that increments a key, calls pause, and increments another one.
func (r *rig) holdLock(n *node, pause func(run int)) (runs int, err error) {
	w := r.watcher(n)
	err = w.Transact(context.Background(), txn.Options{}, func(*txn.Txn) error {
		runs++
		if _, err := w.Ask(context.Background(), requestOf("incr", "{t}a")); err != nil {
			return err
		}
		pause(runs)
		_, err := w.Ask(context.Background(), requestOf("incr", "{t}b"))
		return err
	})
	return runs, err
}

// A prepare arrives after the lease has expired, while the leader looks for the commit record. The
// transaction must not commit while the leader aborts it and goes on to mint the same dots again.
func TestPrepareAfterLeaseHasExpired(t *testing.T) {
	bubble(t, 3, Options{}, func(r *rig) {
		r.transactions()
		leader, second, _ := r.ownersOf("{t}")
		before, slow := leader.store.Actor(), fate{delay: 150 * time.Millisecond}
		runs, err := r.holdLock(second, func(run int) {
			if run > 1 {
				return
			}
			r.setFate(func(from, _ string, _ uint8) fate {
				if from == leader.name {
					return slow
				}
				return fate{refuse: peer.ErrUnreachable}
			})
			time.Sleep(txn.LockTTL + 200*time.Millisecond)
			r.fateOf(leader, slow, peer.KindRead)
		})
		if after := leader.store.Actor(); err != nil || runs == 1 && after == before {
			t.Errorf("%d runs: %v; the leader was %v, and is %v", runs, err, before, after)
		}
		if a, b := r.number(second, "{t}a"), r.number(second, "{t}b"); a != 1 || b != 1 {
			t.Errorf("the counters are %d and %d", a, b)
		}
	})
}

// The locks of a coordinator whose process has ended are released long before their lease expires.
func TestLocksOfCrashedCoordinator(t *testing.T) {
	bubble(t, 3, Options{}, func(r *rig) {
		do := r.client()
		leader, second, _ := r.ownersOf("{t}")
		_, err := r.holdLock(second, func(run int) {
			if run > 1 {
				return
			}
			restart, began := r.crash(second), time.Now()
			if got := do(leader, "INCR {t}a"); got != ":1" || time.Since(began) > txn.LockTTL/4 {
				t.Errorf("INCR answers %s after %v", got, time.Since(began))
			}
			restart()
		})
		if got := r.number(leader, "{t}a"); err != nil || got != 2 {
			t.Errorf("the counter is %d: %v", got, err)
		}
	})
}
