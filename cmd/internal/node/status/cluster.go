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
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/maxdata"
	"github.com/dynaring/dynaring/cmd/internal/node/mesh"
	"github.com/dynaring/dynaring/cmd/internal/node/upgrade"
	"github.com/dynaring/dynaring/resp/proto"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/gossip"
)

// Cluster returns the reply of DCLUSTER STATUS: the cluster's settings, and for each member
// this node's view and the member's own report.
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
	if s := r.Bound.Monitor.Settings(); s.MaxData > 0 {
		reply = append(reply, "eviction", maxdata.DescribeEviction(s))
	}
	backups := r.Backups.Status()
	return append(reply, "protocol", upgrade.CommonVersion(v), "versions-read", divergence(found), "apart", incompatibilities(found), "members", members,
		"backup", backups.Summary(), "backup-problems", backups.Problems()), nil
}

// divergence formats the share of keys read that had at most 1 version, 2, 3 …
func divergence(found map[string]Record) string {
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

// share counts a member's slots.
type share struct {
	owned, pending int             // slots as owner, and as pending owner
	with           map[string]bool // the other owners of these slots
}

// sharesOf returns the members' shares. Slots whose handover to a member is not complete count
// as pending.
func sharesOf(r *ring.Ring) map[string]share {
	all := map[string]share{}
	for _, s := range r.Ranges() {
		p := s.Preference
		owners, pending := splitOwners(p)
		for _, name := range p.Owners {
			of := all[name]
			if slices.Contains(owners, name) {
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
		for _, name := range pending {
			of := all[name]
			of.pending += s.Range.Len()
			all[name] = of
		}
	}
	return all
}

// describe returns a member's entry in DCLUSTER STATUS. found holds the members' own reports.
func (r *Reporter) describe(v *gossip.View, m *ring.Member, has share, found map[string]Record) proto.Map {
	seen := []any{} // how each member that answered sees this one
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
	meta, usersLag := v.Members[m.Name], int64(-1)
	if answered {
		usersLag = int64(latestUsersVersion(found) - s.UsersVersion)
	}
	silent, failure := whyAbsent(m.Name, found)
	return slices.Concat(proto.Map{
		"name", m.Name, "state", r.Mesh.State(v, m.Name), "actor", fmt.Sprintf("%016x", m.Actor), "zone", m.Zone, "weight", m.Weight,
		"slots", has.owned, "coming", has.pending, "leaving", yesIf(m.Leaving), "heir", m.Successor,
		"addr", meta.Addr, "cluster-addr", meta.ClusterAddr, "peer-addr", meta.PeerAddr, "gossip-addr", meta.GossipAddr, "http-addr", meta.HTTPAddr,
		"tls-addr", meta.TLSAddr, "tls-cluster-addr", meta.TLSClusterAddr, "sentinel-addr", meta.SentinelAddr, "tls-sentinel-addr", meta.TLSSentinelAddr,
		"version", meta.Version, "protocol", upgrade.VersionsOf(meta).String(),
	}, memberValues(&s, answered, has), proto.Map{
		"seen-by", seen, "hints-for", hints, "reunions", reunions, "silent", yesIf(silent), "failure", failure,
		"users-lag", usersLag, "users-stale", yesIf(s.UsersStale),
		"behind", longestLagOf(m.Name, found).Milliseconds(),
		"users-file", s.UsersFile, "users-file-due", yesIf(s.UsersFileDue),
		"tasks", s.Tasks, "addr-mode", s.AddrMode, "databases", s.Databases,
	})
}

// longestLagOf returns for how long a member has lacked a write that another member has.
func longestLagOf(name string, found map[string]Record) (lag time.Duration) {
	for _, s := range found {
		lag = max(lag, s.LagOf(name))
	}
	return lag
}

func latestUsersVersion(found map[string]Record) (latest uint64) {
	for _, s := range found {
		latest = max(latest, s.UsersVersion)
	}
	return latest
}

// whyAbsent returns what the other members know about a member that did not answer: whether it
// is silent (frozen or partitioned, unlike a process that has ended), and any failure that it
// reported.
func whyAbsent(name string, found map[string]Record) (silent bool, failure string) {
	if _, answered := found[name]; answered {
		return false, ""
	}
	for _, other := range slices.Sorted(maps.Keys(found)) {
		silent = silent || slices.Contains(found[other].Silent, name)
		failure = cmp.Or(failure, found[other].Failures[name])
	}
	return silent, failure
}

// memberValues returns a member's own report as alternating names and values. If the member did
// not answer, numbers are -1 and texts null.
func memberValues(s *Record, answered bool, has share) proto.Map {
	cells, bytes, oldest := s.HintTotals()
	values := proto.Map{
		"hints", cells,
		"hint-bytes", bytes,
		"oldest-hint", oldest.Milliseconds(), // ms
		"strays", s.Strays, // cells that it holds although other nodes own their slots
		"stray-rate", int64(math.Ceil(s.ReturnedStrays.Rate)), // strays returned to their owners per second
		"unstepped", s.Unsynced, // pairs of a changed slot and a co-owner that are not known to be in sync
		"lag", s.Lag.Milliseconds(), // age of the oldest such pair
		"last-full", lastFull(s, has.with),
		"collected", int64(s.Tombstones.Collected),
		"lost", int64(s.Damage.Lost), // damaged cells that no other owner holds
		// The member's ring may be newer than this node's. Slots that are pending only in this
		// node's ring count as pulled.
		"pulled", min(max(s.Pulled+has.pending-s.Pending, 0), has.pending),
		"pull-rate", int64(s.Rebalance.Rate), // bytes a second
		"pull-left", s.Rebalance.Left.Milliseconds(), // at that rate; 0: not known
		"held-up", s.Tombstones.HeldUp, // why tombstones cannot be collected
		"certificate", s.Certificate, // warning of expiry
		"clock", s.Clock, // warning of clock skew
		"condition", s.Condition, // "ok", or one word why it cannot serve
		"reason", s.Reason, // the same as a text for people
		"disk", s.Disk, // warning of a hung sync
		"peer-tls", yesIf(s.PeerTLS),
		"peer-tls-transition", yesIf(s.TLSTransition),
		"plain-peers", strings.Join(s.PlainPeers, ","),
		"disk-bytes", int64(s.Stored),
		"disk-free", diskFree(s),
		"data-bytes", s.Data,
		"max-data", s.MaxData,
		"bound", s.Bound, // why it cannot hold max-data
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

// diskFree returns the free bytes of a member's file system; -1 if it does not report them.
func diskFree(s *Record) int64 {
	if s.DiskSize == 0 {
		return -1
	}
	return int64(s.DiskFree)
}

// hintsFor returns the hints that a member keeps, by owner.
func hintsFor(s *Record) (out []any) {
	for _, h := range s.Hints {
		if h.Cells > 0 {
			rate := strconv.FormatFloat(s.Handoff.Owners[h.Owner].Rate, 'f', 1, 64) // cells handed off per second
			out = append(out, proto.Map{"owner", h.Owner, "cells", h.Cells, "bytes", h.Bytes, "age", s.HintAge(h.Oldest).Milliseconds(), "rate", rate})
		}
	}
	return out
}

// resyncsOf returns the peers that a member has reconnected to, and the progress of its Merkle
// tree exchange with each.
func resyncsOf(s *Record) (out []any) {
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

// lastFull returns the time, in Unix ms, since which a member has completed a full exchange
// with every co-owner; 0: it has not yet.
func lastFull(s *Record, partners map[string]bool) (since int64) {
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

// peerState returns how the node with status s sees a member.
func peerState(s *Record, member string) string {
	switch {
	case s.Peers[member]:
		return "up"
	case s.DownReasons[member] != "":
		return s.DownReasons[member]
	}
	return "down"
}

// incompatibilities returns the members' messages about incompatible nodes and about other
// clusters, without duplicates, and with only one message about each cluster.
func incompatibilities(found map[string]Record) []string {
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
