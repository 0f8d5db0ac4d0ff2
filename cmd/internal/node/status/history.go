package status

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/dynaring/dynaring/antientropy/sites"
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
	byID := map[ring.EventID]ring.Event{}
	for _, e := range v.History.Events() {
		if e.IsPlaceholder() {
			continue
		}
		if e.Kind == ring.Join {
			names[e.Actor] = e.Name
		}
		name, detail := e.Name, eventDetail(&e)
		if byID[e.ID] = e; e.Of != nil {
			name, detail = describeSiteEvent(&e, byID[e.Since])
		}
		reply = append(reply, proto.Map{
			"id", e.ID.String(), "time", e.Time.Millis(), "kind", e.Kind.String(), "name", name,
			"detail", detail, "issuer", names[e.By],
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
		if e.Site != "" {
			d += " site=" + e.Site
		}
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

var stepNames = map[ring.Step]string{ring.Closed: "closed", ring.Drained: "drained", ring.Fetched: "fetched", ring.Copied: "copied", ring.Sealed: "sealed", ring.Admitted: "admitted"}

// describeSiteEvent returns the site that an event is about, and its details. began is the event that it
// continues, if any.
func describeSiteEvent(e *ring.Event, began ring.Event) (site, detail string) {
	began.Kind = cmp.Or(began.Kind, ring.Snapshot) // it was compacted
	switch e.Kind {
	case ring.AddSite:
		detail = fmt.Sprintf("nodes=%d", e.MinMembers)
	case ring.SetHome:
		detail = "databases=" + sites.ListDatabases(e.Of.Databases)
	case ring.Suspend:
		detail = "going-on=" + strings.Join(e.Of.Sites, ",")
	case ring.Progress:
		return began.Site, "of=" + began.Kind.String() + " step=" + stepNames[e.Of.Step]
	case ring.Complete:
		return began.Site, "of=" + began.Kind.String()
	}
	switch {
	case e.Of.Force && e.Kind == ring.Suspend:
		detail += " held"
	case e.Of.Force:
		detail += " force"
	}
	return e.Site, strings.TrimSpace(detail)
}
