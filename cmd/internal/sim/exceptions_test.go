package sim

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// exceptions are the sentences of the manual that allow the simulation to leave out a check or a workload
// under some fault. The comment at such a place names its exception in parentheses.
var exceptions = map[string]struct{ page, sentence string }{
	"commands that read first": {"guide/consistency.md", "also need an owner of the key"},
	"early event":              {"guide/notifications.md", "An `evicted` event can precede the sync of its delete, which a crash may then undo."},
	"isolation":                {"guide/transactions.md", "Two clients can both pass `WATCH`, or pop the same element"},
	"last write":               {"guide/consistency.md", "**The last acknowledged `SET` wins** while the key's owners can reach each other"},
	"lost disk":                {"operate/durability.md", "With W = 1, one lost disk can lose a write."},
	"lost majority":            {"operate/users.md", "A change needs a majority of the members."},
	"lost site":                {"design/invariants.md", "A site that is lost takes with it the writes that had not left"},
	"mixed cluster":            {"operate/upgrade.md", "of a new release hold once all members run it."},
	"mutual exclusion":         {"guide/consistency.md", "Without failures, `INCR` returns unique numbers."},
	"no majority of clocks":    {"operate/status-messages.md", "Without a majority, keys expire earlier on some nodes."},
	"older joiner":             {"operate/upgrade.md", "whose nodes can no longer join."},
	"outdated copy":            {"design/users.md", "that too few members recognize votes as the original."},
	"requests in flight":       {"operate/failures.md", "Requests in flight on a failing node, also those forwarded to it, are [uncertain]"},
	"sloppy quorum":            {"guide/consistency.md", "Each side sees only its own writes, because fallbacks are outside the overlap of R and W."},
	"suspension":               {"guide/sites.md", "a value that another site wrote meanwhile can appear"},
	"unconfirmed clock":        {"operate/failures.md", "A node that has started goes by its own clock until a majority of the members agrees on the time."},
	"unconfirmed pop":          {"design/invariants.md", "A pop that no second site confirms is answered all the same"},
	"unsynced writes":          {"operate/durability.md", "Unsynced writes are lost on that node by `kill -9` as well as by a power failure."},
}

// An exception that leaves the manual has to leave the simulation too.
func TestManualAllowsExceptions(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("*.go")
	succeed(t, err)
	used, mention := map[string]bool{}, regexp.MustCompile(`exception: ([a-z ]+)\)`)
	for _, file := range files {
		for _, found := range mention.FindAllStringSubmatch(readUnwrapped(t, file), -1) {
			if used[found[1]] = true; exceptions[found[1]].page == "" {
				t.Errorf("%s names the unknown exception %q", file, found[1])
			}
		}
	}
	for name, e := range exceptions {
		if !strings.Contains(readUnwrapped(t, "../../../docs/"+e.page), e.sentence) {
			t.Errorf("%s: docs/%s does not say %q", name, e.page, e.sentence)
		}
		if !used[name] {
			t.Errorf("no comment names the exception %q", name)
		}
	}
}

// readUnwrapped returns a page or a source file as one line, without the marks of comments.
func readUnwrapped(t *testing.T, path string) string {
	text, err := os.ReadFile(path)
	succeed(t, err)
	return strings.Join(strings.Fields(strings.ReplaceAll(string(text), "//", "")), " ")
}
