package status

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/health"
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
	reply, everyone := []any{0}, r.gatherEveryone(ctx, v.Ring)
	reasons := unsettledSites(v.Ring, r.Mesh.Self, everyone)
	for _, site := range r.sitesNow(v.Ring, everyone) {
		reasons = append(reasons, site.Waits...)
		if len(site.Behind) > 0 {
			reasons = append(reasons, "site "+site.Name+" is catching up")
		}
	}
	for _, site := range v.Ring.Sites() {
		reasons = slices.Concat(reasons, unsettled(site.Names(), everyone), pendingChanges(site))
	}
	for _, why := range reasons {
		reply = append(reply, why)
	}
	if len(reply) == 1 {
		reply[0] = 1
	}
	return reply, nil
}

// unsettled returns the reasons why a site is not settled, none if it is. A site is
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
		out = append(out, disagreements(name, &s, first, found[first])...)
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
			if !slices.Contains(members, other) && !told[other] { // another cluster, or a node of another site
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

// disagreements returns what two members do not agree on.
func disagreements(name string, s *Record, other string, o Record) (out []string) {
	if s.History != o.History {
		out = append(out, name+" has a different ring history than "+other)
	}
	if s.UsersVersion != o.UsersVersion {
		out = append(out, name+" has different ACL users than "+other)
	}
	if s.StrictPrefixes != o.StrictPrefixes {
		out = append(out, name+" has different strict-prefixes than "+other)
	}
	return out
}

// unsettledReasons returns the reasons that concern this node alone.
func (s *Record) unsettledReasons() []string {
	var out []string
	say := func(format string, args ...any) { out = append(out, s.Node+" "+fmt.Sprintf(format, args...)) }
	if s.Condition == health.Ejected || s.Condition == health.Stalled {
		out = append(out, s.Reason)
	}
	if health.IsLoading(s.Condition) {
		say("is loading")
	}
	for _, h := range s.Hints {
		if h.Cells > 0 {
			say("keeps %s for %s (%d bytes)", report.Plural(int(h.Cells), "hint"), h.Owner, h.Bytes)
		}
		if h.Full {
			say("has dropped hints for %s, which needs a full comparison", h.Owner)
		}
	}
	for _, site := range slices.Sorted(maps.Keys(s.Sites)) {
		switch b := s.Sites[site]; {
		case !b.Reached:
			say("does not see site %s", site)
		case b.Hints > 0:
			say("keeps %s for site %s (%d bytes)", report.Plural(int(b.Hints), "hint"), site, b.HintBytes)
		case b.Unsynced > 0 || b.Resyncing:
			say("has yet to compare %s with site %s", report.Plural(b.Unsynced, "slot"), site)
		case b.Lag > 0:
			say("is sending writes to site %s", site)
		}
	}
	if s.Records > 0 {
		say("has to finish %s", report.Plural(s.Records, "transaction"))
	}
	if s.UsersUnsettled {
		say("waits for a majority to accept an ACL change")
	}
	if s.Strays > 0 {
		say("holds %s of other nodes' slots", report.Plural(s.Strays, "key"))
	}
	if s.Damage.Now > 0 {
		say("has %s that the other replicas have not repaired yet", report.Plural(s.Damage.Now, "damaged row"))
	}
	if s.Pending > 0 {
		say("has taken over %d of %s", s.Pulled, report.Plural(s.Pending, "slot"))
	}
	if s.Unsynced > 0 {
		say("is not known to be in sync: %s with another replica, for up to %v", report.Plural(s.Unsynced, "slot"), s.Lag.Round(time.Millisecond))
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
