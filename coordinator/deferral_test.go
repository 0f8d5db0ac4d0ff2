package coordinator

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/coordinator/txn"
	"github.com/dynaring/dynaring/storage/testenv"
)

// A pipeline that reads and writes large values holds a few of them at a time. Each write runs once, and
// the commands on a key keep their order.
func TestLargeWritesAreDeferred(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	const size, keys, commands, mostHeld = 500_000, 6, 80, 4 * quorum.ReadBudget
	bubble(t, 4, Options{}, func(rig *rig) {
		r, random := rig.reader(), rand.New(rand.NewPCG(1, 2))
		values := make([]string, keys)
		for k := range values {
			values[k] = strings.Repeat("v", size)
			r.whole(proto.RESP2, fmt.Sprintf("SET {t}%d %s", k, values[k]))
		}
		for _, n := range []*node{r.owner, r.nodes[r.list("{t}").Owners[1]], r.outsider} {
			for _, read := range []string{"GET", "GETEX"} {
				var lines []string
				var lengths []int
				for range commands {
					k := random.IntN(keys)
					line := fmt.Sprintf("%s {t}%d", read, k)
					if random.IntN(4) == 0 {
						line, values[k] = fmt.Sprintf("APPEND {t}%d x", k), values[k]+"x"
					}
					lines, lengths = append(lines, line), append(lengths, len(values[k]))
				}
				p := r.plan(n, proto.RESP2, lines...)
				p.RunBounded(context.Background())
				for i, want := range lengths {
					for p.Calls[i].Err == quorum.ErrDeferred {
						p.Resume(context.Background())
					}
					if held := p.replyBytes(); held > mostHeld {
						t.Fatalf("%s at %s: %d bytes of replies at a time", read, n.name, held)
					}
					if got, _ := p.Calls[i].Reply.Decoded(); got.Int() != int64(want) && len(got.Bytes()) != want {
						t.Fatalf("%s at %s: %d, or %d bytes, want %d: %v", lines[i], n.name, got.Int(), len(got.Bytes()), want, p.Calls[i].Failed())
					}
				}
			}
		}
	})
}

// A leader that commits many slots at once defers whole slots, and writes each of them once.
func TestLargeSlotsAreDeferredWhole(t *testing.T) {
	t.Parallel()
	const size, slots = 1_000_000, 12
	bubble(t, 1, Options{}, func(rig *rig) {
		r := rig.reader()
		var lines []string
		for i := range slots {
			lines = append(lines, fmt.Sprintf("SETRANGE k%d %d x", i, size), fmt.Sprintf("APPEND k%d y", i))
		}
		p, cluster := r.plan(r.owner, proto.RESP2, lines...), &deferralSpy{Cluster: r.owner.Coordinator}
		p.Cluster = cluster
		(*executor)(p).RunAsLeader(context.Background(), txn.BySlot(p.Calls))
		for i := range p.Calls {
			if c := &p.Calls[i]; c.Err != nil || c.Reply.Int() != int64(size+1+i%2) {
				t.Errorf("%s: %d, %v", lines[i], c.Reply.Int(), c.Err)
			}
		}
		if cluster.deferred == 0 || cluster.torn {
			t.Errorf("%d writes were deferred; a slot was divided: %v", cluster.deferred, cluster.torn)
		}
	})
}

// deferralSpy watches which writes a cluster defers.
type deferralSpy struct {
	Cluster
	deferred int
	torn     bool
}

func (s *deferralSpy) WriteTxn(ctx context.Context, req quorum.Request, ops []quorum.Write) {
	s.Cluster.WriteTxn(ctx, req, ops)
	for i := range ops {
		if ops[i].Err == quorum.ErrDeferred {
			s.deferred++
		}
		s.torn = s.torn || i > 0 && ops[i].Update.Key.Slot == ops[i-1].Update.Key.Slot && ops[i].Err != ops[i-1].Err
	}
}
