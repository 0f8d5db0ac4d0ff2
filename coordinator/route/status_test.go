package route

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"text/tabwriter"

	"github.com/cockroachdb/datadriven"

	"github.com/dynaring/dynaring/ring/outlier"
	"github.com/dynaring/dynaring/ring/peer"
)

// detectors say of the peer n2 what the words of a line in testdata/status say.
type detectors struct {
	Peers
	HealthChecks
	words       []string
	cannotStore []string
	slow        []string
	view        View
}

func (d *detectors) say(word string) bool    { return slices.Contains(d.words, word) }
func (d *detectors) Up(string) bool          { return d.say("up") }
func (d *detectors) SuspectUntilPong(string) {}
func (d *detectors) MayBePaused(string) bool { return d.say("paused") }
func (d *detectors) IsDoubted(string) bool   { return d.say("just-back") }
func (d *detectors) CannotStore() []string   { return d.cannotStore }
func (d *detectors) Slow() []string          { return d.slow }
func (d *detectors) View() View              { return d.view }

func (d *detectors) Presence(string) peer.Presence {
	switch {
	case d.say("silent"), d.say("paused"):
		return peer.Silent
	case d.say("gone"):
		return peer.Gone
	}
	return peer.Running
}

func (d *detectors) State(string) outlier.State {
	switch {
	case d.say("resigning"):
		return outlier.Resigning
	case d.say("resigned"):
		return outlier.Resigned
	}
	return outlier.InService
}

func routerBeside(line string) *Router {
	d := &detectors{words: strings.Fields(line)}
	d.view.Alive = map[string]bool{"n2": !d.say("dead-in-gossip")}
	if d.say("cannot-store") {
		d.cannotStore = []string{"n2"}
	}
	if d.say("slow") {
		d.slow = []string{"n2"}
	}
	rt := New(Options{Self: "n1", Health: d}, nil, d, d)
	if d.say("refused-a-write") {
		rt.Degrade("n2", &peer.RemoteError{Code: peer.CodeRefused})
	}
	return rt
}

// TestStatus derives the table in testdata/status. It counts allocations, and so runs alone.
func TestStatus(t *testing.T) {
	contacts := [...]string{Up: "Up", Local: "Local", Running: "Running", Paused: "Paused", Silent: "Silent", Gone: "Gone"}
	ranks := [...]string{Unreachable: "Unreachable", Degraded: "Degraded", Doubted: "Doubted", Slow: "Slow", Healthy: "Healthy"}
	yes := map[bool]string{true: "yes", false: "-"}
	datadriven.RunTest(t, "testdata/status", func(t *testing.T, d *datadriven.TestData) string {
		var out strings.Builder
		w := tabwriter.NewWriter(&out, 0, 0, 2, ' ', 0)
		fmt.Fprintln(w, "the detectors say\tcontact\trank\tmay lead\tvotes\twaited for\tneeds a hint")
		for line := range strings.SplitSeq(d.Input, "\n") {
			rt := routerBeside(line)
			s := rt.Status("n2")
			fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\t%s\n", line, contacts[s.Contact], ranks[s.Health()],
				yes[s.MayLead()], yes[s.IsReachable()], yes[!s.IsFailing()], yes[s.NeedsHint()])
			if n := testing.AllocsPerRun(10, func() { rt.Status("n2") }); n > 0 {
				t.Errorf("%s: %v allocations", line, n)
			}
		}
		w.Flush()
		return out.String()
	})
}
