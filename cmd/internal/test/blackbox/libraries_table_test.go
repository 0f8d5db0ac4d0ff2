package blackbox

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

const libraryHeader = "| Library | Version | Mode | Kill: 3 nodes | 5 nodes | Redis | Stop: 3 nodes | 5 nodes | Redis |\n" +
	"|---|---|---|--:|--:|--:|--:|--:|--:|\n"

var cellBorder = regexp.MustCompile(` *\| *`)

// libraryTable is the table of the manual. It says what TestLibraries runs, so no row is untested.
type libraryTable []*libraryRow

type libraryRow struct {
	clientRow
	version, modes  string
	killed, stopped []string // a figure from each trial
}

func readLibraryTable(t *testing.T) (table libraryTable) {
	t.Helper()
	_, text, found := strings.Cut(manualPage(t, "docs/reference/performance.md"), libraryHeader)
	if !found {
		t.Fatal("the page has no table that begins with\n", libraryHeader)
	}
	text, _, _ = strings.Cut(text, "\n\n")
	for line := range strings.Lines(text) {
		cells := cellBorder.Split(line, -1)
		row := &libraryRow{version: cells[2], modes: cells[3]}
		row.Library = cells[1]
		row.Mode, row.Variant, _ = strings.Cut(row.modes, ", ")
		row.Name = strings.Join(strings.Fields(row.Library+" "+row.Mode+" "+row.Variant), "-")
		table = append(table, row)
	}
	return table
}

// inCI leaves out the caches of Lettuce and Redisson, which one lost message can leave stale for good.
func (r *libraryRow) inCI() bool {
	return slices.Contains([]string{"Jedis", "redis-py"}, r.Library) ||
		slices.Contains([]string{"Lettuce", "Redisson"}, r.Library) && r.Variant != "cache"
}

// addFigures adds the times to recover in one trial. Zero means never.
func (r *libraryRow) addFigures(control bool, killed, stopped time.Duration) {
	figure := func(d time.Duration) string {
		switch {
		case control && r.Mode == "plain": // a lone Redis has no other node that could fail
			return "–"
		case d == 0:
			return "fails"
		}
		return fmt.Sprintf("%.1f", max(0, d-roundPause).Seconds())
	}
	r.killed, r.stopped = append(r.killed, figure(killed)), append(r.stopped, figure(stopped))
}

func (table libraryTable) String() string {
	text := libraryHeader
	for _, r := range table {
		cells := slices.Concat([]string{r.Library, r.version, r.modes}, r.killed, r.stopped)
		text += "| " + strings.Join(cells, " | ") + " |\n"
	}
	return text
}

// documentedModes returns the modes for which the guide has a library's settings, as in "Jedis 8.0.2 cluster".
func documentedModes(t *testing.T) map[string]bool {
	t.Helper()
	_, text, _ := strings.Cut(manualPage(t, "docs/guide/libraries.md"), "\n|---|---|---|---|---|\n")
	text, _, _ = strings.Cut(text, "\n\n")
	modes := map[string]bool{}
	for line := range strings.Lines(text) {
		cells := cellBorder.Split(line, -1)
		for i, mode := range []string{"plain", "Sentinel", "cluster"} {
			if cells[3+i] != "–" {
				modes[cells[1]+" "+cells[2]+" "+mode] = true
			}
		}
	}
	return modes
}

// TestManualShowsWhatIsTested: the table has the pinned versions, the guide has settings for just the
// modes in the table, and the page on Spring quotes the application that TestLibraries runs.
func TestManualShowsWhatIsTested(t *testing.T) {
	t.Parallel()
	tested := map[string]bool{}
	for _, row := range readLibraryTable(t) {
		tested[row.Library+" "+row.version+" "+row.Mode] = true
		if pins := languageOf(t, row.Library).pins; pins != "" && !strings.Contains(manualPage(t, "testdata/clients/"+pins), row.version) {
			t.Errorf("%s does not pin %s %s", pins, row.Library, row.version)
		}
	}
	if documented := documentedModes(t); !maps.Equal(documented, tested) {
		t.Errorf("the guide has settings for\n%v\nand the table tests\n%v", documented, tested)
	}
	var source string
	for _, file := range []string{"application.yml", "shop/RedisSetup.java", "shop/Shop.java"} {
		source += manualPage(t, "testdata/clients/java/"+file)
	}
	quotes := regexp.MustCompile("(?s)```(?:yaml|java)\n(.*?)```").FindAllStringSubmatch(manualPage(t, "docs/guide/spring.md"), -1)
	if quotes == nil {
		t.Error("the page on Spring quotes nothing")
	}
	for _, quote := range quotes {
		if !strings.Contains(source, quote[1]) {
			t.Errorf("the application does not have\n%s", quote[1])
		}
	}
}
