package node

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/dynaring/dynaring/antientropy"
	"github.com/dynaring/dynaring/coordinator"
	"github.com/dynaring/dynaring/resp"
	"github.com/dynaring/dynaring/resp/admin"
	"github.com/dynaring/dynaring/storage"
)

// newServer makes the server for clients, with the commands for administrators.
func (n *Node) newServer() (*resp.Server, error) {
	log := n.log.With("part", "resp")
	a, err := admin.New(admin.Options{
		Node: cluster{n}, Version: n.cfg.Version, Start: n.startParameters(), Parameters: n.cfg.RedisConfig, Process: n.process(),
		Now: n.deps.Now, Logger: log,
	})
	if err != nil {
		return nil, err
	}
	n.admin = a
	return resp.New(resp.Options{
		Backend: n.coordinator, Cluster: cluster{n}, News: n.follow, Commands: a.Commands(), Settings: a.Settings(),
		MostClients: n.mostClients, MaxKey: int(n.cfg.MaxKey), Databases: n.cfg.Databases, ScriptMemory: scriptMemory(n.cfg.CacheBytes),
		OnDisk: n.cfg.Durability != storage.Interval.String(), AllOnDisk: n.cfg.Durability == storage.Always.String(),
		TempFile: func() (resp.TempFile, error) { return n.store.TempFile() },
		Dial:     n.deps.Dial, Now: n.deps.Now, Logger: log, Panics: n.panics,
	})
}

// Loading reports whether the node cannot serve its data yet.
func (c cluster) Loading() bool {
	_, err := c.n.coordinator.Route(0, coordinator.Reading)
	return errors.Is(err, coordinator.ErrLoading) || errors.Is(err, coordinator.ErrNotOwner)
}

// field returns a line of INFO.
func field(name string, value any) admin.Field {
	return admin.Field{Name: "dynaring_" + name, Value: fmt.Sprint(value)}
}

// Info returns what this node adds to INFO.
func (c cluster) Info() []admin.Section {
	n := c.n
	v := n.gossip.View()
	stats, p := n.coordinator.Stats(), n.background.takeover.Progress()
	st := n.status()
	s := admin.Section{Name: "Dynaring", Fields: []admin.Field{
		field("node", n.cfg.Name),
		field("actor", n.store.Actor()),
		field("durability", n.cfg.Durability),
		field("members", len(v.Members)),
		field("members_alive", v.NumAlive()),
		field("forwarded", stats.Forwarded),
		field("read_repairs", stats.RepairsDone),
		field("noquorum", stats.NoQuorum),
		field("uncertain", stats.Uncertain),
		field("hints_sent", stats.HintsSent),
		field("stand_ins", stats.StandIns),
		field("passed_over", stats.PassedOver),
		field("passed_over_total", stats.TimesPassed),
		field("takeover_cells", p.Cells),
		field("takeover_bytes", p.Bytes),
	}}
	if v.Ring != nil {
		cfg := v.Ring.Config()
		s.Fields = append(s.Fields, field("cluster", fmt.Sprintf("%016x", cfg.Cluster)),
			field("n", cfg.N), field("r", n.cfg.R), field("w", n.cfg.W))
	}
	for _, v := range n.values(&st) {
		s.Fields = append(s.Fields, field(v.name, v.text()))
	}
	s.Fields = append(s.Fields, settling(&st)...)
	return []admin.Section{s}
}

// settling returns INFO's fields about the work that makes all owners hold the same.
func settling(s *antientropy.Status) []admin.Field {
	cells, bytes, oldest := hintTotals(s)
	var full []string
	for _, h := range s.Hints {
		if h.Full {
			full = append(full, h.Owner)
		}
	}
	out := []admin.Field{
		field("hints", cells),
		field("hint_bytes", bytes),
		field("oldest_hint_ms", oldest),
		field("hints_full_for", strings.Join(full, ",")),
		field("handoff_delivered", s.Handoff.Cells),
		field("handoff_delivered_bytes", s.Handoff.Bytes),
		field("handoff_last_error", lastError(s)),
		field("lag_ms", s.Lag.Milliseconds()),
		field("collection_held_up", s.Collect.HeldUp),
	}
	for _, h := range s.Hints {
		if h.Cells > 0 {
			out = append(out, field("hints_for_"+h.Owner, fmt.Sprintf("cells=%d,bytes=%d,age_ms=%d,rate=%.1f",
				h.Cells, h.Bytes, s.HintAge(h.Oldest).Milliseconds(), s.Handoff.Owners[h.Owner].Rate)))
		}
	}
	return out
}

// lastError returns the latest error in handing over hints, for owners whose hints this
// node still keeps; "" if there is none.
func lastError(s *antientropy.Status) string {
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
