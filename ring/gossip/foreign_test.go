package gossip

import (
	"strings"
	"testing"
	"time"
)

// Two clusters restart at each other's addresses, as containers may. They never merge. After a
// rolling restart with the right --join, both clusters are complete again, and report no
// problem.
func TestSwappedAddresses(t *testing.T) {
	inBubble(t, func(b *bubble) {
		named := func(name string, actor, at int, seeds ...int) Options {
			o := b.options(at, seeds...)
			o.Self.Name, o.Self.Actor = name, uint64(actor)
			return o
		}
		moved := func(n *node, to int, seeds ...int) *node {
			o := named(n.opts.Self.Name, int(n.opts.Self.Actor), to, seeds...)
			o.Store = n.store
			return b.start(to, o)
		}
		a1, b1 := b.start(1, named("a1", 1, 1)), b.start(3, named("b1", 3, 3))
		a1.mustJoin()
		b1.mustJoin()
		a2, b2 := b.start(2, named("a2", 2, 2, 1)), b.start(4, named("b2", 4, 4, 3))
		within(t, 10*time.Second, "two clusters of two", func() bool { return agree(a1, a2) && agree(b1, b2) })
		stopAll(a1, a2, b1, b2)

		a1, a2, b1, b2 = moved(a1, 3, 1, 2), moved(a2, 4, 1, 2), moved(b1, 1, 3, 4), moved(b2, 2, 3, 4)
		all := []**node{&a1, &b1, &a2, &b2}
		known := func(clusters int) func() bool {
			return func() bool {
				for _, n := range all {
					if len((*n).ForeignClusters()) != clusters {
						return false
					}
				}
				return true
			}
		}
		within(t, time.Minute, "all know of the other cluster", known(1))
		if text := a1.ForeignClusters()[0].Describe(a1.View()); !strings.Contains(text, "--join") {
			t.Error(text)
		}
		for i, n := range all {
			(*n).stop()
			time.Sleep(5 * time.Second)
			if i%2 == 0 {
				*n = moved(*n, 3+i/2, 3, 4)
			} else {
				*n = moved(*n, 1+i/2, 1, 2)
			}
		}
		within(t, 20*time.Second, "the clusters are whole", func() bool { return agree(a1, a2) && agree(b1, b2) })
		within(t, time.Minute, "nothing is left to report", known(0))
		time.Sleep(5 * time.Minute)
		if !known(0)() || len(a1.View().Ring.Members()) != 2 || len(b1.View().Ring.Members()) != 2 {
			t.Error("they have met again")
		}
		stopAll(a1, a2, b1, b2)
	})
}
