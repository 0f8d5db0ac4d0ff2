package coordinator

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/replica/knobs"
	"github.com/dynaring/dynaring/storage/version"
)

// Questions about a long string are answered from its outline and its
// pages as from the whole value, and pages of an earlier value are never used.
func TestExcerptsAnswerAsWholeValue(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, random := newMeteredCluster(t), rand.New(rand.NewPCG(3, 4))
		pages := 0
		near := func() int { // the edge of a page, or of the value
			return (random.IntN(2*pages+3)-pages-1)*version.PageBytes + random.IntN(5) - 2
		}
		for round := range 4 {
			if pages = 40; round == 0 {
				pages = 5 // the cache holds it whole
			}
			value := make([]byte, pages*version.PageBytes+round-1)
			for range 2000 {
				value[min(max(near(), 0), len(value)-1)] = byte(random.Uint32())
			}
			c.must(c.try(c.nodes["n1"], [][]byte{[]byte("SET"), []byte("k"), value}, false))
			whole := c.nodes["n1"].holds("k")
			for range 30 {
				from := near()
				to, bit := from+random.IntN(3)*version.PageBytes+random.IntN(4), max(from, -from)*8+random.IntN(8)
				for _, text := range []string{
					fmt.Sprint("GETRANGE k ", from, " ", to), fmt.Sprint("GETBIT k ", bit), fmt.Sprint("BITCOUNT k ", from, " ", to),
					fmt.Sprint("BITCOUNT k ", bit, " ", bit+20, " BIT"), fmt.Sprint("BITPOS k 1 ", from, " ", to), fmt.Sprint("BITPOS k 0 ", from),
					fmt.Sprint("BITFIELD_RO k GET u13 ", bit+9, " GET i20 ", bit), fmt.Sprint("BITFIELD k GET u8 ", bit),
					"STRLEN k", "MEMORY USAGE k", "OBJECT ENCODING k", "TTL k",
				} {
					n := c.nodes[c.names[random.IntN(3)]]
					c.expect(n, random.IntN(4) == 0, text, flat(c.onCell(n, text, whole)))
				}
			}
		}
		if cell, err := c.nodes["n2"].replica.GetProjection(key("k"), version.Projection{Head: true, Bytes: version.NoBytes}); err != nil || !cell.IsExcerpt() {
			t.Fatal("the value is not too long for the cache: ", err)
		}
		c.do(c.nodes["n1"], "PEXPIRE k 10")
		time.Sleep(time.Second)
		c.expect(c.nodes["n2"], false, "STRLEN k", []string{"0"})
		c.expect(c.nodes["n2"], false, "SETNX k short", []string{"1"})
		c.expect(c.nodes["n3"], false, "GET k", []string{"short"})
	})
}

// onCell returns what a command answers of a cell.
func (c *meteredCluster) onCell(n *node, text string, cell *version.Cell) command.Reply {
	args := argsOf(text)
	calls, err := c.envs[n].Calls(nil, c.table.Find(args), command.Request{Args: args})
	if err != nil {
		c.t.Fatal(err)
	}
	calls[0].Read(cell, time.Now().UnixMilli())
	return c.must(calls[0].Reply, calls[0].Err)
}

// Where owners differ, an outline does not stand in for the value: the read shows the newest,
// and repairs with all of its bytes.
func TestOutlineIsNeverMerged(t *testing.T) {
	t.Parallel()
	for _, reader := range []string{"n1", "n3"} { // has the newest value; has the one before
		bubble(t, 3, Options{R: 3}, func(r *rig) {
			run, old, newest := r.pipelines(false), strings.Repeat("o", 100_000), strings.Repeat("n", 200_000)
			run(r.nodes["n1"], "SET k "+old)
			time.Sleep(time.Second)
			r.setDown("n3", true)
			run(r.nodes["n1"], "SET k "+newest)
			time.Sleep(time.Second)
			r.setDown("n3", false)
			c := run(r.nodes[reader], "STRLEN k")[0]
			if c.Reply, _ = c.Reply.Decoded(); c.Err != nil || c.Reply.Int() != int64(len(newest)) {
				t.Fatalf("STRLEN at %s answers %d, %v", reader, c.Reply.Int(), c.Err)
			}
			time.Sleep(time.Second)
			for name, n := range r.nodes {
				if got := n.holds("k").Versions[0].Value; !bytes.Equal(got, []byte(newest)) {
					t.Errorf("after a read at %s, %s has %d bytes", reader, name, len(got))
				}
			}
		})
	}
}

// runBounded runs n commands as a client's pipeline, and returns the last reply and how many batches
// that took.
func (c *meteredCluster) runBounded(at *node, n int, text string) (last []string, batches int) {
	c.t.Helper()
	p, args := &Pipeline{Cluster: at.Coordinator, Env: c.envs[at], Proto: proto.RESP2}, argsOf(text)
	for range n {
		if _, err := p.Add(c.table.Find(args), command.Request{Args: args}); err != nil {
			c.t.Fatal(err)
		}
	}
	p.RunBounded(c.t.Context())
	for i := range p.Calls {
		for ; p.Calls[i].Err == quorum.ErrDeferred; batches++ {
			p.Resume(c.t.Context())
		}
		last = flat(c.must(p.Calls[i].Reply, p.Calls[i].Err))
	}
	return last, batches + 1
}

// Small questions about a long string do not use up a pipeline's read budget, whether the cache holds
// the string whole or in pages.
func TestSmallQuestionsInAPipeline(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newMeteredCluster(t)
		n := c.nodes["n1"]
		for _, size := range []int{100_000, 900_000} {
			c.do(n, fmt.Sprint("SETRANGE k ", size, " x"))
			for _, text := range []string{"STRLEN k", "EXISTS k", "TYPE k", "TTL k", "GETRANGE k -3 -1", "GETBIT k 400000", "BITCOUNT k -9 -1", "MEMORY USAGE k"} {
				want := flat(c.do(n, text))
				if got, batches := c.runBounded(n, 200, text); batches > 1 || !slices.Equal(got, want) {
					t.Errorf("%s of %d bytes takes %d batches, and answers %q, want %q", text, size, batches, got, want)
				}
			}
		}
	})
}

// A pipeline of large replies tries each read only a few times.
func TestDeferredReadsTakeLinearWork(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newMeteredCluster(t)
		n := c.nodes["n1"]
		c.must(c.try(n, [][]byte{[]byte("HSET"), []byte("k"), []byte("f"), make([]byte, 100_000)}, false))
		const calls = 1000
		before := n.Quorums.Counters.Reads.Load()
		_, batches := c.runBounded(n, calls, "HSTRLEN k f")
		if tries := n.Quorums.Counters.Reads.Load() - before; batches < 10 || tries > 4*calls {
			t.Errorf("%d calls take %d batches, and %d tries", calls, batches, tries)
		}
	})
}

// If the peers have a newer value, they send it for each question. The pipeline then defers the rest
// of its questions, until read repair has made them cheap again.
func TestSmallQuestionsAtAStaleOwner(t *testing.T) {
	t.Parallel()
	bubble(t, 3, Options{}, func(r *rig) {
		run, stale := r.pipelines(false), r.nodes["n3"]
		run(r.nodes["n1"], "SET k "+strings.Repeat("o", 20_000))
		time.Sleep(time.Second)
		r.setDown("n3", true)
		run(r.nodes["n1"], "SET k "+strings.Repeat("n", 1<<20))
		time.Sleep(time.Second)
		r.setDown("n3", false)
		reads := slices.Repeat([]quorum.Read{{Key: key("k"), Projection: version.Projection{Head: true, Bytes: version.NoBytes}, MayDefer: true}}, 100)
		stale.Read(context.Background(), quorum.Request{}, reads)
		done := slices.DeleteFunc(reads, func(read quorum.Read) bool { return read.Err == quorum.ErrDeferred })
		if len(done) == 0 || len(done) > knobs.Default().AnswerBytes>>20 {
			t.Errorf("%d reads were not deferred", len(done))
		}
		for _, read := range done {
			if read.Err != nil || read.Cell.Size() < 1<<20 {
				t.Fatalf("a read finds %d bytes, %v", read.Cell.Size(), read.Err)
			}
		}
	})
}
