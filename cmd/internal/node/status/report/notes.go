package report

import (
	"slices"

	"github.com/dynaring/dynaring/resp/script/untagged"
)

// Notes describe what an operator should know, although all may be well.
func (s Status) Notes() []string {
	notes := slices.Concat(s.tlsNotes(), s.siteNotes(), s.safeguardNotes())
	for _, name := range s.Slow {
		notes = append(notes, name+" answers much more slowly than the others, so they lead its slots: unless it is meant to be far away, check its network and its CPU")
	}
	for _, keys := range s.Untagged {
		notes = append(notes, "a hot script on "+keys+" keeps calling keys of other nodes, which makes it very slow: "+untagged.Cure)
	}
	if s.Upgrade != "" {
		notes = append(notes, s.Upgrade)
	}
	return notes
}
