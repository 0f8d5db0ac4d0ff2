package browser

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp/kb"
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

	b.wantNoText("since a restart")
	other.kill()
	b.waitFor("#verdict:not(.ok)", "n2")
	b.waitFor("#ring-n2.down")
	b.waitFor("#node-n2", "down")
	other.start()
	b.waitFor("#node-n2 a[data-console]")
	b.waitFor("#node-n2 .uptime", "since a restart")
	if uptime := b.properties("#node-n3 .uptime", "textContent")[0]; !regexp.MustCompile(`^[\d.]+ (s|min)$`).MatchString(uptime) {
		t.Errorf("n3 has never been down, and is up for %q", uptime)
	}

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

// While too few nodes answer, a search keeps its form, and never says that a key does not exist.
func TestSearchWithoutOwners(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 3, "", "--n", "2")
	b := openBrowser(t, nodes[0])
	b.open("", "The ring")
	b.waitFor(threeHealthyNodes)
	keysByOwnersLeft := map[bool]string{} // whether n1 is an owner
	for i := 0; len(keysByOwnersLeft) < 2; i++ {
		key := fmt.Sprint("key", i)
		b.open(keyPage(key), "This key does not exist")
		keysByOwnersLeft[slices.Contains(b.properties(".replicas h3", "lastChild.textContent"), "n1")] = key
	}
	nodes[0].do("SET", keysByOwnersLeft[false], "milk")
	b.open("keys?match="+keysByOwnersLeft[true], "There is no key of exactly this name in database 0")

	nodes[1].kill()
	nodes[2].kill()
	b.open("keys?match="+keysByOwnersLeft[false], "No replica of this key answers")
	b.wantNoText("There is no key")
	b.open("keys?match="+keysByOwnersLeft[true], "No answer from n", "it may exist")
	b.open("keys?match=key*", "NOQUORUM")
	b.waitFor("form.search + #message", "NOQUORUM")
	if typed := b.properties("input[name=match]", "value"); !slices.Equal(typed, []string{"key*"}) {
		t.Errorf("the form has %q", typed)
	}
}

// A paused page says how old it is, until it is up to date again.
func TestPausedPageShowsItsAge(t *testing.T) {
	t.Parallel()
	b := openBrowser(t, startCluster(t, 1, "")[0])
	b.open("", "The ring")
	b.tabTo("#pause")
	b.press(kb.Enter)
	b.waitFor("#paused", "Paused", " ago")
	first := b.properties("#paused", "textContent")[0]
	eventually(t, "the age grows", func() error {
		if now := b.properties("#paused", "textContent")[0]; now == first {
			return fmt.Errorf("it is still %q", now)
		}
		return nil
	})
	b.press(kb.Enter)
	b.waitFor("body:has(#paused[hidden]) #pause[aria-pressed=false]")
}
