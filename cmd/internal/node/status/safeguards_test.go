package status

import (
	"fmt"
	"testing"

	"github.com/dynaring/dynaring/storage"
)

func TestMissingSafeguards(t *testing.T) {
	t.Parallel()
	strict := &Safeguards{Renamed: []string{"CONFIG", "KEYS"}, NoDebug: true, TLSPort: true, MinReplicas: 1}
	lax := &Safeguards{Durability: storage.Interval}
	for name, c := range map[string]struct {
		n1, n2, remote *Safeguards
		want           string
	}{
		"all strict":           {strict, strict, strict, "[]"},
		"all lax":              {lax, lax, lax, "[]"},
		"the previous release": {strict, nil, nil, "[]"},
		"only that and lax":    {lax, nil, nil, "[]"},
		"a lax member": {strict, lax, strict, "[{rename-command CONFIG, rename-command KEYS, min-replicas-to-write 1 [n2] true} " +
			"{enable-debug-command no, a TLS port, --durability always [n2] false}]"},
		"a lax site": {strict, strict, lax, "[{rename-command CONFIG, rename-command KEYS [w1] true} {enable-debug-command no, a TLS port [w1] false}]"},
		"each lacks one": {&Safeguards{Renamed: []string{"KEYS"}, MinReplicas: 2}, &Safeguards{Renamed: []string{"SYNC"}, MinReplicas: 1}, nil,
			"[{rename-command KEYS, min-replicas-to-write 2 [n2] true} {rename-command SYNC [n1] true}]"},
	} {
		site := map[string]Record{"n1": {Safeguards: c.n1}, "n2": {Safeguards: c.n2}}
		everyone := map[string]Record{"n1": site["n1"], "n2": site["n2"], "w1": {Safeguards: c.remote}}
		if got := fmt.Sprint(missingSafeguards(site, everyone)); got != c.want {
			t.Errorf("%s:\ngot  %s\nwant %s", name, got, c.want)
		}
	}
}
