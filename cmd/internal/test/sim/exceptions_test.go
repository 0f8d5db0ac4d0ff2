package sim

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// exceptions are the sentences in the page of failure modes that allow the simulation to leave out a check or a workload
// under some fault. The comment at such a place names its exception in parentheses.
var exceptions = map[string]string{
	"commands that read first": "also need an owner of the key",
	"early event":              "although the crash then undoes that eviction or write",
	"last write":               "Of two `SET`s, `GET` returns the one with the later timestamp.",
	"lost disk":                "With W = 1, one lost disk can lose a write",
	"lost majority":            "needs a majority of the members.",
	"lost site":                "The writes that had not left it are lost",
	"no majority of clocks":    "Without a majority, keys expire earlier on some nodes.",
	"outdated copy":            "reaches no majority, nobody notices that the copy is outdated",
	"partial failure":          "a partial failure can cause errors for three seconds",
	"requests in flight":       "If they are in flight at the failing node, even forwarded by another node, they are uncertain.",
	"sloppy quorum":            "Each side sees only its own writes.",
	"suspension":               "the other site's value survives even if it is older",
	"two sides":                "Two clients can both take a lock, pass `WATCH`, pop the same job",
	"unconfirmed clock":        "uses its own clock until a majority agrees on the time",
	"unconfirmed pop":          "a pop is answered even if no second site confirms it",
	"unsynced writes":          "With `interval`, the last second of writes is lost",
}

// An exception that leaves the manual has to leave the simulation too.
func TestManualAllowsExceptions(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("*.go")
	succeed(t, err)
	used, mention := map[string]bool{}, regexp.MustCompile(`exception: ([a-z ]+)\)`)
	for _, file := range files {
		for _, found := range mention.FindAllStringSubmatch(readUnwrapped(t, file), -1) {
			if used[found[1]] = true; exceptions[found[1]] == "" {
				t.Errorf("%s names the unknown exception %q", file, found[1])
			}
		}
	}
	page := readUnwrapped(t, "../../../../docs/reference/failure-modes.md")
	for name, sentence := range exceptions {
		if !strings.Contains(page, sentence) {
			t.Errorf("%s: the page of failure modes does not say %q", name, sentence)
		}
		if !used[name] {
			t.Errorf("no comment names the exception %q", name)
		}
	}
}

// The tests that the page of failure modes names exist, and CI runs its scenarios.
func TestGuaranteesNameTheirTests(t *testing.T) {
	t.Parallel()
	var tests strings.Builder
	succeed(t, filepath.WalkDir("../../../..", func(path string, _ fs.DirEntry, _ error) error {
		if strings.HasSuffix(path, "_test.go") {
			text, _ := os.ReadFile(path) // a test that cannot be read is reported as missing
			tests.Write(text)
		}
		return nil
	}))
	page := readUnwrapped(t, "../../../../docs/reference/failure-modes.md")
	for _, named := range regexp.MustCompile("`(Test\\w+)/?(\\w*)`").FindAllStringSubmatch(page, -1) {
		if !strings.Contains(tests.String(), "func "+named[1]+"(") {
			t.Errorf("there is no %s", named[0])
		}
		if named[1] == "TestScenario" && strings.Contains(readUnwrapped(t, "testdata/scenario/"+named[2]), "# level: long") {
			t.Errorf("CI does not run %s", named[0])
		}
	}
}

// readUnwrapped returns a page or a source file as one line, without the marks of comments.
func readUnwrapped(t *testing.T, path string) string {
	text, err := os.ReadFile(path)
	succeed(t, err)
	return strings.Join(strings.Fields(strings.ReplaceAll(string(text), "//", "")), " ")
}
