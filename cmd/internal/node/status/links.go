package status

import (
	"maps"
	"slices"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/status/report"
	"github.com/dynaring/dynaring/ring/peer"
)

// This file tells a cut link from a node that fails or returns. Members notice those at different times, so two
// of them that disagree prove nothing. A link is cut if a prober has heard both ends since they lost each other.

// settleTime is how long a connection's state has to last before it counts. It exceeds the time between two pings on an
// idle connection, and the time in which all members reconnect to a node that is back.
const settleTime = 5 * time.Second

// Links is what one node's connections show about its peers.
type Links struct {
	Lost     []string `json:",omitempty"` // it has had no connection to them for settleTime
	Inbound  []string `json:",omitempty"` // those of Lost that have a steady connection to it
	Unsteady []string `json:",omitempty"` // its connection to them is too new, or too quiet, for it to be their prober

	DropsLarge []string `json:",omitempty"` // only small packets get to them and back

	Relays map[string]string `json:",omitempty"` // by peer, the member that relays its requests
}

// linksOf takes the connections in the order of [peer.Peers.Stats].
func linksOf(connections []peer.Stats) (links Links) {
	for _, c := range connections {
		if c.DropsLargePackets && c.Class == peer.Foreground {
			links.DropsLarge = append(links.DropsLarge, c.Name)
		}
		steady := c.For >= settleTime && c.Quiet < settleTime
		switch {
		case c.Class != peer.Foreground:
		case c.Accepted:
			if steady && slices.Contains(links.Lost, c.Name) {
				links.Inbound = append(links.Inbound, c.Name)
			}
		case c.Unconnected >= settleTime:
			links.Lost = append(links.Lost, c.Name)
		case !steady:
			links.Unsteady = append(links.Unsteady, c.Name)
		}
	}
	return links
}

// cutLinks returns the cut links of a site, sorted. The record of one end is enough, since the node that was asked
// may be the other.
func cutLinks(found map[string]Record) []report.CutLink {
	names := slices.Sorted(maps.Keys(found))
	cuts := map[[2]string]report.CutLink{}
	for _, from := range names {
		s := found[from]
		for _, to := range s.Links.Lost {
			hasProber := slices.ContainsFunc(names, func(name string) bool {
				prober := found[name]
				return prober.reachesSteadily(from) && prober.reachesSteadily(to)
			})
			if !hasProber || peerState(&s, to) != "down" {
				continue
			}
			ends := [2]string{min(from, to), max(from, to)}
			cut := report.CutLink{From: ends[0], To: ends[1]}
			if found[to].Peers[from] || slices.Contains(s.Links.Inbound, to) {
				cut = report.CutLink{From: from, To: to, OneWay: true}
			}
			cut.Relays = relaysBetween(from, to, found)
			cuts[ends] = cut
		}
	}
	return slices.SortedFunc(maps.Values(cuts), func(a, b report.CutLink) int {
		return slices.Compare([]string{a.From, a.To}, []string{b.From, b.To})
	})
}

// blackHoles returns the links that drop large packets, sorted. The record of one end is enough.
func blackHoles(everyone map[string]Record) (all []report.BlackHole) {
	for name, s := range everyone {
		for _, other := range s.Links.DropsLarge {
			all = append(all, report.BlackHole{From: min(name, other), To: max(name, other)})
		}
	}
	slices.SortFunc(all, func(a, b report.BlackHole) int {
		return slices.Compare([]string{a.From, a.To}, []string{b.From, b.To})
	})
	return slices.Compact(all)
}

// relaysBetween returns the members that relay requests between two others. Each end chooses its own.
func relaysBetween(a, b string, found map[string]Record) []string {
	relays := []string{found[a].Links.Relays[b], found[b].Links.Relays[a]}
	slices.Sort(relays)
	return slices.DeleteFunc(slices.Compact(relays), func(name string) bool { return name == "" })
}

func (s *Record) reachesSteadily(member string) bool {
	return s.Peers[member] && !slices.Contains(s.Links.Unsteady, member)
}
