package coordinator

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/version"
)

// slow delays requests that carry values for longer than the time limit of a small request.
func slow(_, _ string, kind uint8) fate {
	if kind == peer.KindApply || kind == peer.KindExec {
		return fate{delay: route.DefaultTimeout * 6 / 10} // each way
	}
	return fate{}
}

// The time limit of a request grows with its size: a large value is not uncertain because
// its bytes take their time.
func TestLargeWriteHasItsTime(t *testing.T) {
	large := strings.Repeat("v", 6<<20)
	bubble(t, 3, Options{}, func(r *rig) {
		r.setFate(slow)
		n := r.nodes["n1"]
		var u *route.UncertainError
		if w := n.write(put("small", "v")); !errors.As(w[0].Err, &u) {
			t.Fatal(w[0].Err)
		}
		if w := n.write(put("large", large)); w[0].Err != nil {
			t.Fatal(w[0].Err)
		}
	})
	bubble(t, 5, Options{}, func(r *rig) { // forwarded, too
		out, _ := r.outsider("k")
		r.setFate(slow)
		if _, err := out.set("k", large); err != nil {
			t.Fatal(err)
		}
	})
}

// One owner's refusal decides that W is missed, but not how many nodes have the write.
func TestUncertainCountsAfterRefusal(t *testing.T) {
	bubble(t, 3, Options{}, func(r *rig) {
		r.setFate(only("n2", peer.KindApply, fate{refuse: peer.ErrOverloaded}))
		op := put("k", "v")
		op.W = 3
		began := time.Now()
		w := r.nodes["n1"].write(op)
		var u *route.UncertainError
		if !errors.As(w[0].Err, &u) || u.K != 2 || u.W != 3 {
			t.Fatal(w[0].Err)
		}
		if took := time.Since(began); took > route.DefaultTimeout/2 {
			t.Fatalf("took %v: nobody was left to be waited for", took)
		}
	})
}

// A small write to a cell with a large value gets that value's time, because every owner
// reads and stores the whole cell.
func TestSmallWriteToLargeCellHasItsTime(t *testing.T) {
	bubble(t, 3, Options{}, func(r *rig) {
		n := r.nodes["n1"]
		if w := n.write(put("k", strings.Repeat("v", 6<<20))); w[0].Err != nil {
			t.Fatal(w[0].Err)
		}
		time.Sleep(time.Second)
		r.setFate(func(string, string, uint8) fate { return fate{delay: route.DefaultTimeout * 6 / 10} })
		if _, err := n.read("k", 3); err != nil {
			t.Fatal(err)
		}
		sibling := put("k", "s")
		changeOf(sibling.Update).Context = &version.Context{}
		if w := n.write(sibling); w[0].Err != nil {
			t.Fatal(w[0].Err)
		}
		r.setFate(func(_, _ string, kind uint8) fate {
			if kind == peer.KindRead {
				return fate{delay: route.DefaultTimeout * 6 / 10}
			}
			return fate{}
		})
		if w := n.write(quorum.Write{Read: quorum.QuorumRead, Update: replica.Update{Key: key("k"), Operation: &always{Kind: replica.Delete}}}); w[0].Err != nil {
			t.Fatal(w[0].Err)
		}
	})
}

// A command that needs all of several large sets reads them at once.
func TestLargeSetsAreReadTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		withRig(t, 3, Options{}, &rig{noCache: true}, func(r *rig) {
			do, n := r.client(), r.nodes["n1"]
			for _, key := range []string{"a", "b"} {
				var members strings.Builder
				for i := range 5000 {
					fmt.Fprintf(&members, " %s%0100d", key, i)
				}
				if got := do(n, "SADD "+key+members.String()); got != ":5000" {
					t.Fatal(got)
				}
			}
			time.Sleep(10 * time.Second) // it is in tables now
			took := func(line string) time.Duration {
				n.disk.setRead(time.Millisecond)
				defer n.disk.setRead(0)
				began := time.Now()
				do(n, line)
				return time.Since(began)
			}
			one := max(took("SINTER a"), took("SINTER b"))
			if both := took("SINTER a b"); one == 0 || both > one*3/2 {
				t.Errorf("one takes %v, both take %v", one, both)
			}
		})
	})
}

// OBJECT ENCODING of a large collection does not read all of it.
func TestEncodingOfLargeSet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		withRig(t, 3, Options{}, &rig{noCache: true}, func(r *rig) {
			do, n := r.client(), r.nodes["n1"]
			var members strings.Builder
			for i := range 8000 {
				fmt.Fprintf(&members, " %0100d", i)
			}
			if got := do(n, "SADD k"+members.String()); got != ":8000" {
				t.Fatal(got)
			}
			time.Sleep(10 * time.Second) // it is in tables now
			took := func(line, want string) time.Duration {
				n.disk.setRead(time.Millisecond)
				defer n.disk.setRead(0)
				began := time.Now()
				if got := do(n, line); !strings.Contains(got, want) {
					t.Errorf("%s answers %.100q", line, got)
				}
				return time.Since(began)
			}
			if all, encoding := took("SMEMBERS k", "0"), took("object|encoding - k", "hashtable"); encoding > all/4 {
				t.Errorf("all members take %v, the encoding %v", all, encoding)
			}
		})
	})
}
