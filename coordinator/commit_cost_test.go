//go:build !race

package coordinator

import (
	"bytes"
	"fmt"
	"testing"
	"testing/synctest"
)

// The costs of package budget rest on how often a commit copies its values and keys. The bounds are for
// three nodes together, with garbage and with their files, which are in memory. The race detector
// allocates more.
func TestCommitsAllocateLittle(t *testing.T) { // not parallel: see meteredCluster
	const size, keys = 5 << 20, 5000
	value := bytes.Repeat([]byte("x"), size)
	manyKeys := func(format string) [][]byte {
		args := argsOf("MSET")
		for i := range keys {
			args = append(args, fmt.Appendf(nil, format, i), value[:10])
		}
		return args
	}
	for _, test := range []struct {
		name        string
		args        [][]byte
		units, most uint64 // bytes or keys; bytes allocated for each
	}{
		{"a value and its commit record", append(argsOf("MSET a 1 b"), value), size, 62},
		{"keys of one slot", append(manyKeys("{a}%d"), argsOf("b 1")...), keys, 15_000},
		{"keys of many slots", manyKeys("%d"), keys, 18_500},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newMeteredCluster(t)
				spent := c.measure(func() { c.must(c.try(c.nodes["n1"], test.args, true)) })
				if got := spent[bytesAllocated] / test.units; got > test.most {
					t.Errorf("%d bytes for each, want at most %d", got, test.most)
				}
			})
		})
	}
}
