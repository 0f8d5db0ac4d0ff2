package operations

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/status/report"
)

// Events of one kind read differently, depending on those before them.
func TestChangesOfMembers(t *testing.T) {
	t.Parallel()
	history := []struct{ kind, name, detail, issuer, want string }{
		{"found", "", "cluster=1f n=3", "", "cluster founded: cluster 1f, n 3"},
		{"join", "n1", "actor=a weight=1 zone=rack 1", "", "joined: weight 1, zone rack 1"},
		{"join", "n2", "actor=b weight=2", "", "joined: weight 2 (2s)"},
		{"ready", "n2", "slots=0-9", "", ""},
		{"handover", "n1", "slots=10", "", ""},
		{"ready", "n1", "back", "", ""},
		{"join", "n2", "actor=c weight=2", "", "joined again"},
		{"replace", "n2", "by=n3", "n1", "to be replaced: n3"},
		{"join", "n3", "actor=d weight=1", "", "joined: In place of n2"},
		{"remove", "n2", "", "n2", "replaced: n3"},
		{"leave", "n3", "", "n1", "asked to leave"},
		{"remove", "n3", "", "n3", "left"},
		{"join", "n3", "actor=e weight=1", "", "joined: weight 1"},
		{"replace", "n3", "by=n4", "n1", "to be replaced: n4"},
		{"replace", "n3", "by=n3", "n1", "replacement cancelled"},
		{"remove", "n3", "", "n1", "removed: By a command at n1"},
	}
	var events []report.Record
	var want []string
	for i, e := range history {
		event, err := report.ParseRecord([]any{"time", 1000 * (i + 1), "kind", e.kind, "name", e.name, "detail", e.detail, "issuer", e.issuer})
		if err != nil {
			t.Fatal(err)
		}
		if events = append(events, event); e.want != "" {
			want = append(want, e.want)
		}
	}
	changes := changesOf(events, time.Now())
	if len(changes) != len(want) {
		t.Fatalf("%d changes, want %d: %v", len(changes), len(want), changes)
	}
	for i, c := range changes {
		if got := fmt.Sprintf("%s: %s (%v)", c.What, c.Detail, c.Moved); !strings.HasPrefix(got, want[i]) {
			t.Errorf("change %d is %q, want %q", i, got, want[i])
		}
	}
}
