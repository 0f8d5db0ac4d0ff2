package leadership

import "testing"

// A node has to ask those that have lost a slot which it owns, or has owned. To ask any others would make its claims and
// leases depend on nodes that have nothing to do with them.
func TestFormerOwners(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		before, after string
		want          []string
	}{
		{"ABC", "ABD", []string{"C"}},
		{"BCD", "ABD", []string{"C"}},
		{"ABC", "BDE", []string{"C"}},
		{"ABC", "BCD", nil},
		{"BCD", "BDE", nil},
	} {
		t.Run(c.before+"_to_"+c.after, func(t *testing.T) {
			s := newSolo(t, ringOf("ABCDE", c.before))
			for _, node := range s.Epochs().MissingPromises(nil) { // as after any start
				s.converse(RequestLease{Node: node}, agree)
			}
			s.Step(RingChanged{ringOf("ABCDE", c.after)})
			s.require("promises beyond the owners'", append([]string(nil), s.Epochs().MissingPromises(nil)...), c.want)
			s.Step(Recall{})
			s.require("recalled", receiversOf(s.Step(Recall{}), KindRecall), c.want)
		})
	}
}
