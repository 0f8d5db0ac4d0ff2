package coordinator

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/testenv"
)

// siblingUser has the clients of the key k, or of one of its fields.
type siblingUser struct {
	*rig
	do       func(n *node, line string) string
	field    string // the option
	step     int
	contexts [3]string // of each client, as an option
	longest  int       // of all contexts
}

// send returns the strings in the reply of the at-th node.
func (u *siblingUser) send(at int, line string) []string {
	u.t.Helper()
	reply := u.do(u.nodes[u.names[at%3]], line)
	if !strings.Contains("$*+:", reply[:1]) {
		u.t.Fatalf("step %d: %.80s: %s", u.step, line, reply)
	}
	return slices.DeleteFunc(strings.Fields(reply), func(word string) bool { return word[0] == '$' || word[0] == '*' })
}

func (u *siblingUser) keepContext(client int, reply []string) (values []string) {
	if len(reply) == 0 {
		return nil
	}
	u.contexts[client], u.longest = " CONTEXT "+reply[0], max(u.longest, len(reply[0]))
	return slices.Sorted(slices.Values(reply[1:]))
}

func (u *siblingUser) get(client, at int) []string {
	return u.keepContext(client, u.send(at, "DGET k"+u.field))
}

func (u *siblingUser) put(client, at int) {
	u.keepContext(client, u.send(at, fmt.Sprint("DPUT k ", client, "@", u.step, u.field, u.contexts[client])))
}

func (u *siblingUser) putBlind(client, at int) {
	u.contexts[client] = ""
	u.put(client, at)
}

// skipCounters drops a neighbour of k at a node, which raises the slot's floor.
func (u *siblingUser) skipCounters(at int) {
	for range 3 {
		u.send(at, "DPUT {k}other v")
	}
	synctest.Wait()
	for _, n := range u.nodes {
		n.replica.Drop(&replica.DropBatch{Cells: []wire.KeyedCell{{Key: key("{k}other"), Cell: n.holds("{k}other")}}})
	}
}

// The long level takes each pattern to a key's ten-thousandth use.
func TestContextsAndCellsStaySmall(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	steps := 400
	if testenv.IsLong() {
		steps = 10_000
	}
	for _, p := range []struct {
		name, field string
		left        string // the clients whose last values are the siblings in the end
		use         func(u *siblingUser, i int)
	}{
		{"changing nodes", "", "0", func(u *siblingUser, i int) { u.get(0, i); u.put(0, i/2) }},
		{"interleaved readers", "", "01", func(u *siblingUser, i int) { u.get(0, i); u.get(1, 0); u.put(0, i); u.put(1, 0) }},
		{"own contexts", "", "01", func(u *siblingUser, _ int) { u.put(0, 0); u.put(1, 0) }},
		{"own contexts at changing nodes", "", "012", func(u *siblingUser, i int) { u.put(0, i); u.put(1, i/2); u.put(2, i/5) }},
		{"own context beside a reader", "", "01", func(u *siblingUser, i int) { u.get(1, i); u.put(1, i); u.put(0, i) }},
		{"own context beside SET", "", "01", func(u *siblingUser, i int) { u.send(i, fmt.Sprint("SET k 1@", i)); u.put(0, i) }},
		{"blind writes, resolved", "", "1", func(u *siblingUser, i int) {
			if u.putBlind(0, i); i%20 == 0 {
				u.get(1, i)
				u.put(1, i)
			}
		}},
		{"blind writes that expire", "", "0", func(u *siblingUser, i int) {
			time.Sleep(200 * time.Millisecond)
			u.keepContext(0, u.send(i, fmt.Sprint("DPUT k 0@", i, " PX 100")))
		}},
		{"delete and recreate", "", "", func(u *siblingUser, i int) { u.putBlind(0, i); u.send(i/2, "DDEL k"+u.contexts[0]) }},
		{"DEL and recreate", "", "0", func(u *siblingUser, i int) { u.send(i, "DEL k"); u.put(0, i) }},
		{"crashes", "", "01", func(u *siblingUser, i int) {
			if i%7 == 0 {
				if _, err := u.nodes[u.names[i%3]].store.NextIncarnation(); err != nil {
					u.t.Fatal(err)
				}
			}
			u.put(0, i)
			u.put(1, i)
		}},
		{"other keys", "", "1", func(u *siblingUser, i int) { u.skipCounters(0); u.putBlind(0, 0); u.get(1, 1); u.put(1, 1) }},
		{"own contexts of a field", " FIELD f", "01", func(u *siblingUser, i int) { u.put(0, i); u.put(1, i) }},
		{"other fields", " FIELD f", "0", func(u *siblingUser, i int) { u.send(i, "HINCRBY k n 1"); u.put(0, i) }},
	} {
		t.Run(p.name, func(t *testing.T) {
			uncached(t, 3, func(r *rig) {
				u, largest := &siblingUser{rig: r, do: r.client(), field: p.field}, 0
				for u.step = 1; u.step <= steps; u.step++ {
					p.use(u, u.step)
					synctest.Wait()
					largest = max(largest, r.nodes["n1"].holds("k").Size())
				}
				var want []string
				for _, client := range p.left {
					want = append(want, fmt.Sprintf("%c@%d", client, steps))
				}
				t.Logf("contexts have up to %d bytes, and cells %d", u.longest, largest)
				if got := u.get(0, 0); !slices.Equal(got, want) || u.longest > 512 || largest > 4096 {
					t.Errorf("that is too much, or the siblings %v are not %v", got, want)
				}
			})
		})
	}
}

// A replica that misses all writes of one client but the first must never be left without a value of that client.
func TestCompactionCarriesReplacements(t *testing.T) {
	t.Parallel()
	for _, field := range []string{"", " FIELD f"} {
		bubble(t, 3, Options{}, func(r *rig) {
			leader, _, third := r.ownersOf("k")
			u, at := &siblingUser{rig: r, do: r.client(), field: field}, slices.Index(r.names, leader.name)
			u.keepContext(2, u.send(at, "DPUT k 2"+strings.Repeat("v", 20<<10)+field)) // so that writes travel as deltas
			for ; u.step < 40; u.step++ {
				r.setFate(func(_, to string, kind uint8) fate {
					if to == third.name && kind == peer.KindApply && u.step > 0 {
						return fate{delay: time.Second}
					}
					return fate{}
				})
				u.put(1, at)
				synctest.Wait()
				r.calm()
				u.put(0, at)
				synctest.Wait()
				if got := u.send(slices.Index(r.names, third.name), "DGET k LOCAL"+field)[1:]; len(got) != 3 {
					t.Fatalf("after step %d, the replica has %.8q", u.step, got)
				}
			}
		})
	}
}

// Disks and network are in memory, so allocations count all that is read, copied, sent and stored. They are those of the
// whole process, so the test is not parallel.
func TestSiblingCostsItsOwnSize(t *testing.T) {
	testenv.Medium(t)
	const size, writes = 20 << 10, 100
	for _, condition := range []string{"one by one", "in a pipeline", "with an owner down"} {
		bubble(t, 4, Options{}, func(r *rig) {
			send := r.pipelines(false)
			first, _, third := r.ownersOf("k")
			r.setDown(third.name, condition == "with an owner down")
			batch := 1
			if condition == "in a pipeline" {
				batch = writes
			}
			cost := func(name func(int) string) uint64 {
				var lines []string
				for i := range writes {
					lines = append(lines, "dput "+name(i)+" "+strings.Repeat("v", size))
				}
				before := r.work().allocated
				for some := range slices.Chunk(lines, batch) {
					send(first, some...)
					synctest.Wait()
				}
				return r.work().allocated - before
			}
			apart, together := cost(func(i int) string { return fmt.Sprint("{k}", i) }), cost(func(int) string { return "k" })
			t.Logf("%s: %d MiB for as many keys, %d MiB for siblings", condition, apart>>20, together>>20)
			if n := len(first.holds("k").Versions); n != writes || together > 3*apart {
				t.Errorf("%s: that is too much for %d siblings", condition, n)
			}
		})
	}
}
