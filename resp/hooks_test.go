package resp

import (
	"strings"
	"testing"

	"github.com/dynaring/dynaring/coordinator/eviction/maxdata"
)

// A poll cannot see a write that is under way, so its bytes stay charged until it has run.
func TestWriteInFlightHoldsItsCredit(t *testing.T) {
	t.Parallel()
	const valueBytes = 1000
	value := strings.Repeat("v", valueBytes)
	for name, lines := range map[string][]string{
		"one key":     {"SET a " + value},
		"two slots":   {"MSET a " + value + " b v"},
		"transaction": {"MULTI", "SET a " + value, "EXEC"},
	} {
		monitor := maxdata.NewMonitor()
		monitor.Replica.StoredBytes = func() int64 { return 0 }
		monitor.SetSettings(&maxdata.Settings{MaxData: 1 << 20})
		pollCredit := func() int64 {
			monitor.Poll(func() []maxdata.Usage { return []maxdata.Usage{{Node: "n1"}} })
			return monitor.Credit()
		}
		idle := pollCredit()
		during := idle
		n := newFake(t, 1, Options{Bound: monitor}).nodes[0]
		n.fault = func(string, []byte) error {
			during = pollCredit()
			return nil
		}
		client := n.client()
		for _, line := range lines {
			n.do(client, words(line))
		}
		if after := pollCredit(); during > idle-valueBytes || after != idle {
			t.Errorf("%s: the credit is %d before, %d during and %d after the write", name, idle, during, after)
		}
	}
}
