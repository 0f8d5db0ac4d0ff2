package status

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/status/report"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/wakeup"
)

// Safeguards are the settings that protect the data only as far as every member has them, because each node serves all keys.
type Safeguards struct {
	Renamed     []string           `json:",omitempty"` // commands, also disabled ones; never their new names
	NoDebug     bool               `json:",omitempty"`
	TLSPort     bool               `json:",omitempty"`
	MinReplicas int                `json:",omitempty"`
	Durability  storage.Durability `json:",omitempty"`
}

// debugName is open only to clients on a node's own machine, so that its absence is no reason to act.
const debugName = "DEBUG"

func (r *Reporter) safeguards() *Safeguards {
	if r.Server == nil {
		return nil
	}
	renamed := r.Server.Table.Renamed()
	return &Safeguards{
		Renamed:     slices.DeleteFunc(slices.Clone(renamed), func(name string) bool { return name == debugName }),
		NoDebug:     r.NoDebug || slices.Contains(renamed, debugName),
		TLSPort:     r.ClientCerts != nil,
		MinReplicas: r.Server.Settings().MinReplicas, Durability: r.Durability,
	}
}

// missingSafeguards returns what some members lack, and another has. Copies and syncs are compared only
// within the site, because sites may differ in size and purpose.
func missingSafeguards(site, everyone map[string]Record) (missing []report.MissingSafeguard) {
	add := func(what string, needsAction bool, among map[string]Record, lacks func(*Safeguards) bool) {
		if names := lackingMembers(among, lacks); len(names) > 0 {
			missing = append(missing, report.MissingSafeguard{What: what, Members: names, NeedsAction: needsAction})
		}
	}
	best := strictestSafeguards(everyone)
	for _, name := range best.Renamed {
		add("rename-command "+name, true, everyone, func(s *Safeguards) bool { return !slices.Contains(s.Renamed, name) })
	}
	add("enable-debug-command no", false, everyone, func(s *Safeguards) bool { return best.NoDebug && !s.NoDebug })
	add("a TLS port", false, everyone, func(s *Safeguards) bool { return best.TLSPort && !s.TLSPort })

	local := strictestSafeguards(site)
	add(fmt.Sprint("min-replicas-to-write ", local.MinReplicas), true, site, func(s *Safeguards) bool { return s.MinReplicas < local.MinReplicas })
	add("--durability "+local.Durability.String(), false, site, func(s *Safeguards) bool { return s.Durability > local.Durability })
	return mergeSafeguards(missing)
}

// strictestSafeguards returns the strictest value that any member has of each safeguard.
func strictestSafeguards(members map[string]Record) Safeguards {
	best := Safeguards{Durability: storage.Interval}
	for _, m := range members {
		if s := m.Safeguards; s != nil {
			best.Renamed = append(best.Renamed, s.Renamed...)
			best.NoDebug, best.TLSPort = best.NoDebug || s.NoDebug, best.TLSPort || s.TLSPort
			best.MinReplicas, best.Durability = max(best.MinReplicas, s.MinReplicas), min(best.Durability, s.Durability)
		}
	}
	slices.Sort(best.Renamed)
	best.Renamed = slices.Compact(best.Renamed)
	return best
}

// lackingMembers leaves out the members that report no safeguards.
func lackingMembers(members map[string]Record, lacks func(*Safeguards) bool) (names []string) {
	for _, name := range slices.Sorted(maps.Keys(members)) {
		if s := members[name].Safeguards; s != nil && lacks(s) {
			names = append(names, name)
		}
	}
	return names
}

// mergeSafeguards makes one entry of those that name the same members, and are equally urgent.
func mergeSafeguards(missing []report.MissingSafeguard) (merged []report.MissingSafeguard) {
	for _, m := range missing {
		i := slices.IndexFunc(merged, func(other report.MissingSafeguard) bool {
			return other.NeedsAction == m.NeedsAction && slices.Equal(other.Members, m.Members)
		})
		if i < 0 {
			merged = append(merged, m)
		} else {
			merged[i].What += ", " + m.What
		}
	}
	return merged
}

// oldDumps returns the files of Redis that some members have, and do not renew.
func oldDumps(members map[string]Record) (files []string) {
	for _, name := range slices.Sorted(maps.Keys(members)) {
		if file := members[name].OldDump; file != "" {
			files = append(files, file+" at "+name)
		}
	}
	return files
}

// LogRefusedWrites logs when min-replicas-to-write begins and ceases to refuse writes, until ctx ends.
// The node must be a member.
func (r *Reporter) LogRefusedWrites(ctx context.Context, log *slog.Logger) {
	refused := false
	for wakeup.Sleep(ctx, time.Second) == nil {
		if r.Server.LacksReplicas() == refused {
			continue
		}
		if refused = !refused; refused {
			log.Warn("writes are refused with NOREPLICAS, because min-replicas-to-write demands more copies than there can be now: "+report.NoReplicasCure,
				"demanded", r.Server.Settings().MinReplicas, "possible", r.Server.GoodReplicas())
		} else {
			log.Info("min-replicas-to-write no longer refuses writes")
		}
	}
}
