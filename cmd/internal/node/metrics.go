package node

import (
	"maps"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/dynaring/dynaring/antientropy"
	"github.com/dynaring/dynaring/replica/hint"
)

// collectSettling sends the metrics of the work that makes all owners hold the same.
func (m *metrics) collectSettling(out chan<- prometheus.Metric, send func(kind prometheus.ValueType, name, help string, v float64)) {
	gauge := func(name, help string, v float64) { send(prometheus.GaugeValue, name, help, v) }
	s := m.node.status()
	for _, v := range m.node.values(&s) {
		kind := prometheus.GaugeValue
		if v.total {
			kind = prometheus.CounterValue
		}
		send(kind, v.metric(), v.help, v.n)
	}
	gauge("damaged_now", "Damaged cells that wait to be replaced; the same as dynaring_damaged_rows.", float64(s.Damage.Now))
	gauge("unstepped_seconds", "For how long the oldest pair that is not in step has been so.", s.Lag.Seconds())
	gauge("collection_held_up", "Whether a member that does not answer, or a hint, keeps dead cells from being collected.", oneIf(s.Collect.HeldUp != ""))
	m.collectHints(out, &s)
}

// collectHints sends how much this node keeps for each node and has handed over. Every member has its
// series, also while they are 0: an alert on a series that is absent never fires, and rate() misses
// the first increase.
func (m *metrics) collectHints(out chan<- prometheus.Metric, s *antientropy.Status) {
	desc := func(name, help string) *prometheus.Desc {
		return prometheus.NewDesc("dynaring_"+name, help, []string{"owner"}, nil)
	}
	cells := desc("hints", "Cells kept for a node until it can be reached.")
	bytes := desc("hint_bytes", "Bytes of them.")
	age := desc("hint_age_seconds", "Age of the oldest write among them.")
	full := desc("hints_full", "Whether their bound was reached, so that the node has to compare everything.")
	delivered := desc("handoff_cells_total", "Cells handed over to a node, or to others in its place.")
	rate := desc("handoff_rate", "Of them, lately, cells a second.")
	owners := map[string]hint.Stats{s.Node: {}}
	for _, owner := range slices.Concat(slices.Collect(maps.Keys(s.Peers)), slices.Collect(maps.Keys(s.Handoff.Owners))) {
		owners[owner] = hint.Stats{}
	}
	for _, h := range s.Hints {
		owners[h.Owner] = h
	}
	for owner, h := range owners {
		handed := s.Handoff.Owners[owner]
		for d, v := range map[*prometheus.Desc]float64{
			cells: float64(h.Cells), bytes: float64(h.Bytes), age: s.HintAge(h.Oldest).Seconds(), full: oneIf(h.Full), rate: handed.Rate,
		} {
			out <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, owner)
		}
		out <- prometheus.MustNewConstMetric(delivered, prometheus.CounterValue, float64(handed.Cells), owner)
	}
}
