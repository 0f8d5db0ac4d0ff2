package commitpoint

import "slices"

// Finding is what some of the named processes know of a request (rule 11). The zero Finding says nothing.
//
//	complete 1, outcomes
type Finding struct {
	// Outcomes are those of its receipts, one after the other. One may come several times. W disks have their writes.
	Outcomes []byte
	// IsComplete says that the processes have admitted no further copy of it, and never will.
	IsComplete bool
}

// Encode returns the encoding of f.
func (f Finding) Encode() []byte {
	if f.IsComplete {
		return append([]byte{1}, f.Outcomes...)
	}
	return append([]byte{0}, f.Outcomes...)
}

// DecodeFinding reads what Encode has returned. The result aliases encoded.
func DecodeFinding(encoded []byte) (f Finding, ok bool) {
	if len(encoded) == 0 {
		return f, false
	}
	return Finding{Outcomes: encoded[1:], IsComplete: encoded[0] == 1}, true
}

// Settlement collects the findings of the nodes whose processes a request has named.
type Settlement struct {
	waiting      []string
	outcomes     []byte
	isIncomplete bool
}

// NewSettlement returns a Settlement that waits for some nodes.
func NewSettlement(nodes []string) *Settlement { return &Settlement{waiting: slices.Clone(nodes)} }

// Waiting returns the nodes that have yet to answer.
func (s *Settlement) Waiting() []string { return slices.Clone(s.waiting) }

// Add takes a node's finding. That of a node which is given up is zero.
func (s *Settlement) Add(node string, f Finding) {
	s.waiting = slices.DeleteFunc(s.waiting, func(other string) bool { return other == node })
	s.outcomes, s.isIncomplete = append(s.outcomes, f.Outcomes...), s.isIncomplete || !f.IsComplete
}

// Finding returns the finding of all nodes together.
func (s *Settlement) Finding() Finding {
	return Finding{Outcomes: s.outcomes, IsComplete: len(s.waiting) == 0 && !s.isIncomplete}
}
