package coordinator

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/storage/version"
)

// Questions about a string that is too long for the cache are answered from its outline and its
// pages as from the whole value, and pages of an earlier value are never used.
func TestExcerptsAnswerAsWholeValue(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, random := newMeteredCluster(t), rand.New(rand.NewPCG(3, 4))
		const pages = 40
		near := func() int { // the edge of a page, or of the value
			return (random.IntN(2*pages+3)-pages-1)*version.PageBytes + random.IntN(5) - 2
		}
		for round := range 3 {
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
	calls, err := c.envs[n].Calls(nil, c.table.Find(args), command.Request{Args: args}, time.Now().UnixMilli())
	if err != nil {
		c.t.Fatal(err)
	}
	calls[0].Read(cell)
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
			if c := run(r.nodes[reader], "STRLEN k")[0]; c.Err != nil || c.Reply.Int() != int64(len(newest)) {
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
