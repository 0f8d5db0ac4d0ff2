package browser

import (
	"slices"
	"strings"
	"testing"
)

// threeHealthyNodes matches the first page once all nodes have joined, and no slot moves any more.
const threeHealthyNodes = "main:has(#node-n2):has(#node-n3) #verdict.ok"

// The first page, once open, follows the failure and the return of another node and of its own.
func TestNodesAreKilled(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 3, "")
	own, other := nodes[0], nodes[1]
	b := openBrowser(t, own)
	b.open("", "The ring")
	b.markPage()
	b.waitFor(threeHealthyNodes)

	other.kill()
	b.waitFor("#verdict:not(.ok)", "n2")
	b.waitFor("#ring-n2.down")
	b.waitFor("#node-n2", "down")
	other.start()
	b.waitFor("#node-n2 a[data-console]")

	own.kill()
	b.waitFor("#offline", "n1 does not answer")
	own.start()
	b.waitFor("#offline[hidden] + main #node-n1")
	b.waitFor("html[data-marked]")
}

// A key's page shows siblings with their clocks, an owner that is down, and the hint for it.
func TestSiblingsAndHints(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 3, "", "--n", "2", "--r", "1", "--w", "2", "--zone", "west")
	b := openBrowser(t, nodes[0])
	b.open("", "The ring")
	b.waitFor(threeHealthyNodes)
	b.open(keyPage("cart"), "This key does not exist", "zone west")
	var owners []*node
	for _, name := range b.properties(".replicas h3", "lastChild.textContent") {
		owners = append(owners, nodes[slices.IndexFunc(nodes, func(n *node) bool { return n.name == name })])
	}
	if len(owners) != 2 {
		t.Fatalf("the key has %d owners", len(owners))
	}
	if owners[0] == nodes[0] { // the console's own node has to stay up
		slices.Reverse(owners)
	}
	killed, survivor := owners[0], owners[1]

	killed.do("DPUT", "cart", "milk")
	survivor.do("DPUT", "cart", "bread")
	b.open(keyPage("cart"), "All 2 replicas agree", "siblings: no writer", "DPUT key value CONTEXT c", "milk", "bread")
	b.waitFor("#versions", "latest", "concurrent")
	clocks := b.properties("#versions td .dot", "textContent")
	if len(clocks) < 2 || slices.ContainsFunc(clocks, func(entry string) bool { return !strings.HasPrefix(entry, "n") }) {
		t.Errorf("the vector clocks do not name nodes: %q", clocks)
	}
	values := b.properties("#versions .preview a", "textContent")
	b.open(b.properties("#versions .preview a", "href")[slices.Index(values, "milk")], "Value of")
	b.waitFor("#value", "milk")

	killed.kill()
	b.openAfter(func() { survivor.do("SET", "cart", "eggs") }, keyPage("cart"),
		"No answer from "+killed.name, "keeps a hint for "+killed.name, "eggs")
	for _, list := range []string{"hot", "largest", "slow"} {
		b.open(list, "No answer from "+killed.name)
	}
}
