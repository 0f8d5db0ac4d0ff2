package status

import (
	"context"
	"fmt"
	"strings"

	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/ring"
)

// History returns the cluster's events, the oldest first.
func (r *Reporter) History(context.Context) (any, error) {
	v := r.Mesh.View()
	if v.History == nil {
		return nil, r.Mesh.LoadingError()
	}
	reply, names := []any{}, map[uint64]string{} // by actor
	for _, e := range v.History.Events() {
		if e.IsPlaceholder() {
			continue
		}
		if e.Kind == ring.Join {
			names[e.Actor] = e.Name
		}
		reply = append(reply, proto.Map{
			"id", e.ID.String(), "time", e.Time.Millis(), "kind", e.Kind.String(), "name", e.Name,
			"detail", eventDetail(&e), "issuer", names[e.By],
		})
	}
	return reply, nil
}

func eventDetail(e *ring.Event) string {
	switch e.Kind {
	case ring.Found:
		d := fmt.Sprintf("cluster=%016x n=%d placement=%s partitions=%d",
			e.Config.Cluster, e.Config.N, e.Config.Placement, e.Config.Partitions)
		if e.Config.Placement != ring.PlacementEqual {
			d += fmt.Sprintf(" tokens=%d", e.Config.Tokens)
		}
		return d
	case ring.Join:
		d := fmt.Sprintf("actor=%016x weight=%d", e.Actor, e.Weight)
		if e.Zone != "" {
			d += " zone=" + e.Zone
		}
		return d
	case ring.Ready:
		if len(e.Slots) == 0 {
			return "back" // see ring.Ring.BackEvent
		}
		slots := make([]string, len(e.Slots))
		for i, r := range e.Slots {
			slots[i] = r.String()
		}
		return "slots=" + strings.Join(slots, ",")
	case ring.Set:
		return fmt.Sprintf("weight=%d zone=%s", e.Weight, e.Zone)
	case ring.Replace:
		return "by=" + e.To
	case ring.Handover:
		n := 0
		for _, m := range e.Moves {
			for _, r := range m.Slots {
				n += r.Len()
			}
		}
		return fmt.Sprintf("slots=%d", n)
	}
	return ""
}
