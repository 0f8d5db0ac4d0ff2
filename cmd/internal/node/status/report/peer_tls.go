package report

import (
	"fmt"
	"strings"
)

// tlsNotes describe a transition to or from TLS between nodes. They are no findings, because
// operators wait for "All is well" between two nodes of that transition. After a day, it is a
// [Task].
func (s Status) tlsNotes() (notes []string) {
	var inTransition []string
	allEnabled := true
	for _, m := range s.Members {
		if m.TLSTransition {
			inTransition = append(inTransition, m.Name)
		}
		if m.PlainPeers != "" {
			notes = append(notes, fmt.Sprintf("%s is connected without TLS to %s", m.Name, strings.ReplaceAll(m.PlainPeers, ",", ", ")))
		}
		allEnabled = allEnabled && m.PeerTLS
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
