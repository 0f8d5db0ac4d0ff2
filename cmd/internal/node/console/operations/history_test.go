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
		{"stay", "n3", "", "n3", "leave cancelled"},
		{"leave", "n3", "", "n1", "asked to leave"},
		{"remove", "n3", "", "n3", "left"},
		{"join", "n3", "actor=e weight=1", "", "joined: weight 1"},
		{"replace", "n3", "by=n4", "n1", "to be replaced: n4"},
		{"replace", "n3", "by=n3", "n1", "replacement cancelled"},
		{"remove", "n3", "", "n1", "removed: By a command at n1"},
		{"name-site", "east", "", "n1", "site named"},
		{"add-site", "west", "nodes=1", "n1", "site added: It loads once 1 of"},
		{"join", "w1", "actor=f weight=1 site=west", "", "joined: weight 1, site west (0s)"},
		{"progress", "west", "of=add-site step=fetched", "w1", ""},
		{"complete", "west", "of=add-site", "w1", "site has loaded"},
		{"home", "west", "databases=0,2-5", "n1", "becomes a home: Of databases 0,2-5."},
		{"suspend", "", "going-on=east held", "n1", "suspended by an operator: Going on without the other sites: east."},
		{"suspend", "", "going-on=withheld", "n1", "suspended after a silence"},
		{"home", "east", "databases=0 force", "n1", "home taken by force: Of databases 0."},
		{"remove-site", "west", "force", "n1", "site removed by force"},
		{"join", "w1", "actor=g weight=1", "", "joined: weight 1"},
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
