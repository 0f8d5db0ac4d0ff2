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
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/ring/peer"
)

// crowd is how many clients send commands at the same time.
const crowd = 60

// send runs a client's pipeline as the server does, and returns the replies, without line ends.
func (r *reader) send(ctx context.Context, n *node, protocol int, lines ...string) string {
	p := r.plan(n, protocol, lines...)
	defer p.Reset()
	p.RunBounded(ctx)
	var out []byte
	for i := range p.Calls {
		c := &p.Calls[i]
		for c.Err == quorum.ErrDeferred {
			p.Resume(ctx)
		}
		if c.Err != nil {
			out = proto.AppendError(out, c.Err.Error())
		} else {
			out = c.Reply.Append(out, protocol)
		}
	}
	return strings.Join(strings.Fields(string(out)), " ")
}

// together runs a crowd of clients, which all become ready at the same moment.
func together(client func(i int)) {
	var clients sync.WaitGroup
	for i := range crowd {
		clients.Go(func() {
			time.Sleep(time.Millisecond)
			client(i)
		})
	}
	clients.Wait()
}

// untilShared repeats a round of a crowd's commands until one has needed at most half as many
// messages of a kind as there are clients. Who shares a batch is up to Go's scheduler.
func (r *rig) untilShared(kind uint8, round func()) {
	r.t.Helper()
	for range 500 {
		r.count(kind)
		if round(); r.count(kind) <= crowd/2 {
			return
		}
	}
	r.t.Errorf("concurrent clients do not share messages of kind %d", kind)
}

// Clients share messages, and each gets its own replies, in its order and its protocol.
func TestClientsShareMessages(t *testing.T) {
	t.Parallel()
	bubble(t, 3, Options{}, func(rig *rig) {
		r, n, round := rig.reader(), rig.follower("{k}"), 0
		expect := func(i int, want string, lines ...string) {
			if got := r.send(context.Background(), n, proto.RESP2+i%2, lines...); got != want {
				t.Errorf("%q: %q, want %q", lines, got, want)
			}
		}
		null := [...]string{"$-1", "_"}
		r.untilShared(peer.KindApply, func() {
			together(func(i int) { expect(i, "+OK +OK", fmt.Sprintf("SET s%d old", i), fmt.Sprintf("SET s%d v%02d", i, i)) })
		})
		r.untilShared(peer.KindRead, func() {
			together(func(i int) { expect(i, fmt.Sprintf("$3 v%02d %s", i, null[i%2]), fmt.Sprint("GET s", i), "GET none") })
		})
		r.untilShared(peer.KindExec, func() {
			round++
			together(func(i int) {
				want := fmt.Sprintf(":%d :%d %s", round*(i+1)-1, round*(i+1), null[i%2])
				expect(i, want, fmt.Sprintf("INCRBY {k}%d %d", i, i), fmt.Sprintf("INCR {k}%d", i), "LPOP {k}none")
			})
		})
	})
}

// A lone request takes one round trip, even beside a request that hangs.
func TestLoneRequestDoesNotWait(t *testing.T) {
	t.Parallel()
	bubble(t, 3, Options{}, func(rig *rig) {
		r, n := rig.reader(), rig.nodes[rig.list("k").Owners[0]]
		setOther := "SET " + r.keyLedBy(n) + " v" // a write would wait for a held one in its own slot
		for _, line := range []string{"SET k v", setOther} {
			r.send(context.Background(), n, proto.RESP2, line) // acquires the leadership
		}
		for line, slow := range map[string]string{"SET k v": setOther, "GET k": "GET k"} {
			var hanging sync.WaitGroup
			r.setFate(func(string, string, uint8) fate { return fate{delay: 100 * time.Millisecond} })
			hanging.Go(func() { r.send(context.Background(), n, proto.RESP2, slow) })
			time.Sleep(time.Microsecond)
			r.setFate(nil)
			began := time.Now()
			if got := r.send(context.Background(), n, proto.RESP2, line); got[0] == '-' || time.Since(began) != 2*time.Millisecond {
				t.Errorf("%s: %q after %v", line, got, time.Since(began))
			}
			hanging.Wait()
			time.Sleep(time.Second)
		}
	})
}

// A frozen node delays only the requests that need it: as their leader, or for their quorum.
func TestFrozenNodeDelaysOnlyItsRequests(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{3, 5} {
		bubble(t, nodes, Options{}, func(rig *rig) {
			r, n := rig.reader(), rig.nodes["n1"]
			const frozen = "n2"
			together(func(i int) { r.send(context.Background(), n, proto.RESP2, fmt.Sprint("INCR k", i)) })
			r.setFate(func(from, to string, _ uint8) fate { return fate{loseRequest: from == frozen || to == frozen} })
			together(func(i int) {
				name := fmt.Sprint("k", i)
				owners := r.list(name).Owners
				line, needed := "DPUT "+name+" v W 3", slices.Contains(owners, frozen)
				switch everyNodeOwns := nodes == 3; i % 4 {
				case 0:
					line, needed = "SET "+name+" v", needed && (!everyNodeOwns || owners[0] == frozen)
				case 1, 2: // forwarded by an owner, it needs no read at its leader
					line, needed = "INCR "+name, needed && (!everyNodeOwns || owners[0] != "n3")
				}
				began := time.Now()
				if got := r.send(context.Background(), n, proto.RESP2, line); !needed && (got[0] == '-' || time.Since(began) > 10*time.Millisecond) {
					t.Errorf("%s, owned by %v: %q after %v", line, owners, got, time.Since(began))
				}
			})
			r.setFate(nil)
		})
	}
}

// A slot lock delays only the writes to its slot, at its leader and at a node that forwards them.
func TestLockDelaysOnlyItsSlot(t *testing.T) {
	t.Parallel()
	bubble(t, 3, Options{}, func(rig *rig) {
		r := rig.reader()
		const locked = "{t}a" // by holdLock
		leader, other, _ := r.ownersOf(locked)
		var keys []string
		for i := 0; len(keys) < crowd; i++ {
			if name := fmt.Sprint("k", i); r.list(name).Owners[0] == leader.name && key(name).Slot != key(locked).Slot {
				keys = append(keys, name)
			}
		}
		keys[crowd/3], keys[crowd/2] = locked, locked
		const held, rounds = route.DefaultTimeout / 2, 10
		for round := range rounds {
			var script sync.WaitGroup
			script.Go(func() {
				if _, err := r.holdLock(leader, func(int) { time.Sleep(held) }); err != nil {
					t.Error(err)
				}
			})
			time.Sleep(held / 4)
			together(func(i int) {
				began := time.Now()
				got := r.send(context.Background(), []*node{leader, other}[round%2], proto.RESP2, "INCR "+keys[i])
				if waited := time.Since(began) > held/2; got[0] != ':' || waited != (keys[i] == locked) {
					t.Errorf("INCR %s: %q after %v", keys[i], got, time.Since(began))
				}
			})
			script.Wait()
		}
		if sum, free := r.number(other, locked), r.number(other, keys[0]); sum != 3*rounds || free != rounds {
			t.Errorf("after %d rounds the counters are %d and %d", rounds, sum, free)
		}
	})
}

// A client whose context has ended fails nobody else.
func TestCanceledClientFailsAlone(t *testing.T) {
	t.Parallel()
	bubble(t, 3, Options{}, func(rig *rig) {
		r, n := rig.reader(), rig.nodes["n1"]
		canceled, cancel := context.WithCancel(context.Background())
		cancel()
		for _, command := range []string{"INCR", "GET"} {
			together(func(i int) {
				ctx := []context.Context{canceled, context.Background()}[i%2]
				if got := r.send(ctx, n, proto.RESP2, fmt.Sprint(command, " k", i)); ctx != canceled && got[0] == '-' {
					t.Errorf("%s: %s", command, got)
				}
			})
		}
	})
}

// A full disk refuses a whole message if one of its cells takes space. So deletes, which must still
// work, share no message with other clients' writes.
func TestDeleteOnFullDisksSharesNoRefusal(t *testing.T) {
	t.Parallel()
	bubble(t, 3, Options{}, func(rig *rig) {
		r, ctx := rig.reader(), context.Background()
		const rounds = 6
		leader, second, third := r.ownersOf("{t}")
		together(func(i int) {
			for round := range rounds {
				r.send(ctx, leader, proto.RESP2, fmt.Sprintf("SET {t}%d.%d v", round, i))
			}
		})
		r.setFull(second.name, true)
		r.setFull(third.name, true)
		for round := range rounds {
			n := []*node{leader, second}[round%2]
			together(func(i int) {
				if i%2 == 0 {
					r.send(ctx, n, proto.RESP2, fmt.Sprintf("APPEND {t}%d.%d more", round, i))
				} else if got := r.send(ctx, n, proto.RESP2, fmt.Sprintf("GETDEL {t}%d.%d", round, i)); got != "$1 v" {
					t.Errorf("GETDEL at %s: %s", n.name, got)
				}
			})
			time.Sleep(time.Minute)
		}
	})
}

// A forwarded command with a quorum of its own does not delay those that need fewer nodes.
func TestForwardedQuorumDelaysOnlyItself(t *testing.T) {
	t.Parallel()
	bubble(t, 5, Options{}, func(rig *rig) {
		r, ctx := rig.reader(), context.Background()
		n, p := rig.outsider("{t}")
		to, err := n.Route(key("{t}").Slot, command.RMW)
		if err != nil {
			t.Fatal(err)
		}
		r.send(ctx, n, proto.RESP2, "SET {t} v") // acquires the leadership
		frozen := p.Owners[(slices.Index(p.Owners, to)+1)%len(p.Owners)]
		delay := roundTrip / 2
		r.setFate(func(from, to string, _ uint8) fate {
			delay++ // the copies keep their order, as on a connection: a member refuses one that has overtaken another
			return fate{delay: delay, loseRequest: from == frozen || to == frozen}
		})
		together(func(i int) {
			if i%2 == 0 {
				r.send(ctx, n, proto.RESP2, fmt.Sprintf("DPUT {t}%d v W 3", i))
				return
			}
			began := time.Now()
			if got := r.send(ctx, n, proto.RESP2, fmt.Sprintf("SET {t}%d v", i)); got != "+OK" || time.Since(began) > 10*time.Millisecond {
				t.Errorf("SET: %q after %v", got, time.Since(began))
			}
		})
		r.setFate(nil)
	})
}
