package metrics

import (
	"fmt"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/dynaring/dynaring/antientropy/sites"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/gossip"
)

// collectSites sends how each site is doing, if the cluster has sites. The label "from" is this node's
// site, so that a rule can tell the two directions of a link apart.
func (m *Collector) collectSites(out chan<- prometheus.Metric) {
	r := m.Status.Mesh.View().Ring
	for _, site := range m.Status.Sites.StatusIn(r) {
		send := func(kind prometheus.ValueType, name, help string, v float64) {
			desc := prometheus.NewDesc("dynaring_"+name, help, []string{"cluster_id", "from", "site"}, nil)
			out <- prometheus.MustNewConstMetric(desc, kind, v, fmt.Sprintf("%016x", r.Config().Cluster), r.Site(), site.Name)
		}
		gauge := func(name, help string, v float64) { send(prometheus.GaugeValue, name, help, v) }
		counter := func(name, help string, v uint64) { send(prometheus.CounterValue, name, help, float64(v)) }
		gauge("site_home_moving", "Whether no site writes some databases, because their home moves to the site.", oneIf(site.Moving != ""))
		if site.Own {
			gauge("site_loading", "Whether this node's site has yet to copy the data of the others.", oneIf(r.State() == ring.Loading))
		} else if len(site.Nodes) > 0 {
			gauge("site_up", "Whether this node reaches any node of the site.", oneIf(len(site.Up) > 0))
			gauge("site_suspended", "Whether no writes pass between the two sites.", oneIf(site.State == sites.Suspended))
			gauge("site_round_trip_seconds", "Time that the site's fastest node takes to answer; 0: none does.", site.RoundTrip.Seconds())
			gauge("site_lag_seconds", "Age of the oldest write on this node that the site has not acknowledged.", site.FromNode.Lag.Seconds())
			gauge("site_hint_bytes", "Bytes of the hints that this node keeps for the site.", float64(site.FromNode.HintBytes))
			gauge("site_unsynced_slots", "Slots that have changed since this node last compared them with the site.", float64(site.FromNode.Unsynced))
			counter("site_sent_bytes_total", "Bytes that this node has sent to the site's nodes, without gossip.", site.SentBytes)
		}
	}
}

// countMembers counts the nodes of this node's site that gossip knows, and those that it believes to be alive.
func countMembers(v *gossip.View) (members, alive int) {
	for name := range v.Members {
		if !v.Ring.IsRemote(name) {
			if members++; v.Alive[name] {
				alive++
			}
		}
	}
	return members, alive
}
