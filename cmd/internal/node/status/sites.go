package status

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/dynaring/dynaring/antientropy/sites"
	"github.com/dynaring/dynaring/cmd/internal/node/health"
	"github.com/dynaring/dynaring/cmd/internal/node/status/report"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/gossip"
	"github.com/dynaring/dynaring/ring/mesh"
)

// gatherEveryone is Gather for the members of all sites. Of the other sites it asks only the members that are
// up, so that a cut does not slow the status down.
func (r *Reporter) gatherEveryone(ctx context.Context, current *ring.Ring) map[string]Record {
	var roundTrip time.Duration
	for _, site := range r.Sites.StatusIn(current) {
		roundTrip = max(roundTrip, site.RoundTrip)
	}
	return r.gather(ctx, current, slices.DeleteFunc(r.Mesh.AllOthers(current), func(name string) bool {
		return current.IsRemote(name) && !r.Mesh.Peers.Up(name)
	}), mesh.AskTimeout+roundTrip)
}

// sitesNow returns the state of the sites as of the members' records.
func (r *Reporter) sitesNow(current *ring.Ring, everyone map[string]Record) []sites.Status {
	reports := map[string]sites.Report{}
	for name, s := range everyone {
		reports[name] = sites.Report{Backlogs: s.Sites, RepairLag: s.Lag}
	}
	return r.Sites.StatusWith(current, reports)
}

// inSite returns the reports of one site's members.
func inSite(site *ring.Ring, everyone map[string]Record) map[string]Record {
	found := maps.Clone(everyone)
	maps.DeleteFunc(found, func(name string, _ Record) bool { return site.IsRemote(name) })
	return found
}

// describeSites returns the sites' entries in DCLUSTER STATUS.
func (r *Reporter) describeSites(v *gossip.View, everyone map[string]Record) (all []report.Site) {
	for _, site := range r.sitesNow(v.Ring, everyone) {
		out := report.Site{
			Name: site.Name, Own: site.Own, State: string(site.State), Held: site.Held, Nodes: site.Nodes, Up: site.Up,
			Homes: site.Homes, Moving: site.Moving, Waits: site.Waits, Stuck: site.Stuck, Vacancies: site.Vacancies, Behind: site.Behind,
			RoundTrip: site.RoundTrip, Lag: site.Backlog.Lag, InboundLag: site.Inbound.Lag,
			Hints: site.Backlog.Hints, HintBytes: site.Backlog.HintBytes, Unsynced: int64(site.Backlog.Unsynced),
		}
		of := v.Ring.OfSite(site.Name)
		for _, name := range site.Up {
			s, answered := everyone[name]
			if !answered || s.History != v.History.Digest() {
				out.Unaware = append(out.Unaware, name)
			}
			if !answered {
				out.Silent = append(out.Silent, name)
			} else if s.Condition == health.DiskFull {
				out.Full = append(out.Full, name)
			}
			if out.Addr+out.TLSAddr == "" {
				out.Addr, out.TLSAddr = v.Members[name].Addr, v.Members[name].TLSAddr
			}
			if of.State() == ring.Loading {
				out.Received += s.Rebalance.Bytes
			}
			out.DiskBytes, out.Unsettled = out.DiskBytes+int64(s.Stored), max(out.Unsettled, s.oldestUnsettled())
		}
		if !site.Own {
			out.Problems = r.problemsOf(v, of, inSite(of, everyone))
		}
		for _, other := range site.CutOff {
			out.Problems = append(out.Problems, "no writes pass to site "+other)
		}
		all = append(all, out)
	}
	return all
}

// problemsOf returns what needs action among those members of another site that have answered.
func (r *Reporter) problemsOf(v *gossip.View, site *ring.Ring, found map[string]Record) (problems []string) {
	s := report.Status{N: site.Config().N, CutLinks: cutLinks(found)}
	for _, m := range site.Members() {
		if _, answered := found[m.Name]; answered {
			s.Members = append(s.Members, r.describe(v, &m, share{}, found))
		}
	}
	for _, f := range s.Findings() {
		if f.Severity == report.ActionNeeded {
			problems = append(problems, f.Problem)
		}
	}
	return problems
}

// oldestUnsettled returns the age of the node's oldest write that is not known to be at all owners in all sites.
func (s *Record) oldestUnsettled() time.Duration {
	_, _, oldest := s.HintTotals()
	for _, b := range s.Sites {
		oldest = max(oldest, b.Lag, b.UnsyncedFor)
	}
	return max(oldest, s.Lag)
}

// unsettledSites returns the reasons why the sites have not converged with each other, even if each of them has.
func unsettledSites(r *ring.Ring, self string, everyone map[string]Record) (out []string) {
	for _, site := range r.OtherSites() {
		if !r.IsLinked(site) {
			out = append(out, "site "+site.Site()+" is suspended")
		}
		for _, name := range site.Names() {
			if s, answered := everyone[name]; answered {
				out = append(out, disagreements(name, &s, self, everyone[self])...)
				break // unsettled compares the others with it
			}
		}
	}
	return out
}
