package txn

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
)

// Each line of testdata/protocols names the traits of a shape.
func TestProtocols(t *testing.T) {
	t.Parallel()
	names := [...]string{plainWrite: "a plain write", inOnePhase: "one phase", inTwoPhases: "two phases"}
	datadriven.RunTest(t, "testdata/protocols", func(t *testing.T, d *datadriven.TestData) string {
		var out strings.Builder
		for line := range strings.Lines(d.Input) {
			var s shape
			traits := map[string]*bool{
				"one-slot": &s.oneSlot, "any-slots": new(bool), "plain": &s.plain, "too-many-calls": &s.tooManyCalls,
				"bulky": &s.bulky, "not-held": &s.isNotHeld, "watches-several": &s.watchesSeveral, "hides-failover": &s.hidesFailover,
			}
			for trait := range strings.FieldsSeq(line) {
				*traits[trait] = true
			}
			fmt.Fprintf(&out, "%-44s %s\n", strings.TrimSpace(line), names[chooseProtocol(s)])
		}
		return out.String()
	})
}
