package cluster

import (
	"fmt"
	"strings"
)

// tlsNotes describe a transition to or from TLS between nodes. They are no findings, because
// operators wait for "All is well" between two nodes of that transition.
func (s status) tlsNotes() (notes []string) {
	var inTransition []string
	allEnabled := true
	for _, m := range s.members {
		if get(m, "peer-tls-transition") != "" {
			inTransition = append(inTransition, get(m, "name"))
		}
		if plain := get(m, "plain-peers"); plain != "" {
			notes = append(notes, fmt.Sprintf("%s is connected without TLS to %s", get(m, "name"), strings.ReplaceAll(plain, ",", ", ")))
		}
		allEnabled = allEnabled && get(m, "peer-tls") != ""
	}
	if len(inTransition) == 0 {
		return notes
	}
	note := "--peer-tls-transition is on at " + strings.Join(inTransition, ", ")
	if allEnabled && len(notes) == 0 {
		note += ", but all nodes use TLS: remove it to refuse plain peers"
	}
	return append(notes, note)
}
