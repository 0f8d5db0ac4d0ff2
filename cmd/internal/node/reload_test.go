package node

import (
	"testing"

	"github.com/dynaring/dynaring/resp/admin"
)

// A second SIGHUP must not report success for a setting that the first one could not apply.
func TestReloadRetriesWhatHasFailed(t *testing.T) {
	t.Parallel()
	n, _ := runServing(t)
	bad := n.cfg
	bad.RedisConfig = []admin.Parameter{{Name: "evict-databases", Value: "200"}}
	if n.Reload(n.cfg, bad) == nil || n.Reload(bad, bad) == nil {
		t.Error("a reload has succeeded, although no database 200 exists")
	}
	if err := n.Reload(bad, n.cfg); err != nil {
		t.Errorf("after the line is removed: %v", err)
	}
}
