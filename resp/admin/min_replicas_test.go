package admin

import "testing"

func TestMinReplicasMustBeBelowN(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		list      []Parameter
		isRefused bool
	}{
		{},
		{list: []Parameter{{minReplicasName, "2"}}},
		{list: []Parameter{{minReplicasName, "3"}}, isRefused: true},
		{list: []Parameter{{"MIN-SLAVES-TO-WRITE", "3"}}, isRefused: true},
		{list: []Parameter{{minReplicasName, "3"}, {"min-slaves-max-lag", "0"}}},
	} {
		if err := CheckMinReplicas(c.list, 3); (err != nil) != c.isRefused {
			t.Errorf("%v: %v", c.list, err)
		}
	}
}
