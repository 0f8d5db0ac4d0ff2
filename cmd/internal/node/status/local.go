package status

import (
	"context"
	"maps"
	"strings"
	"time"

	"github.com/dynaring/dynaring/antientropy/sites"
	"github.com/dynaring/dynaring/cmd/internal/node/background"
	"github.com/dynaring/dynaring/cmd/internal/node/certs"
	"github.com/dynaring/dynaring/cmd/internal/node/health"
	"github.com/dynaring/dynaring/cmd/internal/node/peertls"
	"github.com/dynaring/dynaring/cmd/internal/node/status/report"
	"github.com/dynaring/dynaring/coordinator"
	"github.com/dynaring/dynaring/coordinator/eviction/usage"
	"github.com/dynaring/dynaring/coordinator/strict"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/resp/acl/login"
	"github.com/dynaring/dynaring/resp/acl/userfile"
	"github.com/dynaring/dynaring/resp/acl/users"
	"github.com/dynaring/dynaring/resp/backup"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/script/untagged"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/clustertime/clocksync"
	"github.com/dynaring/dynaring/ring/mesh"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage"
)

// Reporter assembles a node's status from its components.
type Reporter struct {
	Mesh        *mesh.Mesh
	Store       *storage.Store
	Replica     *replica.Replica
	Coordinator *coordinator.Coordinator
	Workers     *background.Workers
	Sites       *sites.Sites
	Health      *health.Checker
	Failures    *health.FailureReports
	PeerTLS     *peertls.Policy
	ClientCerts *certs.Reloader // nil: no port speaks TLS to clients
	Clock       *clocksync.Syncer
	Users       *users.Table
	UserFile    *userfile.Loader
	Logins      *login.Authenticator    // nil: there is none yet
	Untagged    func() []untagged.Queue // nil: there is no server yet
	Server      *dispatch.Server        // nil: there is none yet
	Backups     *backup.Scheduler
	Bound       *usage.Meter
	Strict      *strict.Keys
	Now         func() time.Time
	R, W        int // this node's quorums
	AddrMode    func() string
	Databases   int
	Durability  storage.Durability
	NoDebug     bool
	ToDo        ToDo
}

// Local returns this node's own status.
func (r *Reporter) Local() Record {
	b, v := r.Workers, r.Mesh.View()
	s := Record{
		Node: r.Mesh.Self, Now: r.Now().UnixMilli(), History: v.History.Digest(), Peers: map[string]bool{}, Incompatible: r.Mesh.Incompatible(),
		Hints: r.Replica.HintAccounts().Stats(), Records: r.Replica.CommitRecords().Len(), Uptime: r.Replica.Uptime(),
		Damage: r.Replica.Damage().Stats(), Siblings: r.Replica.Siblings().Keys(), Format: r.Store.Format(),
	}
	s.Scrub, s.BackgroundShare, s.Rate = b.Scrubber.Status(), b.Pacer.Granted(), b.Pacer.Rate()
	c := r.Health.Condition()
	if c.Status == health.Ejected || c.Status == health.Stalled { // a look at its rows may never end
		s.Stored = r.Store.Metrics().DiskBytes
	} else if cells, _ := r.Replica.MayHold(0, ring.Slots-1); cells {
		s.Stored = r.Store.Metrics().DiskBytes
	}
	s.DiskFree, s.DiskSize = r.Store.DiskSpace()
	r.ToDo.Set(report.HistoryLong, v.History.IsNearlyFull())
	s.Tasks, s.AddrMode, s.Databases = r.tasks(&s), r.AddrMode(), r.Databases
	s.Reads = ReadsByVersions(r.Coordinator.Stats())
	maps.Copy(s.Incompatible, r.Mesh.OtherClusters())
	secure := r.PeerTLS.Status()
	if s.PeerTLS, s.TLSTransition = secure.Enabled, secure.Transition; secure.Enabled {
		s.PlainPeers = secure.Plain
	}
	s.Certificate = strings.Trim(secure.Warning+"; "+r.ClientCerts.Warning(), "; ")
	if s.Clock, s.Condition, s.Reason = r.Clock.Warning(), c.Status, c.Reason; c.Status == health.Stalled {
		s.Disk = c.Reason
	}
	if v.Ring == nil {
		return s
	}
	s.UsersVersion, s.UsersUnsettled = r.Users.Version(), !r.Users.Register.Settled() || r.UserFile.IsUnsettled()
	s.StrictPrefixes = r.Strict.Prefixes().String()
	s.UsersStale = s.UsersVersion > 0 && !r.Users.Register.Copy().Surveyed
	if r.Logins != nil && r.Logins.Refresh().State.Learnt() {
		_, admitted := r.Logins.Anonymous()
		s.AsksPassword = new(!admitted)
	}
	if r.Untagged != nil {
		s.Untagged = r.Untagged()
	}
	s.Safeguards, s.OldDump = r.safeguards(), r.Backups.OldDump()
	s.Unheard, s.SendsBeacons, s.Newcomers = r.Mesh.Gossip.Unheard(), true, r.Mesh.Gossip.Newcomers()
	s.IgnoredWeight, s.IgnoredZone = r.Mesh.Gossip.IgnoredFlags()
	file := r.UserFile.Problem()
	s.UsersFile, s.UsersFileDue = string(file), file == userfile.Due
	for _, m := range v.Ring.Members() {
		if m.Name != r.Mesh.Self {
			s.Peers[m.Name] = v.Alive[m.Name] && r.Mesh.Peers.Up(m.Name)
		}
		if r.Mesh.Peers.HasStaleName(m.Name) {
			s.StaleNames = append(s.StaleNames, m.Name)
		}
	}
	s.DownReasons, s.Silent, s.Failures = r.Mesh.PeerStates(v, s.Peers, r.Now()), r.Mesh.Peers.Silent(v.Alive), r.Failures.All()
	s.Links = linksOf(r.Mesh.Peers.Stats())
	s.Links.Relays = r.Coordinator.Relays()
	assigned := v.Ring.PendingOf(r.Mesh.Self)
	for _, a := range assigned {
		s.Pending += a.Range.Len()
	}
	if s.Sites = r.Sites.Backlogs(); s.Pending > 0 || v.Ring.State() == ring.Loading {
		s.Rebalance = b.Rebalancer.Progress()
		s.Pulled = b.Rebalancer.PulledSlots(assigned)
	}
	b.Exchange.FillStatus(&s.Status, s.Peers)
	s.Strays, s.Tombstones = b.Strays.Count(), b.Collector.Status()
	s.Data, s.MaxData = r.Bound.Usage().Bytes, r.Bound.Monitor.Settings().MaxData
	s.Bound = r.Bound.Problem(s.Tombstones.HeldUp)
	s.Handoff, s.ReturnedStrays, s.Stalls = b.Handoff.Status(), b.Strays.Status(), b.Stalls.Stalls()
	return s
}

// ReadsByVersions returns how many of the keys read had at most one version, two, three …
func ReadsByVersions(s coordinator.Stats) []uint64 {
	reads := append([]uint64{s.Reads}, s.Diverged[:]...)
	for _, n := range s.Diverged {
		reads[0] -= min(n, reads[0])
	}
	return reads
}

// Gather asks all members of this site for their status at once. Members that do not answer in time
// are left out.
func (r *Reporter) Gather(ctx context.Context, current *ring.Ring) map[string]Record {
	return r.gather(ctx, current, r.Mesh.Others(current), mesh.AskTimeout)
}

func (r *Reporter) gather(ctx context.Context, current *ring.Ring, others []string, timeout time.Duration) map[string]Record {
	found := map[string]Record{}
	if _, member := current.Member(r.Mesh.Self); member {
		found[r.Mesh.Self] = r.Local()
	}
	for name, body := range r.Mesh.Ask(ctx, others, peer.KindStatus, nil, timeout) {
		if s, err := DecodeRecord(body); err == nil {
			found[name] = s
		}
	}
	return found
}
