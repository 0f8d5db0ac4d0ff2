package admin

import (
	"fmt"
	"strings"
)

// The parameters that demand copies of each write.
const minReplicasName, maxLagName = "min-replicas-to-write", "min-replicas-max-lag"

// CheckMinReplicas returns an error if a node's parameters demand more copies than a key has with n owners.
// The node would start, and refuse every write.
func CheckMinReplicas(list []Parameter, n int) error {
	draft, err := NewDraft()
	if err != nil {
		return err
	}
	for _, p := range list {
		if name, _ := draft.Find(strings.ToLower(p.Name)); name == minReplicasName || name == maxLagName {
			if err := draft.Set(name, p.Value); err != nil {
				return errParameter(p, err)
			}
		}
	}
	draft.config.refresh()
	if least := draft.config.now.Load().MinReplicas; least > 0 && least >= n {
		return fmt.Errorf("%s %d would refuse every write, because a key has --n (%d) copies in all: lower it", minReplicasName, least, n)
	}
	return nil
}
