package blackbox

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const (
	runbooksPage = "docs/operate/troubleshooting.md"
	metricsPage  = "docs/reference/metrics.md"
	statusPage   = "docs/reference/status.md"
	errorsPage   = "docs/reference/errors.md"
	infoPage     = "docs/reference/info.md"
)

var errorCode = regexp.MustCompile(`(?:[fF]ault|Sprintf)\("([A-Z]{4,}|OOM) |return (?:\w+, )?"([A-Z]{4,}) "|text := "([A-Z]{4,}) "`)

// operatorTexts lists the kinds of text that a node can show to an operator: where the source
// defines them, and the page that must explain each.
var operatorTexts = []struct {
	what    string
	dir     string // searched with its subfolders
	pattern *regexp.Regexp
	least   int // fewer matches mean that the pattern is out of date
	page    string
	entry   func(match string) string
}{
	{"a line of cluster status", "cmd/internal/node/status/report", regexp.MustCompile(`\b(?:do|wait)\("([^"]*[a-z][^"]*)"|\bWhat: +"([^"]+)"`), 18, runbooksPage, fixedPart},
	{"a metric", "cmd/internal/node/metrics", regexp.MustCompile(`\b(?:gauge|counter|desc)\("(\w+)"|NewDesc\("dynaring_(\w+)"`), 35, metricsPage, metricName},
	{"an INFO field", "cmd/internal/node/metrics", regexp.MustCompile(`\b(?:now|total)\("(\w+)"|\bname: "(\w+)"`), 24, infoPage, metricName},
	{"a metric", "cmd/internal/node/metrics", regexp.MustCompile(`\btotal\("(\w+)"`), 13, metricsPage,
		func(name string) string { return metricName(name + "_total") }},
	{"an INFO field", "cmd/internal/node/metrics", regexp.MustCompile(`\bfield\("(?:dynaring_)?([a-z_]*[a-z])"`), 25, infoPage, metricName},
	{"an error code", "resp", errorCode, 6, errorsPage, func(code string) string { return "`" + code }},
	{"an error code", "coordinator", errorCode, 7, errorsPage, func(code string) string { return "`" + code }},
	{"a status of /ready", "cmd/internal/node/health", regexp.MustCompile(`(?i:condition)\w+ += "([a-z-]+)"`), 8, statusPage,
		func(word string) string { return "`" + word + "`" }},
}

func metricName(name string) string { return "`dynaring_" + name + "`" }

// fixedPart returns the longest piece of a format that has no verb in it. It ignores the part
// after the colon, which says what to do.
func fixedPart(format string) (longest string) {
	format, _, _ = strings.Cut(format, ": ")
	for _, part := range regexp.MustCompile(`%\w`).Split(format, -1) {
		if part = strings.Trim(part, " ,"); len(part) > len(longest) {
			longest = part
		}
	}
	return longest
}

// productSource returns all Go code below a folder, without tests.
func productSource(t *testing.T, dir string) string {
	t.Helper()
	var all strings.Builder
	err := filepath.WalkDir(filepath.Join(root, dir), func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		source, err := os.ReadFile(path)
		all.Write(source)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all.String()
}

// TestRunbookIsComplete: the manual explains every status line, metric, error code and probe result
// that the source defines.
func TestRunbookIsComplete(t *testing.T) {
	t.Parallel()
	for _, kind := range operatorTexts {
		entries := map[string]bool{}
		for _, m := range kind.pattern.FindAllStringSubmatch(productSource(t, kind.dir), -1) {
			entries[kind.entry(strings.Join(m[1:], ""))] = true
		}
		delete(entries, "`SAVE") // a message about that command begins with its name, which is no error code
		if len(entries) < kind.least {
			t.Errorf("%s: only %d were found in %s", kind.what, len(entries), kind.dir)
		}
		text := manualPage(t, kind.page)
		for entry := range entries {
			if !strings.Contains(text, entry) {
				t.Errorf("%s does not explain %s: %s", kind.page, kind.what, entry)
			}
		}
	}
}
