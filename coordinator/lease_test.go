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
	"github.com/dynaring/dynaring/coordinator/leadership/driver"
	"github.com/dynaring/dynaring/resp/commands/catalog"
	"github.com/dynaring/dynaring/ring/peer"
)

// This file tests leases: rules 10 to 12 of package leadership. No node of a rig notices that it has been away, so each
// has a clock that stops in a pause.

// messagesFor returns how many requests of some kinds a command takes, and checks its reply.
func (r *epochRig) messagesFor(n *node, line, want string, kinds ...uint8) (sum int) {
	r.t.Helper()
	for _, kind := range kinds {
		r.count(kind)
	}
	r.want(line+" at "+n.name, r.do(n, line), want)
	for _, kind := range kinds {
		sum += r.count(kind)
	}
	time.Sleep(10 * time.Millisecond)
	return sum
}

func (r *epochRig) nonOwner() *node { return r.nodes[r.list(ticket).Fallbacks()[0]] }

// Only what writes nothing, and comes from the leader's own client, has to ask another node first.
func TestLeaseSavesTheRead(t *testing.T) {
	t.Parallel()
	withEpochs(t, 5, func(r *epochRig) {
		for _, c := range []struct {
			at         *node
			line, want string
			questions  int
		}{
			{r.leader, "INCR " + ticket, ":2", 0},
			{r.second, "INCR " + ticket, ":3", 0},
			{r.nonOwner(), "INCR " + ticket, ":4", 0},
			{r.second, "EXPIRE " + stub + " 100", ":0", 0},
			{r.nonOwner(), "STRLEN " + ticket, ":1", 0},
			{r.nonOwner(), "EXISTS " + ticket + " " + stub, ":1", 0},
			{r.leader, "EXPIRE " + stub + " 100", ":0", 1},
			{r.leader, "STRLEN " + ticket, ":1", 1},
		} {
			if got := r.messagesFor(c.at, c.line, c.want, peer.KindRead, peer.KindVerify); got != c.questions {
				t.Errorf("%s at %s: %d questions, want %d", c.line, c.at.name, got, c.questions)
			}
		}
	})
}

// The other owners acknowledge a write while the holder is away. Whatever it runs next sees that write, or is uncertain.
func TestWokenHolderMissesNoWrite(t *testing.T) {
	t.Parallel()
	line := func(text string) drawFunc { return func(r *epochRig, n *node) string { return r.do(n, text) } }
	leader, third := func(r *epochRig) *node { return r.leader }, func(r *epochRig) *node { return r.third }
	for name, c := range map[string]struct {
		draw drawFunc
		at   func(*epochRig) *node
		want string
	}{
		"an update":                  {(*epochRig).draw, leader, ":11"},
		"a forwarded update":         {(*epochRig).draw, third, ":11"},
		"a commit":                   {(*epochRig).drawWithRecord, leader, ":11"},
		"another node's commit":      {(*epochRig).drawWithoutRecord, third, ":11"},
		"a commit without a record":  {(*epochRig).drawWithoutRecord, leader, ":11"},
		"an update without a write":  {line("EXPIRE " + stub + " 100"), leader, ":1"},
		"a forwarded read":           {line("STRLEN " + stub), (*epochRig).nonOwner, ":4"},
		"a transaction that reads":   {(*epochRig).peekLocked, leader, ":4"},
		"a transaction of two slots": {(*epochRig).copyToAnotherSlot, leader, ":4"},
	} {
		t.Run(name, func(t *testing.T) {
			withEpochs(t, 5, func(r *epochRig) {
				r.do(r.leader, "INCR "+r.neighbour())
				time.Sleep(time.Second)
				if r.messagesFor(r.leader, "INCR "+ticket, ":2", peer.KindRead) > 0 {
					t.Fatal("the leader has no lease")
				}
				r.whileAbsent(r.leader, func() {
					if done := r.second.write(put(ticket, "10"), put(stub, "1000")); done[0].Err != nil || done[1].Err != nil {
						t.Fatal(done)
					}
				})
				r.want("the client", c.draw(r, c.at(r)), c.want)
			})
		})
	}
}

// The other owners have stored a commit that has not reached its leader, which still holds the lock.
func TestLeasedReadSeesACommitAroundItsLeader(t *testing.T) {
	t.Parallel()
	withEpochs(t, 5, func(r *epochRig) {
		r.want("the transaction", r.drawLocked(r.second, func() {
			r.setFate(func(from, to string, _ uint8) (f fate) {
				if to == r.leader.name && from != r.nonOwner().name {
					f.refuse = peer.ErrUnreachable
				}
				return f
			})
		}, stub), ":2")
		r.want("the reader", r.do(r.nonOwner(), "STRLEN "+stub), ":1")
		r.setFate(nil)
	})
}

// Under a lease, some kinds of reads are answered sooner than others. Those of one slot keep their order all the same.
func TestLeasedReadsKeepTheirOrder(t *testing.T) {
	t.Parallel()
	table, err := catalog.NewTable()
	if err != nil {
		t.Fatal(err)
	}
	set := "{" + ticket + "}set"
	request := func(name string) command.Request { return command.Request{Args: [][]byte{[]byte(name), []byte(set)}} }
	reads := append(slices.Repeat([]command.Request{request("smembers")}, 100), request("scard"))
	withEpochs(t, 5, func(r *epochRig) {
		p := Pipeline{Cluster: r.nonOwner().Coordinator, Env: r.env(r.nonOwner(), table), Proto: proto.RESP2}
		for i := range 100 {
			var writer sync.WaitGroup
			writer.Go(func() { r.do(r.leader, fmt.Sprint("SADD ", set, " ", i)) })
			replies, err := p.Ask(context.Background(), reads...)
			if writer.Wait(); err != nil {
				r.t.Fatal(err)
			}
			if members, count := lengthIn(r, replies[len(reads)-2]), lengthIn(r, replies[len(reads)-1]); count < members {
				r.t.Fatalf("a set that only grows has %d members, and then %d", members, count)
			}
		}
	})
}

// lengthIn returns an integer reply, or the length of an array.
func lengthIn(r *epochRig, reply command.Reply) int {
	header, _, _ := strings.Cut(string(reply.Append(nil, proto.RESP2)), "\r\n")
	n, err := strconv.Atoi(header[1:])
	if err != nil {
		r.t.Fatal(err)
	}
	return n
}

// With two owners, R = 2 meets W = 1.
func TestTwoOwnersTakeNoLease(t *testing.T) {
	t.Parallel()
	bubble(t, 2, Options{}, func(r *rig) {
		do, leader := r.client(), r.nodes[r.list("k").Owners[0]]
		for range 3 {
			do(leader, "INCR k")
			time.Sleep(time.Second)
		}
		if s := leader.Stats(); s.Writes != 3 || s.LeasedReads != 0 {
			t.Errorf("%d writes, %d under a lease", s.Writes, s.LeasedReads)
		}
	})
}

// neighbour returns a key in another slot of the ticket's leader.
func (r *epochRig) neighbour() string { return r.keyLedBy(r.leader) }

// peekLocked returns the length of the stub, which it reads in a two-phase commit.
func (r *epochRig) peekLocked(n *node) string { return r.inTwoPhases(n, "strlen "+stub) }

// copyToAnotherSlot reads the stub, and has its only write in another slot.
func (r *epochRig) copyToAnotherSlot(n *node) string {
	return r.inTwoPhases(n, "incr "+r.neighbour(), "strlen "+stub)
}

// A node whose clients write without a leader makes no promise, so those writes wait for nobody. Leases return after them.
func TestLeaderlessWritesWaitForNoHolder(t *testing.T) {
	t.Parallel()
	withEpochs(t, 3, func(r *epochRig) {
		r.second.write(put(stub, "first"))
		for range 3 {
			time.Sleep(time.Second)
			if r.messagesFor(r.leader, "INCRBY "+ticket+" 0", ":1", peer.KindRead) == 0 {
				t.Fatal("the leader has a lease")
			}
		}
		r.setFate(func(_, to string, _ uint8) fate { return fate{loseRequest: to == r.leader.name} })
		began := time.Now()
		if err := r.second.write(put(stub, "second"))[0].Err; err != nil || time.Since(began) > 5*time.Millisecond {
			t.Errorf("beside a frozen leader: %v, after %v", err, time.Since(began))
		}
		r.setFate(nil)
		time.Sleep(time.Minute)
		r.messagesFor(r.leader, "INCRBY "+ticket+" 0", ":1")
		if r.messagesFor(r.leader, "APPEND "+stub+" !", ":7", peer.KindRead) == 0 {
			t.Error("the leader has a lease on a slot in which it lacks a write")
		}
		time.Sleep(time.Second)
		r.messagesFor(r.leader, "APPEND "+stub+" !", ":8")
		if r.messagesFor(r.leader, "APPEND "+stub+" !", ":9", peer.KindRead) != 0 {
			t.Error("the lease has not returned")
		}
	})
}

// Only the first update of a leader that is cut off runs. The next ones wait for their reads, and so stay certain.
func TestSilenceSuspendsTheLease(t *testing.T) {
	t.Parallel()
	withEpochs(t, 3, func(r *epochRig) {
		r.setFate(func(from, _ string, _ uint8) fate { return fate{loseRequest: from == r.leader.name} })
		first := r.begin((*epochRig).draw, r.leader)
		second := r.begin((*epochRig).draw, r.leader)
		<-first
		if got := <-second; text(r.leader.holds(ticket)) != "1" || !strings.Contains(got, "NOQUORUM") {
			t.Errorf("the leader has %s, and the second client gets %q", text(r.leader.holds(ticket)), got)
		}
	})
}

// Only a prober can say that the holder has failed, and not the writer (rule 9 of package commitpoint).
func TestLeaderlessWriteWaitsUntilTheHolderIsAbsent(t *testing.T) {
	t.Parallel()
	withEpochs(t, 3, func(r *epochRig) {
		r.setFate(func(_, to string, _ uint8) fate { return fate{loseRequest: to == r.leader.name} })
		written := make(chan error, 1)
		go func() { written <- r.second.write(put(ticket, "10"))[0].Err }()
		if time.Sleep(peer.SuspectAfter); len(written) > 0 {
			t.Error("the write has not waited")
		}
		r.whileAbsent(r.leader, func() { r.want("the write", fmt.Sprint(<-written), "<nil>") })
		r.setFate(nil)
		r.want("the holder's next client", r.draw(r.third), ":11")
	})
}

// A holder that can be reached may still use its lease, unless all other members have revoked its epoch.
func TestWriteIsUncertainWithoutRelease(t *testing.T) {
	t.Parallel()
	withEpochs(t, 3, func(r *epochRig) {
		r.setFate(func(_, to string, kind uint8) fate {
			return fate{loseRequest: to == r.leader.name || kind == peer.KindLeadership}
		})
		if err := r.second.write(put(ticket, "10"))[0].Err; err == nil {
			t.Error("the write is acknowledged")
		}
		r.setFate(nil)
	})
}

// With LeaseReads the leader answers by itself, and nobody writes around it before that has ended.
func TestLeaseReads(t *testing.T) {
	t.Parallel()
	bubble(t, 3, Options{LeaseReads: true}, func(base *rig) {
		r := newEpochRig(base)
		time.Sleep(time.Second)
		r.messagesFor(r.leader, "STRLEN "+ticket, ":1")
		began := time.Now()
		r.want("the leader's client", r.do(r.leader, "STRLEN "+ticket), ":1")
		if time.Since(began) > 0 {
			t.Errorf("the read has taken %v", time.Since(began))
		}
		r.whileAbsent(r.leader, func() {
			r.want("the next leader's client", r.do(r.second, "APPEND "+ticket+" 0"), ":2")
		})
		if waited := time.Since(began); waited > 2*driver.ReadLease {
			t.Errorf("the failover has taken %v", waited)
		}
		r.want("the leader's client", r.do(r.leader, "STRLEN "+ticket), ":2")
	})
}
