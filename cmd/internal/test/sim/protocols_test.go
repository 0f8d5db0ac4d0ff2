package sim

import (
	"testing"

	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/ring/upgrade"
)

// protocol is the way in which the leaders of a cluster commit. All uses of storesFirst go with the paths of release 0.14.
type protocol string

const (
	holdsWrites protocol = "holds-writes" // as package commitpoint describes
	storesFirst protocol = "stores-first" // as long as --compatible-with holds the upgrade
)

func (p protocol) configure(cfg *config.Config) {
	if p == storesFirst {
		cfg.CompatibleWith = upgrade.PreviousRelease
	}
}

// options returns those of a cluster with this protocol.
func (p protocol) options(seed uint64) Options {
	return Options{Seed: seed, Configure: func(_ string, cfg *config.Config) { p.configure(cfg) }}
}

// inBothProtocols runs a test as a subtest for each protocol.
func inBothProtocols(t *testing.T, test func(*testing.T, protocol)) {
	for _, p := range []protocol{holdsWrites, storesFirst} {
		t.Run(string(p), func(t *testing.T) { test(t, p) })
	}
}
