package regress

import (
	"errors"
	"strings"
	"testing"
)

func TestOnlyWhatIsWorseInEveryRoundCounts(t *testing.T) {
	t.Parallel()
	messages := func(rounds ...float64) (all []result) {
		for _, n := range rounds {
			all = append(all, result{figures: [len(figures)]float64{1: n}})
		}
		return all
	}
	refused := []result{{figures: [len(figures)]float64{1}, failure: errors.New("OOM"), allFailed: true}}
	for name, c := range map[string]struct {
		turns
		want string
	}{
		"half as much again": {turns{messages(1000, 900, 1100), messages(1500, 1600, 1700)}, "messages 1000 → 1600"},
		"less than that":     {turns{messages(1000), messages(1499)}, ""},
		"not each time":      {turns{messages(1000, 1000), messages(9000, 1100)}, ""},
		"next to nothing":    {turns{messages(2), messages(20)}, ""},
		"newly refused":      {turns{messages(1000), refused}, "failures 0 → 1 (OOM)"},
		"refused as before":  {turns{refused, refused}, ""},
		"no longer refused":  {turns{refused, messages(1000)}, ""},
	} {
		if got := strings.Join(c.regressions(), "; "); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}
