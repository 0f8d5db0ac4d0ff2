package status

import (
	"maps"
	"slices"

	"github.com/dynaring/dynaring/antientropy/sites"
	"github.com/dynaring/dynaring/cmd/internal/node/status/report"
)

// This file finds mistakes in the setup of nodes that no single member's record shows.

// newcomersOf returns the nodes that wait to join. Only their seeds know them.
func newcomersOf(everyone map[string]Record) (all []report.Newcomer) {
	wanted := map[string]string{}
	for _, s := range everyone {
		maps.Copy(wanted, s.Newcomers)
	}
	for _, name := range slices.Sorted(maps.Keys(wanted)) {
		n := report.Newcomer{Name: name}
		if sites.CheckName(wanted[name]) == nil { // it becomes part of a command line
			n.Site = wanted[name]
		}
		all = append(all, n)
	}
	return all
}

// blockedUDP returns the members that get no UDP packets from some others.
func blockedUDP(everyone map[string]Record) (all []report.BlockedUDP) {
	for _, name := range slices.Sorted(maps.Keys(everyone)) {
		from := slices.DeleteFunc(slices.Clone(everyone[name].Unheard), func(sender string) bool {
			up, sameSite := everyone[sender].Peers[name]
			return !everyone[sender].SendsBeacons || sameSite && !up // it sends none to a member that it cannot reach
		})
		if len(from) > 0 {
			all = append(all, report.BlockedUDP{To: name, From: from})
		}
	}
	return all
}

// lackingPassword returns the members that ask for no password, although another one with the same users does.
func lackingPassword(everyone map[string]Record) (names []string) {
	asks := map[uint64]bool{} // by version of the users
	for _, s := range everyone {
		asks[s.UsersVersion] = asks[s.UsersVersion] || s.AsksPassword != nil && *s.AsksPassword
	}
	for _, name := range slices.Sorted(maps.Keys(everyone)) {
		if s := everyone[name]; s.AsksPassword != nil && !*s.AsksPassword && asks[s.UsersVersion] {
			names = append(names, name)
		}
	}
	return names
}
