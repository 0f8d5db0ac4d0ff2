package dbcopy

import (
	"strings"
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
			want := ""
			switch wasAlone := from == "redis" || from == "standalone"; {
			case wasAlone && to == "addr":
				want = "--addr-mode standalone"
			case !wasAlone && to == "standalone":
				want = "--addr-mode both"
			}
			if got := addrModeAdvice(&job.Job{From: source, To: target}); (got == "") != (want == "") || !strings.Contains(got, want) {
				t.Errorf("from %s to %s: %q", from, to, got)
			}
		}
	}
}
