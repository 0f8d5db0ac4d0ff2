package coordinator

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/version"
)

// bitmapModel is a string as Redis keeps it.
type bitmapModel []byte

func (m *bitmapModel) setBit(at, bit int) (was int) {
	*m = append(*m, make([]byte, max(0, at/8+1-len(*m)))...)
	b, shift := &(*m)[at/8], 7-at%8
	was, *b = int(*b>>shift&1), *b&^(1<<shift)|byte(bit)<<shift
	return was
}

// stringCommands run on a paged string and on a plain one. K is the key, T* a pattern for it, ^ the offset of a bit, and # that of a byte.
var stringCommands = []string{
	"GET K", "STRLEN K", "GETBIT K ^", "GETRANGE K # #", "GETRANGE K -# -1", "BITCOUNT K", "BITCOUNT K # -#", "BITCOUNT K ^ ^ BIT",
	"BITPOS K 1", "BITPOS K 1 #", "BITPOS K 0 # #", "BITFIELD_RO K GET u16 ^ GET i64 ^", "BITFIELD K GET u8 ^", "DUMP K", "DDUMP K", "DIGEST K",
	"TYPE K", "OBJECT ENCODING K", "OBJECT REFCOUNT K", "EXISTS K", "INCR K", "INCRBYFLOAT K 1", "PFCOUNT K", "SET K v NX GET",
	"HGET K f", "HLEN K", "HGETALL K", "HSET K f v", "LRANGE K 0 -1", "LPUSH K v", "SRANDMEMBER K", "ZRANGE K 0 -1", "XRANGE K - +", "XADD K 1 f v",
	"EXPIREAT K 2000000000", "PERSIST K", "GETEX K EXAT 3000000000",
	"BITOP NOT K.near K;GET K.near", "BITOP OR farK K;GET farK", "SADD farK.set a;BITOP OR farK K farK.set",
	"COPY K K.near REPLACE;GET K.near;EXPIRETIME K.near", "COPY K farK REPLACE;GET farK",
	"RPUSH K.ids 1;SORT K.ids BY nosort GET T*;SORT K.ids BY T* ALPHA", "SET K.x a;LCS K K.x LEN",
	"RENAME K farK;RENAME farK K", "MOVE K 1;1: MOVE K 0",
}

// Through any node, alone or in a transaction, a paged string is the string that a slice of bytes would be, and answers as a plain one.
func TestPagedStringIsItsBytes(t *testing.T) {
	t.Parallel()
	bubble(t, 5, Options{}, func(r *rig) {
		do, multi, random := r.client(), r.transactions(), rand.New(rand.NewPCG(1, 2))
		anyNode := func() *node { return r.nodes[r.names[random.IntN(len(r.names))]] }
		leader, _, _ := r.ownersOf("{p}1")
		var model bitmapModel
		setBit := func(at, bit int) {
			line, want := fmt.Sprint("SETBIT {p}1 ", at, " ", bit), fmt.Sprint(":", model.setBit(at, bit))
			var got string
			switch random.IntN(3) {
			case 0:
				got = do(anyNode(), line)
			case 1:
				got = strings.TrimSpace(string(multi(anyNode(), line, "INCR other")[0].Reply.Append(nil, proto.RESP2)))
			default:
				r.script(anyNode(), func(call caller) { got = ":" + call("%s", line) })
			}
			if do(leader, fmt.Sprint("BITFIELD {q}1 SET u1 ", at, " ", bit)); got != want {
				t.Fatalf("%s: %q, want %q", line, got, want)
			}
		}
		for round, form := range append(stringCommands, "APPEND K x", "SETRANGE K # x", "BITFIELD K SET u8 ^ 7", "GETDEL K") {
			if round < len(stringCommands) {
				setBit(8*version.PageBytes+random.IntN(200_000), random.IntN(2))
				setBit(random.IntN(200_000), 1)
				if got := multi(anyNode(), "GET {p}1")[0].Reply.Append(nil, proto.RESP2); string(got) != fmt.Sprintf("$%d\r\n%s\r\n", len(model), model) {
					t.Fatalf("before %s, GET differs from the model", form)
				}
			} else {
				do(leader, "SETBIT {p}1 1 1")
				do(leader, "BITFIELD {q}1 SET u1 1 1")
			}
			if head, _ := leader.replica.Head(key("{p}1")); !head.IsHead() || head.Kind() != version.Bitmap {
				t.Fatalf("before %s, the string is not paged", form)
			}
			for strings.ContainsAny(form, "^#") {
				form = strings.Replace(strings.Replace(form, "^", fmt.Sprint(random.IntN(350_000)), 1), "#", fmt.Sprint(random.IntN(45_000)), 1)
			}
			for line := range strings.SplitSeq(form+";GET K;PEXPIRETIME K", ";") {
				n, on := anyNode(), strings.NewReplacer("farK", "far%[1]s", " K", " {%[1]s}1", " T*", " {%[1]s}*").Replace(line)
				if got, want := do(n, fmt.Sprintf(on, "p")), do(n, fmt.Sprintf(on, "q")); got != want {
					t.Fatalf("%s at %s: %.20q of %d bytes, want %.20q of %d", line, n.name, got, len(got), want, len(want))
				}
			}
		}
	})
}

// Owners that have written apart, some in pages and some not, agree on all bits, and keep them when they write on.
func TestPagedStringsMerge(t *testing.T) {
	t.Parallel()
	bubble(t, 3, Options{}, func(r *rig) {
		do := r.client()
		leader, second, third := r.ownersOf("k")
		do(leader, "SETBIT k 800000 1")
		do(leader, "SETBIT k 9 1")
		time.Sleep(time.Second)
		mint := version.Mint{Actor: third.store.Actor(), Time: third.replica.Timestamp(), Rule: version.BitUnion}
		mint.Actor.ID += 99
		plain, _, _, _ := (*version.Cell)(nil).Put(mint, version.Write{Value: []byte("\x01\x00\x01")})
		done := make(chan error, 1)
		third.replica.Apply(&replica.ApplyBatch{Cells: []wire.KeyedCell{{Key: key("k"), Cell: plain}}, Done: func(err error) { done <- err }})
		if err := <-done; err != nil || len(third.holds("k").Versions) != 2 {
			t.Fatalf("the plain string is no sibling (%v)", err)
		}
		r.converge("k")
		for i, write := range []string{"EXISTS k", "EXPIRE k 1000", "SETBIT k 10 1"} {
			do(leader, write)
			for _, n := range []*node{leader, second, third} {
				if got := do(n, "BITCOUNT k") + do(n, "GETBIT k 23") + do(n, "STRLEN k"); got != fmt.Sprintf(":%d:1:100001", 4+i/2) {
					t.Errorf("after %s, %s answers %s", write, n.name, got)
				}
			}
		}
	})
}

// A DPUT that has not seen a bitmap leaves it as a sibling, which DGET shows and RENAME carries.
func TestPagedStringIsASibling(t *testing.T) {
	t.Parallel()
	bubble(t, 3, Options{}, func(r *rig) {
		do, n := r.client(), r.nodes["n1"]
		do(n, "SETBIT k 200001 1")
		bitmap := do(n, "GET k")
		if got := do(n, "DGET k"); !strings.HasSuffix(got, "*1 "+bitmap) {
			t.Errorf("DGET: %.80q", got)
		}
		time.Sleep(time.Second)
		do(n, "DPUT k value")
		do(n, "COPY k copy")
		for _, name := range []string{"k", "copy"} {
			if got := do(n, "DGET "+name); !strings.Contains(got, bitmap) || !strings.Contains(got, "$5 value") || do(n, "GET "+name) != "$5 value" {
				t.Errorf("DGET %s: %.80q", name, got)
			}
		}
		do(n, "SETBIT one 200001 1")
		do(n, "DPUT one value CONTEXT "+strings.Fields(do(n, "DGET one"))[2])
		if got := do(n, "DGET one"); !strings.HasSuffix(got, "*1 $5 value") {
			t.Errorf("DGET after a DPUT with its context: %.80q", got)
		}
	})
}

// A write with a context replaces a bitmap whole or not at all, and a change of its expiry is no write (invariants: no dropped
// sibling, expiry is no write). So each script leaves the siblings that it leaves of a short bitmap.
func TestPagedStringKeepsTheRulesOfSiblings(t *testing.T) {
	t.Parallel()
	bubble(t, 3, Options{}, func(r *rig) {
		do, n := r.client(), r.nodes["n1"]
		run := func(name, script string, last int) (outcome []string) {
			do(n, "SETBIT "+name+" 1 1")
			do(n, fmt.Sprint("SETBIT ", name, " ", last, " 1"))
			context := strings.Fields(do(n, "DGET "+name))[2]
			fill := strings.NewReplacer(" k", " "+name, "SEEN", context, "LAST", fmt.Sprint(last-1))
			for line := range strings.SplitSeq(fill.Replace(script), "; ") {
				time.Sleep(time.Second)
				outcome = append(outcome, do(n, line)[:1])
			}
			_, siblings, _ := strings.Cut(strings.ReplaceAll(do(n, "DGET "+name), "\x00", ""), " *")
			values := slices.DeleteFunc(strings.Fields(siblings), func(word string) bool { return word[0] == '$' })
			slices.Sort(values)
			return append(append(outcome, values...), do(n, "TTL "+name))
		}
		for i, script := range []string{
			"SETBIT k LAST 1; DPUT k value CONTEXT SEEN",
			"SETBIT k LAST 1; DDEL k CONTEXT SEEN; DPUT k value",
			"SETBIT k LAST 1; DPUT k value IFCONTEXT SEEN",
			"EXPIRE k 900; DPUT k value CONTEXT SEEN",
			"EXPIRE k 900; DPUT k value IFCONTEXT SEEN",
			"EXPIRE k 900; DPUT k value CONTEXT SEEN KEEPTTL",
			"EXPIRE k 900; DDEL k IFCONTEXT SEEN",
			"DPUT k value; EXPIRE k 900",
			"DPUT k value; GETEX k EX 900; PERSIST k",
			"DPUT k value; SETBIT k 1 1",
		} {
			if got, want := run(fmt.Sprint("paged", i), script, 200_003), run(fmt.Sprint("plain", i), script, 203); !slices.Equal(got, want) {
				t.Errorf("%s: %q, want %q", script, got, want)
			}
		}
	})
}
