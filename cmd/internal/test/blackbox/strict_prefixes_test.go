package blackbox

import (
	"regexp"
	"testing"
)

// A flag seeds the setting, CONFIG SET replaces it, and a node that is killed after the OK has it while it is alone.
func TestStrictPrefixes(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, "--strict-prefixes", "stock: lock:")
	c.waitForSetting("strict-prefixes", "lock: stock:")
	c.n(2).waitForOK("CONFIG", "SET", "strict-prefixes", "order:")
	o := dynaring(t, "cluster", "status", "--verbose", "-a", c.n(1).addr())
	if !regexp.MustCompile(`Strict prefixes: +order:`).MatchString(o.stdout) {
		t.Errorf("the status lacks the prefixes: %v", o)
	}
	for _, s := range c.nodes {
		s.kill()
	}
	c.n(3).start()
	c.n(3).waitForReply(`strict-prefixes[ :]order:\]`, "CONFIG", "GET", "strict-prefixes")
}
