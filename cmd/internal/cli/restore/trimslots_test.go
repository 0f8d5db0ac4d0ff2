package restore

import (
	"bytes"
	"slices"
	"testing"

	"github.com/dynaring/dynaring/ring"
)

func TestParseTrimSlots(t *testing.T) {
	t.Parallel()
	for command, want := range map[string][]ring.Range{
		"TRIMSLOTS RANGES 2 0 0 9 16383": {{Lo: 0, Hi: 0}, {Lo: 9, Hi: 16383}},
		"TRIMSLOTS":                      nil,
		"TRIMSLOTS SLOTS 1 1 2":          nil,
		"TRIMSLOTS RANGES 2 1 2":         nil,
		"TRIMSLOTS RANGES 1 1":           nil,
		"TRIMSLOTS RANGES 1 2 1":         nil,
		"TRIMSLOTS RANGES 1 -1 2":        nil,
		"TRIMSLOTS RANGES 1 1 16384":     nil,
	} {
		got, err := parseTrimSlots(bytes.Fields([]byte(command)))
		if !slices.Equal(got, want) || (err != nil) != (want == nil) {
			t.Errorf("%s: %v, %v; want %v", command, got, err, want)
		}
	}
}
