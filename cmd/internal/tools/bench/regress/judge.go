package regress

import (
	"cmp"
	"fmt"

	"github.com/dynaring/dynaring/cmd/internal/tools/bench/measure"
)

// factor is how much more the new program has to need until it counts as worse.
const factor = 1.5

// figures are what is measured of a step. A difference below noise does not count, whatever the ratio.
var figures = [...]struct {
	name  string
	noise float64
}{
	{"failures", 1}, {"messages", 100}, {"rows read", 200}, {"peak MiB", 32}, {"CPU ms", 50},
	{"median ms", 1}, {"mean ms", 5}, {"slowest ms", 500}, {"rivals' mean ms", 5},
}

// result is one program's run of one step.
type result struct {
	figures   [len(figures)]float64
	failure   error // the first
	allFailed bool  // so its costs say nothing
}

// turns are the results of one step, for the old and the new program, by round.
type turns [2][]result

// regressions describes the figures that were worse in every round so far. Noise seldom favours the
// same side each time, so further rounds can only take findings away.
func (t turns) regressions() (found []string) {
	for f, figure := range figures {
		var before, after []float64
		worse := true
		for round, old := range t[0] {
			now := t[1][round]
			a, b := old.figures[f], now.figures[f]
			before, after = append(before, a), append(after, b)
			worse = worse && b >= max(factor*a, a+figure.noise) && (f == 0 || !old.allFailed && !now.allFailed)
		}
		if !worse {
			continue
		}
		text := fmt.Sprintf("%s %s", figure.name, formatChange(measure.Median(before), measure.Median(after)))
		if f == 0 {
			text += fmt.Sprintf(" (%v)", t[1][0].failure)
		}
		found = append(found, text)
	}
	return found
}

func formatChange(before, after float64) string {
	if max(before, after) < 10 {
		return fmt.Sprintf("%.2g → %.2g", before, after)
	}
	return fmt.Sprintf("%.0f → %.0f", before, after)
}

// row returns the figures of the latest round, and a failure of either program.
func (t turns) row() (cells []string) {
	old, now := t[0][len(t[0])-1], t[1][len(t[1])-1]
	for f := range figures {
		cells = append(cells, formatChange(old.figures[f], now.figures[f]))
	}
	if err := cmp.Or(now.failure, old.failure); err != nil {
		cells = append(cells, fmt.Sprintf("%.70v", err))
	}
	return cells
}
