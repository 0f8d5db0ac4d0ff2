package status

import (
	"context"
	"slices"

	"github.com/dynaring/dynaring/cmd/internal/node/status/report"
	"github.com/dynaring/dynaring/ring/gossip"
)

// gatherEveryone is Gather for the members of all sites. Of the other sites it asks only the members that are
// up, so that a cut does not slow the status down.
func (r *Reporter) gatherEveryone(ctx context.Context, v *gossip.View) (local, everyone map[string]Record) {
	everyone = r.gather(ctx, v.Ring, slices.DeleteFunc(r.Mesh.AllOthers(v.Ring), func(name string) bool {
		return v.Ring.IsRemote(name) && !r.Mesh.Peers.Up(name)
	}))
	local = map[string]Record{}
	for name, s := range everyone {
		if !v.Ring.IsRemote(name) {
			local[name] = s
		}
	}
	return local, everyone
}

// describeSites returns the sites' entries in DCLUSTER STATUS. found holds the reports of the members of all sites.
func (r *Reporter) describeSites(v *gossip.View, found map[string]Record) (all []report.Site) {
	for _, site := range r.Sites.Status() {
		out := report.Site{
			Name: site.Name, Own: site.Own, State: string(site.State), Held: site.Held, Nodes: site.Nodes, Up: site.Up,
			Homes: site.Homes, Waits: site.Waits, RoundTrip: site.RoundTrip, Lag: site.Backlog.Lag, Hints: site.Backlog.Hints,
			HintBytes: site.Backlog.HintBytes, Unsynced: int64(site.Backlog.Unsynced), InboundLag: site.Inbound.Lag,
		}
		for _, name := range site.Up {
			s, answered := found[name]
			if out.DiskBytes += int64(s.Stored); !answered || s.History != v.History.Digest() {
				out.Unaware = append(out.Unaware, name)
			}
			if answered && out.Addr+out.TLSAddr == "" {
				out.Addr, out.TLSAddr = v.Members[name].Addr, v.Members[name].TLSAddr
			}
		}
		all = append(all, out)
	}
	return all
}
