package metrics

import (
	"fmt"
	"strings"
	"time"

	"github.com/dynaring/dynaring/antientropy"
	"github.com/dynaring/dynaring/cmd/internal/node/status"
	"github.com/dynaring/dynaring/resp/admin"
)

// field returns a line of INFO.
func field(name string, value any) admin.Field {
	return admin.Field{Name: "dynaring_" + name, Value: fmt.Sprint(value)}
}

// Info returns what this node adds to INFO.
func (m *Collector) Info() []admin.Section {
	v := m.Status.Mesh.View()
	stats, p := m.Status.Coordinator.Stats(), m.Status.Workers.Rebalancer.Progress()
	st := m.Status.Local()
	members, alive := countMembers(v)
	s := admin.Section{Name: "Dynaring", Fields: []admin.Field{
		field("node", m.Status.Mesh.Self),
		field("actor", m.Status.Store.Actor()),
		field("durability", m.Durability),
		field("members", members),
		field("members_alive", alive),
		field("forwarded", stats.Forwarded),
		field("read_repairs", stats.RepairsDone),
		field("noquorum", m.RESPStats().NoQuorum),
		field("uncertain", stats.Uncertain),
		field("hints_sent", stats.HintsSent),
		field("stand_ins", stats.FallbackWrites),
		field("passed_over", stats.Degraded),
		field("passed_over_total", stats.TimesDegraded),
		field("takeover_cells", p.Cells),
		field("takeover_bytes", p.Bytes),
	}}
	if v.Ring != nil {
		cfg := v.Ring.Config()
		s.Fields = append(s.Fields, field("cluster", fmt.Sprintf("%016x", cfg.Cluster)),
			field("n", cfg.N), field("r", m.Status.R), field("w", m.Status.W))
		if site := v.Ring.Site(); site != "" {
			s.Fields = append(s.Fields, field("site", site))
		}
	}
	for _, v := range m.values(&st) {
		s.Fields = append(s.Fields, field(v.name, v.text()))
	}
	s.Fields = append(s.Fields, antiEntropyFields(&st)...)
	s.Fields = append(s.Fields, field("lease_reads", m.LeaseReads))
	s.Fields = append(s.Fields, field("strict_prefixes", st.StrictPrefixes))
	memory := admin.Section{Name: "Memory", Fields: []admin.Field{
		{Name: "used_data", Value: fmt.Sprint(st.Data)}, {Name: "max_data", Value: fmt.Sprint(st.MaxData)},
	}}
	return []admin.Section{s, memory}
}

// antiEntropyFields returns INFO's fields about hinted handoff, anti-entropy and tombstone
// collection.
func antiEntropyFields(s *status.Record) []admin.Field {
	cells, bytes, oldest := s.HintTotals()
	var full []string
	for _, h := range s.Hints {
		if h.Full {
			full = append(full, h.Owner)
		}
	}
	out := []admin.Field{
		field("hints", cells),
		field("hint_bytes", bytes),
		field("oldest_hint_ms", oldest.Milliseconds()),
		field("hints_full_for", strings.Join(full, ",")),
		field("handoff_delivered", s.Handoff.Cells),
		field("handoff_delivered_bytes", s.Handoff.Bytes),
		field("handoff_last_error", lastError(s)),
		field("lag_ms", s.Lag.Milliseconds()),
		field("collection_held_up", s.Tombstones.HeldUp),
	}
	for _, h := range s.Hints {
		if h.Cells > 0 {
			out = append(out, field("hints_for_"+h.Owner, fmt.Sprintf("cells=%d,bytes=%d,age_ms=%d,rate=%.1f",
				h.Cells, h.Bytes, s.HintAge(h.Oldest).Milliseconds(), s.Handoff.Owners[h.Owner].Rate)))
		}
	}
	return out
}

// lastError returns the latest error of hinted handoff to an owner that still has hints here;
// "" if there is none.
func lastError(s *status.Record) string {
	var last antientropy.DeliveredHints
	name := ""
	for _, h := range s.Hints {
		if o := s.Handoff.Owners[h.Owner]; h.Cells > 0 && o.LastErrorAt.After(last.LastErrorAt) {
			last, name = o, h.Owner
		}
	}
	if name == "" {
		return ""
	}
	return fmt.Sprintf("for %s, %s: %s", name, last.LastErrorAt.UTC().Format(time.RFC3339), last.LastError)
}
