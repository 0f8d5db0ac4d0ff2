package coordinator

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/testenv"
)

var streamID = regexp.MustCompile(`\d+-\d+`)

// Both sides of a network partition add to a stream, and read it as consumers of one group. No
// id is made twice, and in the end the group has got every entry, also if the stream is large.
func TestGroupAcrossPartition(t *testing.T) {
	t.Parallel()
	for _, length := range []int{1, 300} {
		bubble(t, 5, Options{}, func(r *rig) {
			do := r.client()
			var added, got []string
			add := func(n *node) {
				for range 10 {
					id := strings.Fields(do(n, "XADD s * e "+strings.Repeat("x", length)))
					if len(id) != 2 || slices.Contains(added, id[1]) {
						t.Fatalf("%s answers %q", n.name, id)
					}
					added = append(added, id[1])
				}
			}
			read := func(n *node, count int) int {
				ids := streamID.FindAllString(do(n, fmt.Sprintf("XREADGROUP GROUP g %s COUNT %d STREAMS s >", n.name, count)), -1)
				got = append(got, ids...)
				return len(ids)
			}
			do(r.nodes["n1"], "XGROUP CREATE s g 0 MKSTREAM")
			for i := range 5 {
				add(r.nodes[r.names[i]])
			}
			read(r.nodes["n2"], 25)
			r.halves(true)
			for range 4 {
				for _, name := range []string{"n1", "n4"} {
					add(r.nodes[name])
					read(r.nodes[name], 15)
				}
			}
			r.halves(false)
			r.calm()
			r.converge("s")
			for read(r.nodes["n3"], 7) > 0 {
			}
			for _, id := range added {
				if !slices.Contains(got, id) {
					t.Errorf("the group never got %s", id)
				}
			}
			if all := streamID.FindAllString(do(r.nodes["n5"], "XRANGE s - +"), -1); len(all) != len(added) {
				t.Errorf("%d entries are there, and not %d", len(all), len(added))
			}
		})
	}
}

// While all nodes work, consumers at all of them get each entry once, and wait for those that
// are to come.
func TestConsumersShareEntries(t *testing.T) {
	t.Parallel()
	bubble(t, 5, Options{}, func(r *rig) {
		do := r.client()
		do(r.nodes["n1"], "XGROUP CREATE s g $ MKSTREAM")
		var all []*waiting
		for i := range 10 {
			all = append(all, r.wait(r.nodes[r.names[i%5]], "XREADGROUP GROUP g c COUNT 1 BLOCK 0 STREAMS s >"))
		}
		r.calm()
		for i := range 10 {
			do(r.nodes[r.names[i%5]], fmt.Sprintf("XADD s %d-1 e v", i+1))
			r.calm()
			if c := all[i]; !strings.Contains(c.got(), fmt.Sprintf(" %d-1 ", i+1)) {
				t.Errorf("the client that came as number %d got %q", i, c.got())
			}
		}
	})
}

// A client that is blocked in XREADGROUP CLAIM gets a pending entry once that is idle enough, also
// if the entry was delivered after the wait began.
func TestClaimWaitsForIdleEntry(t *testing.T) {
	t.Parallel()
	bubble(t, 5, Options{}, func(r *rig) {
		do := r.client()
		do(r.nodes["n1"], "XGROUP CREATE s g $ MKSTREAM")
		first := r.wait(r.nodes["n2"], "XREADGROUP GROUP g first BLOCK 0 STREAMS s >")
		r.calm()
		c := r.wait(r.nodes["n3"], "XREADGROUP GROUP g second CLAIM 60000 BLOCK 0 STREAMS s >")
		time.Sleep(30 * time.Second)
		do(r.nodes["n1"], "XADD s 1-1 e v")
		<-first.gone
		<-c.gone
		if !strings.Contains(c.got(), " 1-1 ") || c.after < 90*time.Second || c.after > 91*time.Second || c.tries.Load() > 5 {
			t.Errorf("got %q after %v and %d tries, want the entry after 90s", c.got(), c.after, c.tries.Load())
		}
	})
}

// A large stream that has expired begins anew, and counts only its new entries.
func TestStreamBeginsAnew(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	bubble(t, 3, Options{}, func(r *rig) {
		do := r.client()
		for life := range 4 {
			for range 100 {
				do(r.nodes["n1"], "XADD s * e "+strings.Repeat("x", 200))
			}
			do(r.nodes["n1"], "XGROUP CREATE s g 0")
			do(r.nodes["n2"], "XREADGROUP GROUP g c COUNT 20 STREAMS s >")
			if got := do(r.nodes["n3"], "XLEN s"); got != ":100" {
				t.Errorf("in life %d it has %s entries", life, got)
			}
			do(r.nodes["n1"], "PEXPIRE s 50")
			time.Sleep(100 * time.Millisecond)
		}
	})
}

// Entries to which clients on both sides of a network partition have given the same id are
// siblings, also if the stream is large.
func TestOneIDAcrossPartition(t *testing.T) {
	t.Parallel()
	for _, length := range []int{1, 300} {
		bubble(t, 5, Options{}, func(r *rig) {
			do := r.client()
			for i := range 70 {
				do(r.nodes["n1"], fmt.Sprintf("XADD s 1-%d e %s", i, strings.Repeat("x", length)))
			}
			r.calm()
			r.halves(true)
			for _, name := range []string{"n1", "n4"} {
				if got := do(r.nodes[name], "XADD s 2-1 by "+name); !strings.Contains(got, "2-1") {
					t.Fatalf("%s answers %q", name, got)
				}
				time.Sleep(time.Second)
			}
			r.halves(false)
			r.calm()
			r.converge("s")
			for _, n := range r.nodes {
				if got := do(n, "XRANGE s 2 +"); strings.Contains(got, "n1") || !strings.Contains(got, "n4") {
					t.Errorf("XRANGE at %s: %s", n.name, got)
				}
				if got := do(n, "DGET s ID 2-1"); !strings.Contains(got, "by $2 n1") || !strings.Contains(got, "by $2 n4") {
					t.Errorf("DGET at %s: %s", n.name, got)
				}
			}
		})
	}
}

// halves partitions n1 and n2 from the other nodes, or heals that.
func (r *rig) halves(apart bool) {
	for _, a := range r.names[:2] {
		for _, b := range r.names[2:] {
			r.cut(a, b, apart)
			r.cut(b, a, apart)
		}
	}
}

// The retry of an uncertain XADD IDMP is acknowledged only when W nodes have the entry and its
// idempotent ID. It adds no second entry, and a group gets the entry once.
func TestRetryReplicatesUncertainEntry(t *testing.T) {
	t.Parallel()
	for _, length := range []int{1, 300} {
		bubble(t, 3, Options{}, func(r *rig) {
			do, owners := r.client(), r.list("s").Owners
			leader, successor := r.nodes[owners[0]], r.nodes[owners[1]]
			do(leader, "XGROUP CREATE s g 0 MKSTREAM")
			const earlier = 200
			for range earlier {
				do(leader, "XADD s * e "+strings.Repeat("x", length))
			}
			do(leader, "XREADGROUP GROUP g c NOACK STREAMS s >")
			r.calm()

			const message = "XADD s IDMP producer 1 * e v"
			r.setFate(func(_, _ string, kind uint8) fate {
				// The leader would settle a lost copy, and know that nothing is stored.
				return fate{loseRequest: kind == peer.KindSettle, loseReply: kind == peer.KindApply}
			})
			if got := do(leader, message); !strings.HasPrefix(got, "UNCERTAIN") {
				t.Fatalf("the first attempt got %q", got)
			}
			r.setFate(nil)
			id := streamID.FindString(do(leader, message))
			r.setDown(leader.name, true)

			if got := do(successor, "XLEN s"); got != fmt.Sprint(":", earlier+1) {
				t.Errorf("without the leader, XLEN is %s", got)
			}
			if got := do(successor, "XREADGROUP GROUP g c STREAMS s >"); streamID.FindString(got) != id {
				t.Errorf("the group got %q, want %s", got, id)
			}
			if got := do(successor, message); streamID.FindString(got) != id {
				t.Errorf("the next retry got %q, want %s", got, id)
			}
			r.setDown(leader.name, false)
			r.calm()
			if got := do(leader, "XREADGROUP GROUP g c STREAMS s >"); streamID.MatchString(got) {
				t.Errorf("the group got %q again", got)
			}
		})
	}
}

// A short stream is never much longer than its approximate MAXLEN.
func TestShortStreamStaysShort(t *testing.T) {
	t.Parallel()
	bubble(t, 1, Options{}, func(r *rig) {
		do, n := r.client(), r.nodes["n1"]
		for added := 1; added <= 250; added++ {
			do(n, "XADD events MAXLEN ~ 20 * f v")
			if length, _ := strconv.Atoi(do(n, "XLEN events")[1:]); length < min(added, 20) || length >= 40 {
				t.Fatalf("%d of %d entries are left", length, added)
			}
		}
	})
}
