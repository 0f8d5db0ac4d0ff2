package sim

import (
	"testing"
	"time"
)

func TestStrictPrefixesReachAllMembers(t *testing.T) {
	inCluster(t, threeNodes, func(c *Cluster, ask func(string, ...string) (any, error)) {
		time.Sleep(3 * time.Second)
		_, err := ask("n1", "CONFIG", "SET", "strict-prefixes", "stock: lock:")
		succeed(t, err)
		for _, name := range c.Names() {
			if got := FormatReply(ask(name, "CONFIG", "GET", "strict-prefixes")); got != "[strict-prefixes lock: stock:]" {
				t.Errorf("%s: %s", name, got)
			}
		}
	})
}
