package status

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/dynaring/dynaring/antientropy"
	"github.com/dynaring/dynaring/cmd/internal/node/mesh"
	"github.com/dynaring/dynaring/cmd/internal/node/upgrade"
	"github.com/dynaring/dynaring/resp/proto"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/gossip"
)

// Status returns the cluster's settings, and the members as this node sees them, with what each
// of them says of itself.
func (r *Reporter) Cluster(ctx context.Context) (any, error) {
	v := r.Mesh.View()
	if v.Ring == nil {
		return nil, r.Mesh.LoadingError()
	}
	found, shares := r.Gather(ctx, v.Ring), sharesOf(v.Ring)
	members := []any{}
	for _, m := range v.Ring.Members() {
		members = append(members, r.describe(v, &m, shares[m.Name], found))
	}
	cfg := v.Ring.Config()
	reply := proto.Map{
		"cluster", fmt.Sprintf("%016x", cfg.Cluster), "self", r.Mesh.Self, "n", cfg.N, "r", r.R, "w", r.W,
		"placement", cfg.Placement, "partitions", cfg.Partitions,
	}
	if cfg.Placement != ring.PlacementEqual {
		reply = append(reply, "tokens", cfg.Tokens) // of a node of weight 1
	}
	return append(reply, "protocol", upgrade.CommonVersion(v), "versions-read", divergence(found), "apart", incompatibilities(found), "members", members), nil
}

// divergence returns as a text which share of the keys read had at most 1 version, 2, 3 …
func divergence(found map[string]antientropy.Status) string {
	var reads []uint64
	all := uint64(0)
	for _, s := range found {
		reads = append(reads, make([]uint64, max(0, len(s.Reads)-len(reads)))...)
		for i, n := range s.Reads {
			reads[i] += n
			all += n
		}
	}
	if all == 0 {
		return "none yet"
	}
	var parts []string
	for i, n := range reads {
		if n > 0 {
			parts = append(parts, fmt.Sprintf("%d: %.6g%%", i+1, 100*float64(n)/float64(all)))
		}
	}
	return strings.Join(parts, ", ")
}

// share is what a member has of the slots.
type share struct {
	owned, pending int             // slots now, and slots to come
	with           map[string]bool // the other owners of these slots
}

// sharesOf returns the members' shares. Slots that a member owns already, but that are still
// being handed over, count as coming.
func sharesOf(r *ring.Ring) map[string]share {
	all := map[string]share{}
	for _, s := range r.Ranges() {
		p := s.Preference
		for _, name := range p.Owners {
			of := all[name]
			if len(p.Groups) > 0 && !slices.Contains(p.Groups[0].Owners, name) {
				of.pending += s.Range.Len()
			} else {
				of.owned += s.Range.Len()
			}
			if of.with == nil {
				of.with = map[string]bool{}
			}
			for _, other := range p.Owners {
				if other != name {
					of.with[other] = true
				}
			}
			all[name] = of
		}
		for _, name := range p.Coming {
			of := all[name]
			of.pending += s.Range.Len()
			all[name] = of
		}
	}
	return all
}

// describe returns what DCLUSTER STATUS shows of a member. found has what the members say of
// themselves.
func (r *Reporter) describe(v *gossip.View, m *ring.Member, has share, found map[string]antientropy.Status) proto.Map {
	seen := []any{} // how the others that have answered see it
	for _, other := range slices.Sorted(maps.Keys(found)) {
		if by := found[other]; other != m.Name {
			seen = append(seen, []string{other, peerState(&by, m.Name)})
		}
	}
	s, answered := found[m.Name]
	var hints, reunions any = proto.NullArray{}, proto.NullArray{}
	if answered {
		hints, reunions = hintsFor(&s), resyncsOf(&s)
	}
	meta := v.Members[m.Name]
	silent, failure := whyAbsent(m.Name, found)
	return slices.Concat(proto.Map{
		"name", m.Name, "state", r.Mesh.State(v, m.Name), "actor", fmt.Sprintf("%016x", m.Actor), "zone", m.Zone, "weight", m.Weight,
		"slots", has.owned, "coming", has.pending, "leaving", yesIf(m.Leaving), "heir", m.Successor,
		"addr", meta.Addr, "cluster-addr", meta.ClusterAddr, "peer-addr", meta.PeerAddr, "gossip-addr", meta.GossipAddr, "http-addr", meta.HTTPAddr,
		"version", meta.Version, "protocol", upgrade.VersionsOf(meta).String(),
	}, memberValues(&s, answered, has), proto.Map{
		"seen-by", seen, "hints-for", hints, "reunions", reunions, "silent", yesIf(silent), "failure", failure,
	})
}

// whyAbsent returns what the members know of why one of them has not answered: whether it is silent,
// unlike a process that has ended, and the failure that it has reported.
func whyAbsent(name string, found map[string]antientropy.Status) (silent bool, failure string) {
	if _, answered := found[name]; answered {
		return false, ""
	}
	for _, other := range slices.Sorted(maps.Keys(found)) {
		silent = silent || slices.Contains(found[other].Silent, name)
		failure = cmp.Or(failure, found[other].Failures[name])
	}
	return silent, failure
}

// memberValues returns what a member says of itself: names and values in turn, so that a new one is
// one line. If the member did not answer, numbers are -1 and texts null.
func memberValues(s *antientropy.Status, answered bool, has share) proto.Map {
	cells, bytes, oldest := HintTotals(s)
	values := proto.Map{
		"hints", cells,
		"hint-bytes", bytes,
		"oldest-hint", oldest, // ms
		"strays", s.Strays, // cells that it holds although other nodes own their slots
		"stray-rate", int64(math.Ceil(s.ReturnedStrays.Rate)), // strays given back to their owners, a second
		"unstepped", s.Unstepped, // pairs of a changed slot and another owner not known to agree yet
		"lag", s.Lag.Milliseconds(), // for which the oldest of these pairs has been so
		"last-full", lastFull(s, has.with),
		"collected", int64(s.Tombstones.Collected),
		"lost", int64(s.Damage.Lost), // damaged cells that no other owner holds
		// The member's ring may be newer than this node's. Slots that count as coming only here
		// are slots that the member has pulled.
		"pulled", min(max(s.Pulled+has.pending-s.Pending, 0), has.pending),
		"pull-rate", int64(s.Rebalance.Rate), // bytes a second
		"pull-left", s.Rebalance.Left.Milliseconds(), // at that rate; 0: not known
		"held-up", s.Tombstones.HeldUp, // why dead cells cannot be collected
		"certificate", s.Certificate, // what to do if it expires soon
		"clock", s.Clock, // by how much it is off, and what to do
		"condition", s.Condition, // "ok", or one word why it cannot serve
		"reason", s.Reason, // the same as a text for people
		"disk", s.Disk, // what to do if it hangs
	}
	for i := 1; !answered && i < len(values); i += 2 {
		if _, text := values[i].(string); text {
			values[i] = nil
		} else {
			values[i] = -1
		}
	}
	return values
}

// hintsFor returns the hints that a member keeps, by owner.
func hintsFor(s *antientropy.Status) (out []any) {
	for _, h := range s.Hints {
		if h.Cells > 0 {
			rate := strconv.FormatFloat(s.Handoff.Owners[h.Owner].Rate, 'f', 1, 64) // cells handed over a second
			out = append(out, proto.Map{"owner", h.Owner, "cells", h.Cells, "bytes", h.Bytes, "age", s.HintAge(h.Oldest).Milliseconds(), "rate", rate})
		}
	}
	return out
}

// resyncsOf returns the nodes that a member can reach again, and how far it has compared its
// slots with each of them.
func resyncsOf(s *antientropy.Status) (out []any) {
	for _, name := range slices.Sorted(maps.Keys(s.Resyncs)) {
		r := s.Resyncs[name]
		out = append(out, proto.Map{"with", name, "slots", r.Slots, "done", r.Done})
	}
	return out
}

func yesIf(is bool) string {
	if is {
		return "yes"
	}
	return ""
}

// HintTotals returns how much a member keeps for others, and the age of the oldest write among
// that, in ms.
func HintTotals(s *antientropy.Status) (cells, bytes, oldest int64) {
	for _, h := range s.Hints {
		cells, bytes, oldest = cells+h.Cells, bytes+h.Bytes, max(oldest, s.HintAge(h.Oldest).Milliseconds())
	}
	return cells, bytes, oldest
}

// lastFull returns since when a member was fully compared with every co-owner, in Unix ms; 0: not
// yet.
func lastFull(s *antientropy.Status, partners map[string]bool) (since int64) {
	for name := range partners {
		at, ok := s.LastFull[name]
		if !ok {
			return 0
		}
		if ms := at.UnixMilli(); since == 0 || ms < since {
			since = ms
		}
	}
	return since
}

// Settled returns 1 if the cluster is at rest, or 0 and the reasons why not.
func (r *Reporter) Settled(ctx context.Context) (any, error) {
	v := r.Mesh.View()
	if v.Ring == nil {
		return nil, r.Mesh.LoadingError()
	}
	reply := []any{0}
	for _, why := range append(antientropy.Unsettled(v.Ring.Names(), r.Gather(ctx, v.Ring)), pendingChanges(v.Ring)...) {
		reply = append(reply, why)
	}
	if len(reply) == 1 {
		reply[0] = 1
	}
	return reply, nil
}

// peerState returns how the node that has answered s sees a member.
func peerState(s *antientropy.Status, member string) string {
	switch {
	case s.Peers[member]:
		return "up"
	case s.DownReasons[member] != "":
		return s.DownReasons[member]
	}
	return "down"
}

// incompatibilities returns the members' messages about nodes that they have no version in common
// with, and about other clusters. Equal messages are returned once, and only one message
// about each cluster.
func incompatibilities(found map[string]antientropy.Status) []string {
	var out []string
	clusters := map[string]bool{}
	for _, name := range slices.Sorted(maps.Keys(found)) {
		for who, why := range found[name].Incompatible {
			if strings.HasPrefix(who, mesh.OtherClusterPrefix) {
				if clusters[who] {
					continue
				}
				clusters[who] = true
			}
			out = append(out, why)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// pendingChanges says who is leaving, and whether owners are changing.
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
