package coordinator

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/coordinator/txn"
	"github.com/dynaring/dynaring/resp/commands/catalog"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/testenv"
)

// waiting is a client that waits at a node.
type waiting struct {
	at    *node
	woken chan struct{}
	leave context.CancelFunc
	gone  chan struct{} // closed when it has left
	tries atomic.Int32
	reply atomic.Value  // a string
	after time.Duration // set before reply
}

// got returns the client's reply; "": it waits.
func (c *waiting) got() string {
	reply, _ := c.reply.Load().(string)
	return reply
}

// wait has a client wait at a node, until it has something or leaves.
func (r *rig) wait(n *node, line string) *waiting { return r.waitAs(n, line, false) }

var waitTable = sync.OnceValues(catalog.NewTable)

// waitAs is wait for a client that may be idle ([Waiter.Idle]) when it comes and when it leaves.
func (r *rig) waitAs(n *node, line string, idle bool) *waiting {
	table, err := waitTable()
	if err != nil {
		r.t.Fatal(err)
	}
	var args [][]byte
	for w := range strings.FieldsSeq(line) {
		args = append(args, []byte(w))
	}
	world, cmd := r.env(n, table), table.Find(args)
	wait, err := world.ParseBlocking(cmd, command.Request{Args: args})
	if err != nil {
		r.t.Fatal(err)
	}
	ctx, leave := context.WithCancel(context.Background())
	c := &waiting{at: n, woken: make(chan struct{}, 1), leave: leave, gone: make(chan struct{})}
	p := &Pipeline{Cluster: n.Coordinator, Env: world, Proto: proto.RESP2}
	w := NewWaiter(n, cmd, &wait, func() {
		select {
		case c.woken <- struct{}{}:
		default:
		}
	})
	r.done.Go(func() {
		w.Idle = idle
		defer func() {
			w.Idle = idle
			w.Leave(context.Background())
			close(c.gone)
		}()
		began := time.Now()
		for {
			c.tries.Add(1)
			reply, ok, err := w.Try(context.Background(), p)
			if err != nil {
				c.reply.Store(err.Error())
				return
			}
			if ok {
				told := w.ClientReply(&reply)
				c.after = time.Since(began)
				c.reply.Store(strings.Join(strings.Fields(string(told.Append(nil, proto.RESP2))), " "))
				return
			}
			select {
			case <-c.woken:
			case <-ctx.Done():
				return
			}
		}
	})
	return c
}

// Clients at all nodes get the elements in the order in which they came, within milliseconds of
// a push through any node.
func TestWaitQueueIsFair(t *testing.T) {
	// A client tries when it comes, and when it is woken. In a burst, it may be held back once.
	t.Run("paced pushes", func(t *testing.T) { testWaitQueue(t, 10*time.Millisecond, 3) })
	// An element whose pop is not stored yet may wake a further client in vain.
	t.Run("racing pushes", func(t *testing.T) { testWaitQueue(t, 0, 4) })
}

func testWaitQueue(t *testing.T, betweenPushes time.Duration, maxTries int32) {
	bubble(t, 5, Options{}, func(r *rig) {
		do := r.client()
		var all []*waiting
		for i := range 20 {
			all = append(all, r.wait(r.nodes[r.names[i%5]], "BLPOP jobs 0"))
			time.Sleep(10 * time.Millisecond)
		}
		time.Sleep(5 * time.Second)
		for i := range 10 {
			do(r.nodes[r.names[i%5]], fmt.Sprint("RPUSH jobs ", i))
			time.Sleep(betweenPushes)
		}
		do(r.nodes["n1"], "RPUSH jobs 10 11 12 13 14 15 16 17 18 19 20")
		time.Sleep(maxHeldPause * 3 / 4) // so none can have needed its timer
		synctest.Wait()
		for i, c := range all {
			if want := fmt.Sprintf("*2 $4 jobs $%d %d", len(fmt.Sprint(i)), i); c.got() != want {
				t.Errorf("client %d has got %q, want %q", i, c.got(), want)
			}
			if c.tries.Load() > maxTries {
				t.Errorf("client %d has tried %d times", i, c.tries.Load())
			}
		}
		if left := do(r.nodes["n2"], "LRANGE jobs 0 -1"); left != "*1 $2 20" {
			t.Errorf("left are %s", left)
		}
	})
}

// One transaction fills several lists, in one slot or in several. Whatever the delays between the
// nodes, the clients get what they would get one after the other (invariant: first come, first served).
func TestWaitOnSeveralKeys(t *testing.T) {
	for seed := range uint64(4) {
		keys := [][]string{{"{q}a", "{q}b", "{q}c"}, {"a", "b", "c"}}[seed%2]
		bubble(t, 3, Options{}, func(r *rig) {
			do, rnd := r.client(), rand.New(rand.NewPCG(seed, 0))
			r.setFate(func(_, _ string, _ uint8) fate { return fate{delay: rand.N(3 * time.Millisecond)} })
			for range 10 {
				lists, moved := map[string][]string{}, []string{}
				var fill []string
				for i := range 1 + rnd.IntN(12) {
					key := keys[rnd.IntN(3)]
					lists[key], fill = append(lists[key], fmt.Sprint("job", i)), append(fill, fmt.Sprint("RPUSH ", key, " job", i))
				}
				want := map[*waiting]string{}
				for range 8 {
					own := slices.Clone(keys)
					rnd.Shuffle(3, func(i, j int) { own[i], own[j] = own[j], own[i] })
					own = own[:1+rnd.IntN(3)]
					line, moves := "BLPOP "+strings.Join(own, " ")+" 0", len(own) == 1 && own[0] == keys[0]
					if moves {
						line = "BLMOVE " + own[0] + " {q}done LEFT RIGHT 0"
					}
					c := r.wait(r.nodes[r.names[rnd.IntN(3)]], line)
					time.Sleep(50 * time.Millisecond)
					want[c] = ""
					if i := slices.IndexFunc(own, func(k string) bool { return len(lists[k]) > 0 }); i >= 0 {
						want[c], lists[own[i]] = lists[own[i]][0], lists[own[i]][1:]
						if moves {
							moved = append(moved, want[c])
						}
					}
				}
				r.fillTogether(r.nodes[r.names[rnd.IntN(3)]], fill)
				time.Sleep(time.Second)
				for c, job := range want {
					c.leave()
					if <-c.gone; strings.Join(jobsIn(c.got()), "") != job {
						t.Fatalf("seed %d: a client has got %q, want %q", seed, c.got(), job)
					}
				}
				if got := jobsIn(do(r.nodes["n1"], "LRANGE {q}done 0 -1")); !slices.Equal(got, moved) {
					t.Fatalf("seed %d: the moved elements are %v, want %v", seed, got, moved)
				}
				for _, key := range append(keys, "{q}done") {
					do(r.nodes["n1"], "DEL "+key)
				}
			}
		})
	}
}

var jobName = regexp.MustCompile(`job\d+`)

func jobsIn(reply string) []string { return jobName.FindAllString(reply, -1) }

// fillTogether runs commands in one transaction.
func (r *rig) fillTogether(n *node, lines []string) {
	table, _ := waitTable()
	p := &Pipeline{Cluster: n.Coordinator, Env: r.env(n, table), Proto: proto.RESP2}
	var all []command.Request
	for _, line := range lines {
		all = append(all, command.Request{Args: bytes.Fields([]byte(line))})
	}
	err := p.Transact(context.Background(), txn.Options{}, func(*txn.Txn) error {
		_, err := p.Ask(context.Background(), all...)
		return err
	})
	if err != nil {
		r.t.Fatal(err)
	}
}

// A client on a node that has frozen, and is not yet known to be down, holds later clients back only
// until its wakeup times out.
func TestFrozenWaiterDelaysOthersBriefly(t *testing.T) {
	bubble(t, 3, Options{}, func(r *rig) {
		do, owners := r.client(), r.list("jobs").Owners
		first := r.wait(r.nodes[owners[2]], "BLPOP jobs 0")
		time.Sleep(100 * time.Millisecond)
		second := r.wait(r.nodes[owners[0]], "BLPOP jobs 0")
		time.Sleep(100 * time.Millisecond)
		r.setFate(func(from, to string, _ uint8) fate { return fate{loseRequest: from == owners[2] || to == owners[2]} })
		do(r.nodes[owners[0]], "RPUSH jobs job0 job1")
		time.Sleep(1200 * time.Millisecond)
		first.leave()
		second.leave()
		if <-second.gone; !strings.HasSuffix(second.got(), "job0") {
			t.Errorf("the second client has got %q", second.got())
		}
	})
}

// A burst of jobs for many waiting workers takes a few rounds, not one for each worker.
func TestBurstIsServedConcurrently(t *testing.T) {
	bubble(t, 3, Options{}, func(r *rig) {
		const workers = 60
		do, push := r.client(), "RPUSH jobs"
		var all []*waiting
		for i := range workers {
			all, push = append(all, r.wait(r.nodes[r.names[i%3]], "BLPOP urgent jobs 0")), fmt.Sprint(push, " job", i)
			time.Sleep(10 * time.Millisecond)
		}
		r.setFate(func(_, _ string, _ uint8) fate { return fate{delay: time.Millisecond} })
		do(r.nodes["n1"], push)
		began := time.Now()
		for i, c := range all {
			if <-c.gone; !strings.HasSuffix(c.got(), fmt.Sprint(" job", i)) || c.tries.Load() > 4 {
				t.Errorf("worker %d has got %q in %d tries", i, c.got(), c.tries.Load())
			}
		}
		if took := time.Since(began); took > 2*workers*time.Millisecond {
			t.Errorf("the burst has taken %v", took)
		}
	})
}

// A client that waits to read a stream is woken when the slot leader has an entry. It gets that
// entry, although no other owner has it yet.
func TestWaitForEntryOnItsWay(t *testing.T) {
	bubble(t, 3, Options{}, func(r *rig) {
		do := r.client()
		r.setFate(func(_, _ string, kind uint8) (f fate) {
			if kind == peer.KindApply {
				f.delay = 20 * time.Millisecond
			}
			return f
		})
		for _, key := range []string{"a", "b", "c", "d", "e", "f"} {
			var all []*waiting
			for _, name := range r.names {
				all = append(all, r.wait(r.nodes[name], "XREAD BLOCK 0 STREAMS "+key+" 0"))
			}
			time.Sleep(time.Second)
			do(r.nodes["n1"], "XADD "+key+" 1-1 f v")
			time.Sleep(time.Second)
			synctest.Wait()
			for i, c := range all {
				if c.leave(); !strings.Contains(c.got(), "1-1") {
					t.Errorf("of %s, the client at %s has got %q", key, r.names[i], c.got())
				}
			}
		}
	})
}

// A client that has timed out holds up no other client, from its reply on.
func TestWaitNoLonger(t *testing.T) {
	bubble(t, 5, Options{}, func(r *rig) {
		do := r.client()
		r.setFate(func(_, _ string, kind uint8) (f fate) {
			if kind == peer.KindWait {
				f.delay = 10 * time.Millisecond
			}
			return f
		})
		for i := range 10 {
			n := r.nodes[r.names[i%5]]
			first := r.wait(n, "BLPOP jobs 0")
			time.Sleep(20 * time.Millisecond)
			first.leave()
			<-first.gone
			do(n, "RPUSH jobs a b")
			next := r.wait(n, "BLPOP jobs 0")
			<-next.gone
			if want := "*2 $4 jobs $1 a"; next.got() != want {
				t.Errorf("%d: the next client at %s has got %q, want %q", i, r.names[i%5], next.got(), want)
			}
			do(n, "DEL jobs")
		}
	})
}

// If the slot leader is lost, clients go on waiting at the next one, in the same order.
func TestWaitWhileTheLeaderIsLost(t *testing.T) {
	bubble(t, 4, Options{}, func(r *rig) {
		do := r.client()
		owners := r.nodes["n1"].View().Ring.Lookup(ring.Slot([]byte("jobs"))).Owners
		var all []*waiting
		for i := range 6 {
			n := r.names[i%4]
			if n == owners[0] {
				n = owners[1]
			}
			all = append(all, r.wait(r.nodes[n], "BRPOP jobs 0"))
			time.Sleep(10 * time.Millisecond)
		}
		time.Sleep(time.Second)
		r.setDown(owners[0], true)
		time.Sleep(time.Second)
		for i := range 3 {
			do(r.nodes[owners[1]], fmt.Sprint("RPUSH jobs ", i))
			time.Sleep(20 * time.Millisecond)
		}
		r.setDown(owners[0], false)
		time.Sleep(3 * time.Second)
		for i := range 3 {
			do(r.nodes[owners[0]], fmt.Sprint("RPUSH jobs ", 3+i))
			time.Sleep(20 * time.Millisecond)
		}
		synctest.Wait()
		for i, c := range all {
			if want := fmt.Sprintf("*2 $4 jobs $1 %d", i); c.got() != want {
				t.Errorf("client %d has got %q, want %q", i, c.got(), want)
			}
		}
	})
}

// Nodes notice the loss of a leader at different times. An element that is pushed in between
// still goes to the client that came first.
func TestWaitOrderSurvivesAPushDuringFailover(t *testing.T) {
	bubble(t, 3, Options{}, func(r *rig) {
		do := r.client()
		owners := r.nodes["n1"].View().Ring.Lookup(ring.Slot([]byte("jobs"))).Owners
		first := r.wait(r.nodes[owners[2]], "BLPOP jobs 0")
		time.Sleep(30 * time.Millisecond)
		second := r.wait(r.nodes[owners[1]], "BLPOP jobs 0")
		time.Sleep(985 * time.Millisecond) // the second client's node has its tick next
		r.setDown(owners[0], true)
		do(r.nodes[owners[1]], "RPUSH jobs a")
		time.Sleep(time.Second)
		synctest.Wait()
		if first.got() != "*2 $4 jobs $1 a" || second.got() != "" {
			t.Errorf("the first client has got %q, and the second %q", first.got(), second.got())
		}
		first.leave()
		second.leave()
	})
}

// Only a new leader waits for the other nodes' clients. One that has led for a while wakes them at
// once, whichever nodes come and go.
func TestWakeupsAreNotDelayedByOtherNodes(t *testing.T) {
	bubble(t, 5, Options{}, func(r *rig) {
		do := r.client()
		owners := r.nodes["n1"].View().Ring.Lookup(ring.Slot([]byte("jobs"))).Owners
		flapping := r.names[slices.IndexFunc(r.names, func(n string) bool { return !slices.Contains(owners, n) })]
		r.setDown(owners[0], true)
		var all []*waiting
		for range 10 {
			all = append(all, r.wait(r.nodes[owners[2]], "BLPOP jobs 0"))
			time.Sleep(100 * time.Millisecond)
		}
		for i, c := range all {
			r.setDown(flapping, i%2 == 0)
			do(r.nodes[owners[1]], "RPUSH jobs a")
			time.Sleep(50 * time.Millisecond)
			synctest.Wait()
			if c.got() == "" {
				t.Errorf("client %d still waits", i)
			}
			c.leave()
		}
	})
}

// An element that cannot be delivered to its client goes back to its place, and to the next
// waiting client.
func TestGiveBack(t *testing.T) {
	bubble(t, 3, Options{}, func(r *rig) {
		do, n := r.client(), r.nodes["n1"]
		do(n, "RPUSH jobs a b c")
		table, _ := catalog.NewTable()
		p := &Pipeline{Cluster: n.Coordinator, Env: r.env(n, table), Proto: proto.RESP2}
		do(n, "ZADD due 1 a inf b 2.5 c")
		for _, line := range []string{
			"BLPOP jobs 0", "BRPOP jobs 0", "BLMPOP 0 1 jobs LEFT COUNT 2", "BLMPOP 0 2 none jobs RIGHT COUNT 9",
			"BZPOPMIN due 0", "BZPOPMAX due 0", "BZMPOP 0 1 due MIN COUNT 2", "BZMPOP 0 2 none due MAX COUNT 9",
		} {
			var args [][]byte
			for w := range strings.FieldsSeq(line) {
				args = append(args, []byte(w))
			}
			cmd := table.Find(args)
			wait, err := p.Env.ParseBlocking(cmd, command.Request{Args: args})
			if err != nil {
				t.Fatal(err)
			}
			w := NewWaiter(n, cmd, &wait, func() {})
			got, ok, err := w.Try(context.Background(), p)
			if !ok || err != nil {
				t.Fatal(line, ok, err)
			}
			before := do(n, "LLEN jobs") + do(n, "ZCARD due")
			if err := w.GiveBack(context.Background(), p, &got); err != nil {
				t.Fatal(err)
			}
			w.Leave(context.Background())
			if all := do(n, "LRANGE jobs 0 -1"); all != "*3 $1 a $1 b $1 c" || before == ":3:3" {
				t.Errorf("after %s, when %s were left, there are %s", line, before, all)
			}
			if all := do(n, "ZRANGE due 0 -1 WITHSCORES"); all != "*6 $1 a $1 1 $1 c $3 2.5 $1 b $3 inf" {
				t.Errorf("after %s, there are %s", line, all)
			}
		}
	})
}

// While no client arrives or leaves, waiting costs one message a second between two nodes.
func TestWaitCostsLittle(t *testing.T) {
	bubble(t, 3, Options{}, func(r *rig) {
		r.transactions()
		var all []*waiting
		for i := range 300 {
			all = append(all, r.wait(r.nodes["n1"], fmt.Sprintf("BLPOP jobs%d 0", i)))
		}
		time.Sleep(5 * time.Second)
		synctest.Wait()
		r.mu.Lock()
		clear(r.calls)
		r.mu.Unlock()
		time.Sleep(10 * time.Second)
		r.mu.Lock()
		calls := 0
		for _, n := range r.calls {
			calls += n
		}
		r.mu.Unlock()
		synctest.Wait()
		if calls > 2*11 {
			t.Errorf("%d messages in 10 seconds", calls)
		}
		for _, c := range all {
			if c.leave(); c.got() != "" {
				t.Errorf("a client has got %s", c.got())
			}
		}
		time.Sleep(10 * time.Second)
		for _, n := range r.nodes {
			if n.HasWaiters() {
				t.Errorf("%s keeps a line of nobody", n.name)
			}
		}
	})
}

// Whenever the key's leader dies during the pop of another node's client, the client gets the
// element, and nobody else does.
func TestPopWhileTheLeaderDies(t *testing.T) {
	testenv.Medium(t)
	for _, c := range []struct{ fill, pop, want, count string }{
		{"RPUSH jobs a b", "BLPOP jobs 0", "*2 $4 jobs $1 a", "LLEN jobs"},
		{"RPUSH jobs a b", "BRPOP none jobs 0", "*2 $4 jobs $1 b", "LLEN jobs"},
		{"RPUSH jobs a b", "BLMPOP 0 1 jobs LEFT", "*2 $4 jobs *1 $1 a", "LLEN jobs"},
		{"ZADD jobs 1 a 2 b", "BZPOPMIN jobs 0", "*3 $4 jobs $1 a $1 1", "ZCARD jobs"},
	} {
		t.Run(c.pop, func(t *testing.T) {
			for after := time.Millisecond / 2; after < 10*time.Millisecond; after += time.Millisecond {
				bubble(t, 3, Options{}, func(r *rig) {
					do := r.client()
					owners := r.nodes["n1"].View().Ring.Lookup(ring.Slot([]byte("jobs"))).Owners
					leader, n := owners[0], r.nodes[owners[1]]
					do(n, c.fill)
					time.Sleep(time.Second)
					dies := time.Now().Add(after)
					r.setFate(func(_, to string, kind uint8) fate {
						takes := 2 * time.Millisecond
						if kind == peer.KindExec { // the leader asks the others
							takes *= 3
						}
						return fate{cut: to == leader && time.Until(dies) < takes}
					})
					client := r.wait(n, c.pop)
					time.Sleep(after)
					r.setDown(leader, true)
					time.Sleep(5 * time.Second)
					client.leave()
					<-client.gone
					r.setFate(nil)
					r.setDown(leader, false)
					time.Sleep(5 * time.Second)
					if left := do(r.nodes[leader], c.count); client.got() != c.want || left != ":1" {
						t.Errorf("death after %v: the client has got %q, and %s are left", after, client.got(), left)
					}
				})
			}
		})
	}
}

// Clients of one node that pop at another leader at the same time share transactions, and each
// gets an element of its own.
func TestPopsShareTransactions(t *testing.T) {
	bubble(t, 3, Options{}, func(r *rig) {
		const clients = 30
		do, n := r.client(), r.nodes[r.list("jobs").Owners[1]]
		for i := range clients - 1 {
			do(n, fmt.Sprint("RPUSH jobs job", i))
		}
		var steps atomic.Int32
		r.setFate(func(_, _ string, kind uint8) fate {
			if kind == peer.KindTxn {
				steps.Add(1)
			}
			return fate{}
		})
		var all []*waiting
		for range clients {
			all = append(all, r.wait(n, "BLPOP jobs 0"))
		}
		time.Sleep(time.Second)
		if steps.Load() > clients/3 {
			t.Errorf("%d pops have taken %d steps", clients, steps.Load())
		}
		got := map[string]bool{}
		for _, c := range all {
			c.leave()
			<-c.gone
			got[c.got()] = true
		}
		if left := do(n, "LLEN jobs"); len(got) != clients || !got[""] || left != ":0" {
			t.Errorf("%s elements are left, and the clients have got %v", left, got)
		}
	})
}

// A client finds only an element that is for an earlier one. Its keys are never empty together, so it must not time out.
func TestHeldClientTriesAllKeys(t *testing.T) {
	bubble(t, 3, Options{}, func(r *rig) {
		do, n := r.client(), r.nodes["n1"]
		table, _ := waitTable()
		p := &Pipeline{Cluster: n.Coordinator, Env: r.env(n, table), Proto: proto.RESP2}
		try := func(w *Waiter) bool {
			_, ok, err := w.Try(context.Background(), p)
			return ok && err == nil
		}
		arrive := func() *Waiter {
			args := bytes.Fields([]byte("BLPOP a b 1"))
			wait, _ := p.Env.ParseBlocking(table.Find(args), command.Request{Args: args})
			w := NewWaiter(n, table.Find(args), &wait, func() {})
			try(w)
			time.Sleep(50 * time.Millisecond)
			return w
		}
		first := arrive()
		do(n, "RPUSH a 1")
		second := arrive()
		do(n, "RPUSH b 2")
		if !try(first) || !try(second) && !second.Held() {
			t.Error("the second client may time out, although b has an element")
		}
		first.Leave(context.Background())
		second.Leave(context.Background())
	})
}
