package status

import (
	"context"
	"slices"

	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/ring"
)

// Ring returns the reply of DCLUSTER RING: all slots in order, in ranges that have the same owners
// and pending owners. The first owner is the slot leader.
func (r *Reporter) Ring(context.Context) (any, error) {
	v := r.Mesh.View()
	if v.Ring == nil {
		return nil, r.Mesh.LoadingError()
	}
	reply := []any{}
	for _, s := range v.Ring.Ranges() {
		owners, pending := splitOwners(s.Preference)
		reply = append(reply, proto.Map{"first", int(s.Range.Lo), "last", int(s.Range.Hi), "owners", owners, "pending", pending})
	}
	return reply, nil
}

// splitOwners returns a slot's owners and pending owners. A new owner counts as pending until the
// handover is complete.
func splitOwners(p *ring.Preference) (owners, pending []string) {
	for _, name := range p.Owners {
		if len(p.Groups) > 0 && !slices.Contains(p.Groups[0].Owners, name) {
			pending = append(pending, name)
		} else {
			owners = append(owners, name)
		}
	}
	return owners, append(pending, p.Pending...)
}
