package status

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/status/report"
	"github.com/dynaring/dynaring/coordinator/eviction/usage"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/coordinator/snapshot"
	"github.com/dynaring/dynaring/resp/acl"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/gossip"
	"github.com/dynaring/dynaring/ring/mesh"
	"github.com/dynaring/dynaring/ring/upgrade"
)

// Cluster returns the reply of DCLUSTER STATUS: the cluster's settings, and for each member
// this node's view and the member's own report. It names only keys that the user may read.
func (r *Reporter) Cluster(ctx context.Context, user *acl.User) (any, error) {
	v := r.Mesh.View()
	if v.Ring == nil {
		return nil, r.Mesh.LoadingError()
	}
	everyone := r.gatherEveryone(ctx, v.Ring)
	found, shares := inSite(v.Ring, everyone), sharesOf(v.Ring)
	cfg, backups := v.Ring.Config(), r.Backups.Status()
	s := report.Status{
		Cluster: fmt.Sprintf("%016x", cfg.Cluster), Self: r.Mesh.Self, N: cfg.N, R: r.R, W: r.W,
		Placement: cfg.Placement, Partitions: cfg.Partitions, Protocol: upgrade.CommonVersion(v),
		VersionsRead: divergence(found), Incompatible: incompatibilities(found),
		Backup: backups.Summary(), BackupProblems: backups.Problems(), Sites: r.describeSites(v, everyone),
		Stalls: stallsOf(everyone), Newcomers: newcomersOf(everyone), BlockedUDP: blockedUDP(everyone), NoPassword: lackingPassword(everyone),
		Siblings: siblingsOf(everyone, user), Upgrade: upgrade.DescribeProgress(v, r.Mesh.Self), CutLinks: cutLinks(found),
		MissingSafeguards: missingSafeguards(found, everyone), OldDumps: oldDumps(everyone), BlackHoles: blackHoles(everyone),
		StrictPrefixes: r.Strict.Prefixes().String(),
	}
	if cfg.Placement != ring.PlacementEqual {
		s.Tokens = cfg.Tokens
	}
	if settings := r.Bound.Monitor.Settings(); settings.MaxData > 0 {
		s.Eviction = usage.DescribeEviction(settings)
	}
	for _, m := range v.Ring.Members() {
		s.Members = append(s.Members, r.describe(v, &m, shares[m.Name], found))
		if r.Coordinator.Status(m.Name).Health() == route.Slow {
			s.Slow = append(s.Slow, m.Name)
		}
	}
	s.Untagged, _ = UntaggedQueues(everyone, user)
	s.Unscannable = r.describeUnscannable(v.Ring, s.Members)
	return RedactKeyNames(s.Reply(), user), nil
}

// describeUnscannable counts as a backup does, so that both name the same slots.
func (r *Reporter) describeUnscannable(site *ring.Ring, members []report.Member) string {
	var down []snapshot.Absence
	for _, m := range members {
		if report.IsDown(m) {
			down = append(down, snapshot.Absence{Member: m.Name})
		}
	}
	if short := snapshot.SlotsWithoutQuorum(site, down, func(width int) int { return min(r.R, width) }); len(short) > 0 {
		return route.DescribeSlots(short)
	}
	return ""
}

// stallsOf returns the stalled jobs of some members.
func stallsOf(found map[string]Record) (all []report.Stall) {
	for _, name := range slices.Sorted(maps.Keys(found)) {
		for _, s := range found[name].Stalls {
			all = append(all, report.Stall{Node: name, Work: string(s.Work), Job: s.Job, For: s.For, Error: s.Error, WaitsFor: s.WaitsFor})
		}
	}
	return all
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
func (r *Reporter) describe(v *gossip.View, m *ring.Member, has share, found map[string]Record) report.Member {
	s, meta := found[m.Name], v.Members[m.Name] // s has no condition if the member did not answer
	out := report.Member{
		Name: m.Name, State: r.Mesh.State(v, m.Name), Actor: fmt.Sprintf("%016x", m.Actor), Zone: m.Zone, Weight: m.Weight,
		Slots: int64(has.owned), Incoming: int64(has.pending), Leaving: m.Leaving, Successor: m.Successor,
		Addr: meta.Addr, ClusterAddr: meta.ClusterAddr, PeerAddr: meta.PeerAddr, GossipAddr: meta.GossipAddr, HTTPAddr: meta.HTTPAddr,
		TLSAddr: meta.TLSAddr, TLSClusterAddr: meta.TLSClusterAddr, SentinelAddr: meta.SentinelAddr, TLSSentinelAddr: meta.TLSSentinelAddr,
		ReplicaAddr: meta.ReplicaAddr, TLSReplicaAddr: meta.TLSReplicaAddr,
		Version: meta.Version, Protocols: upgrade.VersionsOf(meta).String(),

		Strays: int64(s.Strays), StrayRate: int64(math.Ceil(s.ReturnedStrays.Rate)), HintsFor: hintsFor(&s), Resyncs: resyncsOf(&s),
		Unsynced: int64(s.Unsynced), Lag: s.Lag, LastFull: lastFull(&s, has.with), Behind: longestLagOf(m.Name, found),
		Collected: int64(s.Tombstones.Collected), HeldUp: s.Tombstones.HeldUp, Lost: int64(s.Damage.Lost),
		// The member's ring may be newer than this node's. Slots that are pending only in this
		// node's ring count as pulled.
		Pulled:   int64(min(max(s.Pulled+has.pending-s.Pending, 0), has.pending)),
		PullRate: int64(s.Rebalance.Rate), PullLeft: s.Rebalance.Left,

		Condition: s.Condition, Reason: s.Reason, Certificate: s.Certificate, Clock: s.Clock, Disk: s.Disk,
		PeerTLS: s.PeerTLS, TLSTransition: s.TLSTransition, PlainPeers: strings.Join(s.PlainPeers, ","),
		DiskBytes: int64(s.Stored), DiskFree: diskFree(&s), Data: s.Data, MaxData: s.MaxData, Bound: s.Bound,
		UsersLag: int64(latestUsersVersion(found) - s.UsersVersion), UsersStale: s.UsersStale,
		UsersFile: s.UsersFile, UsersFileDue: s.UsersFileDue, Tasks: s.Tasks, AddrMode: s.AddrMode, Databases: s.Databases,
		IgnoredWeight: s.IgnoredWeight, IgnoredZone: s.IgnoredZone, Format: s.Format,
	}
	out.Hints, out.HintBytes, out.OldestHint = s.HintTotals()
	if s.Condition == "" {
		out.SoleSlots = v.Ring.SlotsOnlyOn(m.Name, r.W)
		out.OneWay = r.Mesh.Outliers.IsOneWay(m.Name) || slices.Contains(found[r.Mesh.Self].Links.Inbound, m.Name)
	}
	out.Silent, out.Failure = whyAbsent(m.Name, found)
	for _, other := range slices.Sorted(maps.Keys(found)) {
		if by := found[other]; other != m.Name {
			out.SeenBy = append(out.SeenBy, report.Observation{By: other, State: peerState(&by, m.Name)})
		}
	}
	return out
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

// diskFree returns the free bytes of a member's file system; -1 if it does not report them.
func diskFree(s *Record) int64 {
	if s.DiskSize == 0 {
		return -1
	}
	return int64(s.DiskFree)
}

// hintsFor returns the hints that a member keeps, by owner.
func hintsFor(s *Record) (out []report.HeldHints) {
	for _, h := range s.Hints {
		if h.Cells > 0 {
			out = append(out, report.HeldHints{
				Owner: h.Owner, Cells: h.Cells, Bytes: h.Bytes, Age: s.HintAge(h.Oldest), Rate: s.Handoff.Owners[h.Owner].Rate,
			})
		}
	}
	return out
}

// resyncsOf returns the peers that a member has reconnected to, and the progress of its Merkle
// tree exchange with each.
func resyncsOf(s *Record) (out []report.Resync) {
	for _, name := range slices.Sorted(maps.Keys(s.Resyncs)) {
		r := s.Resyncs[name]
		out = append(out, report.Resync{With: name, Slots: int64(r.Slots), Done: int64(r.Done)})
	}
	return out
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
