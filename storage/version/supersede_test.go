package version

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// A cell that supersedes another one, or its head, is the merge of both.
func TestSupersedes(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		w := newFieldWorld(t)
		cells := slices.Concat(w.replicas, w.network)
		for _, newer := range cells {
			for _, older := range cells {
				c, old := newer.cell, older.cell
				if old == nil {
					continue
				}
				supersedes := c.Supersedes(old)
				if old.CanSplit() && !old.IsDelta {
					head, _ := old.Split(2)
					supersedes = supersedes || c.Supersedes(head.Cell())
				}
				if supersedes && !bytes.Equal(mergeFully(old, c).Bytes(), c.Bytes()) {
					t.Fatalf("%s\n%v supersedes\n%v, but their merge is\n%v", strings.Join(w.log, "\n"), c, old, mergeFully(old, c))
				}
			}
		}
	})
}
