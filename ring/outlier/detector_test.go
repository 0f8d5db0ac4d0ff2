package outlier

import (
	"log/slog"
	"strings"
	"testing"
)

// A node that returns to service only because another one is in trouble too must not seem to have recovered.
func TestLogSaysOnceThatAFaultyNodeIsInService(t *testing.T) {
	t.Parallel()
	fault := Ejection{Reason: "its disk is slow"}
	well, needed, ejected := &verdicts{}, &verdicts{own: fault}, &verdicts{own: fault, ejected: map[string]State{"": Resigned}}
	for name, c := range map[string]struct {
		before, now *verdicts
		warns       bool
	}{
		"is needed at once": {well, needed, true},
		"is needed again":   {ejected, needed, true},
		"is still needed":   {needed, needed, false},
		"is ejected":        {well, ejected, false},
		"has recovered":     {ejected, well, false},
	} {
		var log strings.Builder
		c.now.logChanges(c.before, slog.New(slog.NewTextHandler(&log, nil)))
		if strings.Contains(log.String(), "but is not ejected") != c.warns {
			t.Errorf("a node that %s logs %q", name, log.String())
		}
	}
}
