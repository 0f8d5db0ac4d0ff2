package report

import (
	"cmp"
	"fmt"
	"time"

	"github.com/dynaring/dynaring/storage/bytesize"
)

// Node is what an operator first wants to know of a member. Numbers that the member did not report
// are -1.
type Node struct {
	Name, Zone, Version string
	Addr                string // for clients: the plain port or, if that is off, the TLS port
	State               string // "up", "down", "joining", "disk full" …
	Down                bool

	Slots, Incoming     int64 // hash slots that it owns, and that it is taking over
	HintsHeld           int64 // writes that it keeps for other nodes
	HintsWaiting        int64 // writes that other nodes keep for it
	DiskBytes, DiskFree int64
	Data, MaxData       int64 // bytes of live data, and their bound; 0: none, or unknown

	// Behind is for how long a member that is down has missed writes, in whole seconds. If every
	// member owns every key, no node stores hints, and only this shows what the member lacks.
	Behind time.Duration
}

// DataUsage returns the node's data against max-data, as text; "" if there is no bound.
func (n Node) DataUsage() string {
	if n.MaxData == 0 {
		return ""
	}
	return fmt.Sprintf("%.0f%% of %s", 100*float64(n.Data)/float64(n.MaxData), bytesize.Format(n.MaxData))
}

// Nodes returns the members, in the reply's order.
func (s Status) Nodes() []Node {
	waiting := map[string]int64{}
	for _, m := range s.Members {
		for _, h := range m.HintsFor {
			waiting[h.Owner] += h.Cells
		}
	}
	nodes := make([]Node, len(s.Members))
	for i, m := range s.Members {
		nodes[i] = Node{
			Name: m.Name, Zone: m.Zone, Version: m.Version,
			Addr:  cmp.Or(m.Addr, m.TLSAddr),
			State: stateOf(m), Down: IsDown(m) && !m.OneWay,
			Slots: m.Slots, Incoming: m.Incoming,
			HintsHeld: m.Hints, HintsWaiting: waiting[m.Name],
			DiskBytes: m.DiskBytes, DiskFree: m.DiskFree,
			Data: max(m.Data, 0), MaxData: max(m.MaxData, 0),
		}
		if others := s.cutFrom(m.Name); len(others) > 0 && (nodes[i].State == "up" || nodes[i].State == "unreachable") {
			nodes[i].State = cutState(others)
		}
		if IsDown(m) {
			nodes[i].Behind = m.Behind.Round(time.Second)
		}
	}
	return nodes
}

// conditionStates names the conditions, as /ready reports them, in which a node does not serve
// every key.
var conditionStates = map[string]string{
	"loading":            "starting",
	"stopping":           "stopping",
	"failed":             "disk failed",
	"disk-full":          "disk full",
	"stalled":            "disk hangs",
	"ejected":            "ejected",
	"noquorum":           "no quorum",
	"taking-over":        "no quorum",
	incompatible:         "incompatible",
	otherSecretCondition: "wrong secret",
}

// stateOf returns the fact about a member that matters most, in a word or two.
func stateOf(m Member) string {
	switch condition := conditionStates[m.Condition]; {
	case IsDown(m) && !m.OneWay:
		return "down"
	case condition != "":
		return condition
	case m.Up() || answered(m):
		return activityOf(m)
	}
	for _, o := range m.SeenBy {
		if o.State != "up" && o.State != "down" {
			return o.Describe()
		}
	}
	return "unreachable"
}

// cutState returns the state of a member whose links to some others are cut.
func cutState(others []string) string {
	if len(others) == 1 {
		return "cut from " + others[0]
	}
	return "cut from " + Plural(len(others), "node")
}

// activityOf returns the state of a member that is up.
func activityOf(m Member) string {
	switch {
	case m.Leaving:
		return "leaving"
	case m.Incoming > 0 && m.Slots == 0:
		return "joining"
	}
	return "up"
}
