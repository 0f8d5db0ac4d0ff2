package blackbox

import (
	"fmt"
	"regexp"
	"strings"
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

// While a member is down, no value is confirmed, and the reply tells a repeat from a change.
func TestRepeatedStrictPrefixesAreNoChange(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	c.n(1).waitForOK("CONFIG", "SET", "strict-prefixes", "stock: lock:")
	c.n(3).kill()
	for _, step := range [][2]string{
		{"lock: stock:", "UNCERTAIN strict-prefixes has this value already"},
		{"order:", "UNCERTAIN strict-prefixes is changed"},
	} {
		_, err := c.n(1).try("CONFIG", "SET", "strict-prefixes", step[0])
		if !strings.HasPrefix(fmt.Sprint(err), step[1]) {
			t.Errorf("%q gets %v", step[0], err)
		}
	}
}
