package coordinator

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/coordinator/forward"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/coordinator/txn"
	"github.com/dynaring/dynaring/coordinator/txn/locktable"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/resp/commands/catalog"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/testenv"
)

// number returns what a node reads of a counter.
func (r *rig) number(n *node, name string) int {
	reads := []quorum.Read{{Key: key(name), R: 3}}
	if n.Read(context.Background(), quorum.Request{}, reads); reads[0].Err != nil {
		r.t.Fatal(reads[0].Err)
	}
	if reads[0].Cell == nil {
		return 0
	}
	i, err := strconv.Atoi(text(reads[0].Cell))
	if err != nil {
		r.t.Fatal(err)
	}
	return i
}

// Transfers between accounts in several slots, by many clients of all nodes, keep the sum, and
// every transaction that reads all accounts sees it.
func TestTransfers(t *testing.T) {
	for _, nodes := range []int{1, 3, 5} {
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			bubble(t, nodes, Options{}, func(r *rig) {
				run := r.transactions()
				const accounts = 4
				var wg sync.WaitGroup
				for c := range 12 {
					n := r.nodes[r.names[c%nodes]]
					wg.Go(func() {
						for i := range 10 {
							if (c+i)%3 == 0 {
								var all []string
								for a := range accounts {
									all = append(all, fmt.Sprint("GET a", a))
								}
								sum := 0
								for _, call := range run(n, all...) {
									if err := call.Failed(); err != nil {
										t.Error(err)
									}
									reply, _ := call.Reply.Decoded()
									n, _ := strconv.Atoi(string(reply.Bytes()))
									sum += n
								}
								if sum != 0 {
									t.Errorf("the sum is %d", sum)
								}
								continue
							}
							from, to := (c+i)%accounts, (c+2*i+1)%accounts
							for _, call := range run(n, fmt.Sprintf("DECRBY a%d %d", from, i), fmt.Sprintf("INCRBY a%d %d", to, i), "INCR done") {
								if err := call.Failed(); err != nil {
									t.Error(err)
								}
							}
						}
					})
				}
				wg.Wait()
				sum := 0
				for a := range accounts {
					sum += r.number(r.nodes["n1"], fmt.Sprint("a", a))
				}
				if done := r.number(r.nodes["n1"], "done"); sum != 0 || done != 80 {
					t.Errorf("the sum is %d after %d transfers", sum, done)
				}
				time.Sleep(time.Second)
				r.atRest()
			})
		})
	}
}

// atRest checks that no node holds a slot lock or a commit record.
func (r *rig) atRest() {
	r.t.Helper()
	for _, n := range r.nodes {
		if locked, records := n.locks.AnyLocked(), n.replica.CommitRecords().Len(); locked || records > 0 {
			r.t.Errorf("%s has locked slots: %t, and keeps %d commit records", n.name, locked, records)
		}
	}
}

// counted counts the runs of transactions.
type counted struct {
	*Coordinator
	runs *atomic.Int32
}

func (c counted) Begin(o txn.Options, earlier *txn.Refusals) txn.TwoPhase {
	c.runs.Add(1)
	return c.Coordinator.Begin(o, earlier)
}

// Clients that all use one hot key, and one key of their own, queue for the lock: hardly any
// transaction is retried.
func TestHotKey(t *testing.T) {
	bubble(t, 3, Options{}, func(r *rig) {
		r.transactions()
		table, err := catalog.NewTable()
		if err != nil {
			t.Fatal(err)
		}
		const clients, rounds = 50, 4
		var runs atomic.Int32
		var wg sync.WaitGroup
		for c := range clients {
			n := r.nodes[r.names[c%3]]
			p := Pipeline{Cluster: counted{n.Coordinator, &runs}, Env: r.env(n, table), Proto: proto.RESP2}
			wg.Go(func() {
				for range rounds {
					for _, k := range []string{"hot", fmt.Sprint("own", c)} {
						args := [][]byte{[]byte("incr"), []byte(k)}
						if _, err := p.Add(table.Find(args), command.Request{Args: args}); err != nil {
							t.Error(err)
						}
					}
					if err := p.RunAtomic(context.Background()); err != nil {
						t.Error(err)
					}
					for i := range p.Calls {
						if err := p.Calls[i].Failed(); err != nil {
							t.Error(err)
						}
					}
					p.Reset()
				}
			})
		}
		wg.Wait()
		if n := r.number(r.nodes["n1"], "hot"); n != clients*rounds || runs.Load() > clients*rounds*11/10 {
			t.Errorf("%d runs for %d transactions; the key is %d", runs.Load(), clients*rounds, n)
		}
		t.Logf("%.2f runs each", float64(runs.Load())/clients/rounds)
	})
}

// A cross-slot transaction whose watched key has changed does nothing, wherever that key is.
func TestWatchAcrossSlots(t *testing.T) {
	bubble(t, 5, Options{}, func(r *rig) {
		run := r.transactions()
		for i, n := range []string{"n1", "n5"} {
			for _, watched := range []string{"a", "b", "c"} {
				for _, c := range run(r.nodes[n], fmt.Sprintf("dynaring.unchanged %s%d old", watched, i), "SET a 1", "SET b 1") {
					if c.Err != command.ErrChanged {
						t.Errorf("%s: %v %v", c.Name, c.Reply, c.Err)
					}
				}
			}
		}
		for _, k := range []string{"a", "b"} {
			if c := r.nodes[r.list(k).Owners[0]].holds(k); c != nil {
				t.Errorf("%s was written: %v", k, c)
			}
		}
		time.Sleep(time.Second)
		r.atRest()
	})
}

// A SET that is acknowledged while a transaction is under way comes after it, or else the
// transaction sees it: it is never lost to what the transaction does to the value that it has
// read before.
func TestSetDuringATransaction(t *testing.T) {
	for _, last := range []string{"del k", "set k script", "getdel k", "expire k 100"} {
		bubble(t, 3, Options{}, func(r *rig) {
			do := r.client()
			for _, n := range r.names {
				do(r.nodes[n], "SET k old")
				tx := r.nodes["n1"].Begin(txn.Options{Session: txn.Session{Env: &command.Env{}}}, new(txn.Refusals))
				try := func(line string) string {
					x := forward.Exec{Proto: proto.RESP2, Commands: []forward.Command{{Slot: key("k").Slot, Class: command.RMW, Args: bytes.Fields([]byte(line)), InTxn: true, Key: key("k")}}}
					if err := tx.Prepare(context.Background(), &txn.Batch{Exec: x}); err != nil {
						t.Fatal(err)
					}
					return string(x.Commands[0].Reply)
				}
				read := try("get k")
				time.Sleep(10 * time.Millisecond)
				var set sync.WaitGroup
				set.Go(func() { do(r.nodes[n], "SET k new") }) // the slot's leader has it wait
				time.Sleep(10 * time.Millisecond)
				if again := try("get k"); again != read {
					t.Errorf("a transaction reads %q, and then %q", read, again)
				}
				try(last)
				if err := tx.Commit(context.Background(), txn.Effects{}); err != nil {
					t.Fatal(err)
				}
				set.Wait()
				for _, by := range r.names {
					if got := do(r.nodes[by], "GET k"); got != "$3 new" {
						t.Errorf("SET through %s, GET through %s after %s: %q", n, by, last, got)
					}
				}
				time.Sleep(time.Second)
			}
		})
	}
}

// No part of a transaction is visible while too few nodes hold its commit record. If enough do
// later, all of it takes effect.
func TestNoPartBeforeTheRecord(t *testing.T) {
	bubble(t, 3, Options{}, func(r *rig) {
		run := r.transactions()
		r.setFate(func(_, to string, kind uint8) fate { // only n2 gets the record, and nobody hears that
			return fate{loseRequest: kind == peer.KindCommitRecord && to != "n2", loseReply: kind == peer.KindCommitRecord}
		})
		for _, c := range run(r.nodes["n1"], "SET a 1", "SET b 1", "SET c 1") {
			if c.Failed() != txn.ErrUncertain {
				t.Errorf("%s: %v %v", c.Name, c.Reply, c.Failed())
			}
		}
		time.Sleep(2 * txn.LockTTL) // the leaders have found the only record
		for _, want := range []bool{false, true} {
			for name, n := range r.nodes {
				for _, k := range []string{"a", "b", "c"} {
					if there := n.holds(k) != nil; there != want {
						t.Errorf("%s has a part of the transaction: %v", name, there)
					}
				}
			}
			r.setFate(nil)
			time.Sleep(10 * time.Second)
		}
		r.atRest()
	})
}

// Recoveries that keep failing are logged with their reason, once a minute however many they are.
func TestFailingRecoveryIsLogged(t *testing.T) {
	t.Parallel()
	for lost, reason := range map[uint8]string{peer.KindCommitRecord: "too few nodes store", peer.KindApply: "storing its writes: slot"} {
		var log strings.Builder
		bubble(t, 2, Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}, func(r *rig) {
			run := r.transactions()
			r.setFate(func(_, _ string, kind uint8) fate { return fate{loseReply: kind == lost} })
			for i := range 3 {
				run(r.nodes["n1"], fmt.Sprintf("SET a%d 1", i), fmt.Sprintf("SET b%d 1", i), fmt.Sprintf("SET c%d 1", i))
			}
			time.Sleep(80 * time.Second)
		})
		if n := strings.Count(log.String(), reason); n < 2 || n > 4 {
			t.Errorf("two nodes have logged %q %d times", reason, n)
		}
	}
}

// Whatever becomes of the messages between nodes, each transaction takes effect as a whole or
// not at all, and those that were acknowledged do.
func TestTransactionsAmongFaults(t *testing.T) {
	testenv.Medium(t)
	kinds := []uint8{peer.KindTxn, peer.KindLeadership, peer.KindCommitRecord, peer.KindApply, peer.KindExec, peer.KindRead}
	for round := range 30 {
		bubble(t, 3, Options{}, func(r *rig) {
			run := r.transactions()
			rng := rand.New(rand.NewPCG(uint64(round), 1))
			var mu sync.Mutex
			rate, only := 2+rng.IntN(20), kinds[rng.IntN(len(kinds))]
			r.setFate(func(_, _ string, kind uint8) fate {
				mu.Lock()
				defer mu.Unlock()
				if kind != only && round%2 == 0 || rng.IntN(rate) > 0 {
					return fate{}
				}
				return []fate{{loseRequest: true}, {loseReply: true}, {cut: true}, {twice: true}, {delay: 800 * time.Millisecond}, {refuse: peer.ErrUnreachable}}[rng.IntN(6)]
			})
			acked := map[string]bool{}
			var wg sync.WaitGroup
			for c := range 9 {
				n := r.nodes[r.names[c%3]]
				wg.Go(func() {
					for i := range 6 {
						name, from, to := fmt.Sprintf("t%d.%d", c, i), (c+i)%4, (c+i+1+i%3)%4
						ok := true
						for _, call := range run(n, fmt.Sprintf("DECRBY a%d %d", from, i), fmt.Sprintf("SADD s%d %s", from, name), fmt.Sprintf("INCRBY a%d %d", to, i), fmt.Sprintf("SADD s%d %s", to, name)) {
							ok = ok && call.Failed() == nil
						}
						mu.Lock()
						acked[name] = ok
						mu.Unlock()
					}
				})
			}
			wg.Wait()
			r.setFate(nil)
			time.Sleep(20 * time.Second)
			r.atRest()
			sum, found, done := 0, map[string]int{}, 0
			for a := range 4 {
				sum += r.number(r.nodes["n1"], fmt.Sprint("a", a))
				reads := []quorum.Read{{Key: key(fmt.Sprint("s", a)), R: 3}}
				if r.nodes["n1"].Read(context.Background(), quorum.Request{}, reads); reads[0].Err != nil {
					t.Fatal(reads[0].Err)
				}
				v, _ := reads[0].Cell.View(time.Now().UnixMilli())
				for name := range v.All() {
					found[string(name)]++
				}
			}
			if sum != 0 {
				t.Errorf("round %d: the sum is %d", round, sum)
			}
			for name, ok := range acked {
				if ok {
					done++
				}
				if n := found[name]; n == 1 || ok && n != 2 {
					t.Errorf("round %d: %s was acknowledged: %v, and is in %d of its 2 sets", round, name, ok, n)
				}
			}
			t.Logf("kind %d, 1 of %d: %d of %d were acknowledged", only, rate, done, len(acked))
		})
	}
}

// A transaction that only reads, and finds too few nodes, is not told of a write.
func TestReadingWithoutQuorum(t *testing.T) {
	bubble(t, 3, Options{}, func(r *rig) {
		run := r.transactions()
		r.setDown("n2", true)
		r.setDown("n3", true)
		for _, other := range []string{"GET {a}b", "GET b"} {
			for _, c := range run(r.nodes["n1"], "GET a", other) {
				if text, _ := route.Fault(c.Err, nil); !strings.HasPrefix(text, "NOQUORUM") || strings.Contains(text, "write") {
					t.Errorf("with %s: %s", other, text)
				}
			}
		}
	})
}

// A prepare message that is delivered again, after the next one, is not run again. Nor is one whose
// predecessor is missing, as it may be after a restart.
func TestDuplicatePrepare(t *testing.T) {
	bubble(t, 1, Options{}, func(r *rig) {
		r.transactions()
		n := r.nodes["n1"]
		for _, number := range []uint64{1, 2, 2, 1, 4} {
			x := forward.Exec{Commands: []forward.Command{{Slot: key("k").Slot, Class: command.RMW, Args: bytes.Fields([]byte("incr k")), InTxn: true}}}
			_, _ = n.Call("", &txn.Message{Kind: txn.MsgLock, Mark: number, Slots: []uint16{key("k").Slot}, Exec: x, Timeout: time.Second})
		}
		stored := make(chan txn.Response, 1)
		for _, sum := range []uint64{txn.WritesChecksum(nil), 0} {
			n.CommitPrepared(wire.TxnID{}, sum, func(a txn.Response) { stored <- a })
			if a := <-stored; (a.State == locktable.Lost) != (sum != 0) {
				t.Errorf("it is told that the sum of the cells is %d, and answers %v", sum, a.State)
			}
		}
		if got := r.number(n, "k"); got != 2 {
			t.Errorf("two steps have counted to %d", got)
		}
	})
}

// A script may catch the error of a command that could not be prepared. Its transaction is
// retried all the same.
func TestCaughtFailureIsNotCommitted(t *testing.T) {
	bubble(t, 3, Options{}, func(r *rig) {
		do, n := r.client(), r.nodes["n1"]
		table, err := catalog.NewTable()
		if err != nil {
			t.Fatal(err)
		}
		incr := func(after time.Duration, keys ...string) {
			p := Pipeline{Cluster: n.Coordinator, Env: r.env(n, table), Proto: proto.RESP2}
			err := p.Transact(context.Background(), txn.Options{}, func(*txn.Txn) error {
				for _, k := range keys {
					_, _ = p.Ask(context.Background(), command.Request{Args: argsOf("incr " + k)})
				}
				time.Sleep(after)
				return nil
			})
			if err != nil {
				t.Error(err)
			}
		}
		var other sync.WaitGroup
		other.Go(func() { incr(300*time.Millisecond, "b") })
		time.Sleep(100 * time.Millisecond)
		incr(0, "a", "b")
		other.Wait()
		if got := do(n, "GET a") + " " + do(n, "GET b"); got != "$1 1 $1 2" {
			t.Errorf("the keys are %s", got)
		}
	})
}

// A leader that has refused one transaction may go on serving the others. If that transaction kept to the next owner, it
// would take its locks in another order than they do. But it gets past a leader that goes on refusing, however slow it is.
func TestRefusedTransactionReturnsOnce(t *testing.T) {
	t.Parallel()
	withEpochs(t, 3, func(r *epochRig) {
		slot, refusals := key(ticket).Slot, new(txn.Refusals)
		attempt := func() (leader string, err error) {
			tx := r.third.Begin(txn.Options{Session: txn.Session{Env: &command.Env{}}}, refusals)
			defer tx.Abort()
			incr := forward.Command{Slot: slot, Class: command.RMW, Args: requestOf("incr", ticket).Args, InTxn: true, Key: key(ticket)}
			err = tx.Prepare(t.Context(), &txn.Batch{Exec: forward.Exec{Proto: proto.RESP2, Commands: []forward.Command{incr}}})
			return tx.LeadersIn(slot, slot)[0], err
		}
		r.leader.setView(route.View{Ring: replay(t, settledEvents(t, 3, r.second.name, r.third.name))}) // it is no owner there
		for i, want := range []*node{r.leader, r.second, r.leader, r.second, r.second} {
			if leader, err := attempt(); leader != want.name || (err != nil) != (want == r.leader) {
				t.Fatalf("attempt %d goes to %s, and gets %v; want it at %s", i+1, leader, err, want.name)
			}
			if i > 0 {
				time.Sleep(time.Second / 2)
			}
		}
	})
}
