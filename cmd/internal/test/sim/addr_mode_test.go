package sim

import (
	"strings"
	"testing"

	"github.com/dynaring/dynaring/cmd/internal/node/config"
)

// The mode with which a cluster was founded holds at a node that comes with an empty disk and without the flag.
func TestClusterKeepsItsAddrMode(t *testing.T) {
	for name, test := range map[string]struct {
		founding func(*config.Config)
		enabled  string
	}{
		"new":         {func(*config.Config) {}, "cluster_enabled:0"},
		"with a flag": {func(cfg *config.Config) { cfg.AddrMode = config.ModeBoth }, "cluster_enabled:1"},
	} {
		t.Run(name, func(t *testing.T) {
			configure := test.founding
			o := Options{Seed: 1, Configure: func(_ string, cfg *config.Config) { configure(cfg) }}
			inClusterWith(t, o, threeNodes, func(c *Cluster, ask func(string, ...string) (any, error)) {
				want := func(node, command, part string) {
					t.Helper()
					if got := FormatReply(ask(node, strings.Fields(command)...)); !strings.Contains(got, part) {
						t.Fatalf("%s at %s: %s, want %s", command, node, got, part)
					}
				}
				want("n2", "INFO cluster", test.enabled)

				configure = func(*config.Config) {}
				c.mustFault(t, "stop n1", "stop n2", "stop n3", "wipe n3", "start n3")
				for _, question := range []string{"INFO cluster", "CONFIG GET cluster-enabled", "CLUSTER KEYSLOT k"} {
					want("n3", question, "LOADING")
				}
				c.mustFault(t, "start n1", "start n2")
				succeed(t, c.AwaitReady())
				want("n1", "INFO cluster", test.enabled)
				want("n3", "INFO cluster", test.enabled)

				for mode, enabled := range map[string]string{config.ModeBoth: "cluster_enabled:1", config.ModeStandalone: "cluster_enabled:0"} {
					configure = func(cfg *config.Config) { cfg.AddrMode = mode }
					c.mustFault(t, "stop n3", "start n3")
					want("n3", "INFO cluster", enabled)
					want("n1", "INFO cluster", test.enabled)
				}
			})
		})
	}
}
