package status

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/status/report"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/mesh"
)

// maxReasons bounds the result of unsettled.
const maxReasons = 64

// Settled returns 1 if the cluster has converged, or 0 and the reasons why not.
func (r *Reporter) Settled(ctx context.Context) (any, error) {
	v := r.Mesh.View()
	if v.Ring == nil {
		return nil, r.Mesh.LoadingError()
	}
	reply := []any{0}
	for _, why := range append(unsettled(v.Ring.Names(), r.Gather(ctx, v.Ring)), pendingChanges(v.Ring)...) {
		reply = append(reply, why)
	}
	if len(reply) == 1 {
		reply[0] = 1
	}
	return reply, nil
}

// unsettled returns the reasons why a cluster is not settled, none if it is. A cluster is
// settled when all members answer, see each other, have the same ring history and keep no hints
// or strays, and the owners of every slot are in sync. found has the members' statuses by name.
// unsettled is pure.
func unsettled(members []string, found map[string]Record) []string {
	var out []string
	say := func(format string, args ...any) { out = append(out, fmt.Sprintf(format, args...)) }
	first := "" // the first member that has answered
	told := map[string]bool{}
	for _, name := range members {
		s, ok := found[name]
		if !ok {
			say("%s does not answer", name)
			continue
		}
		if first == "" {
			first = name
		}
		if s.History != found[first].History {
			say("%s knows another history of the ring than %s", name, first)
		}
		if s.UsersVersion != found[first].UsersVersion {
			say("%s knows another version of the users than %s", name, first)
		}
		for _, other := range members {
			switch {
			case other == name || s.Peers[other]:
			case s.Incompatible[other] != "":
				say("%s does not see %s: %s", name, other, s.Incompatible[other])
			case s.DownReasons[other] == mesh.PeerOtherSecret:
				say("%s does not see %s: the two have different --cluster-secrets, or one has none", name, other)
			default:
				say("%s does not see %s", name, other)
			}
		}
		for _, other := range slices.Sorted(maps.Keys(s.Incompatible)) {
			if !slices.Contains(members, other) && !told[other] { // another cluster
				told[other], out = true, append(out, s.Incompatible[other])
			}
		}
		out = append(out, s.unsettledReasons()...)
	}
	if more := len(out) - maxReasons; more > 0 {
		out = append(slices.Clip(out[:maxReasons]), fmt.Sprintf("and %d reasons more", more))
	}
	return out
}

// unsettledReasons returns the reasons that concern this node alone.
func (s *Record) unsettledReasons() []string {
	var out []string
	say := func(format string, args ...any) { out = append(out, s.Node+" "+fmt.Sprintf(format, args...)) }
	for _, h := range s.Hints {
		if h.Cells > 0 {
			say("keeps %s for %s (%d bytes)", report.Plural(int(h.Cells), "cell"), h.Owner, h.Bytes)
		}
		if h.Full {
			say("could not keep everything for %s, which has to compare everything", h.Owner)
		}
	}
	if s.Records > 0 {
		say("has to finish %s", report.Plural(s.Records, "transaction"))
	}
	if s.UsersUnsettled {
		say("waits for a vote on the users")
	}
	if s.Strays > 0 {
		say("holds %s of other nodes' slots", report.Plural(s.Strays, "cell"))
	}
	if s.Damage.Now > 0 {
		say("has %s that the other owners have not replaced yet", report.Plural(s.Damage.Now, "damaged row"))
	}
	if s.Pending > 0 {
		say("has taken over %d of %s", s.Pulled, report.Plural(s.Pending, "slot"))
	}
	if s.Unsynced > 0 {
		say("is not known to be in step: %s with another owner, for up to %v", report.Plural(s.Unsynced, "slot"), s.Lag.Round(time.Millisecond))
	}
	return out
}

// pendingChanges lists the membership changes that are in progress.
func pendingChanges(r *ring.Ring) []string {
	var out []string
	for _, m := range r.Members() {
		if m.Leaving {
			out = append(out, m.Name+" is leaving")
		}
	}
	if r.Changing() {
		out = append(out, "slots are changing hands")
	}
	return out
}
