package dbcopy

import (
	"testing"

	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/endpoint"
	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/job"
)

func TestAddrModeAdvice(t *testing.T) {
	t.Parallel()
	ends := map[string]endpoint.Endpoint{
		"redis":        {Product: endpoint.Redis},
		"cluster":      {Product: endpoint.Redis, Cluster: true, SaysCluster: true},
		"addr":         {Product: endpoint.Dynaring, SaysCluster: true},
		"standalone":   {Product: endpoint.Dynaring},
		"cluster-addr": {Product: endpoint.Dynaring, Cluster: true, SaysCluster: true},
	}
	for from, source := range ends {
		for to, target := range ends {
			want := (from == "redis" || from == "standalone") && to == "addr"
			if got := addrModeAdvice(&job.Job{From: source, To: target}); (got != "") != want {
				t.Errorf("from %s to %s: %q", from, to, got)
			}
		}
	}
}
