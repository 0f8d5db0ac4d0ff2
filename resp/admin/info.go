package admin

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/resp/dispatch"
)

// infoSections are the sections of Redis's INFO, in its order. A rare section is only shown
// if the client asks for it by name, or for all.
var infoSections = []infoSection{
	{name: "Server", fields: (*Admin).infoServer},
	{name: "Clients", fields: (*Admin).infoClients},
	{name: "Memory", fields: (*Admin).infoMemory},
	{name: "Persistence", fields: (*Admin).infoPersistence},
	{name: "Stats", fields: (*Admin).infoStats},
	{name: "Replication", fields: (*Admin).infoReplication},
	{name: "CPU", fields: (*Admin).infoCPU},
	{name: "Modules", fields: func(*Admin, *dispatch.Caller) []Field { return nil }},
	{name: "Commandstats", fields: (*Admin).infoCommandStats, rare: true},
	{name: "Errorstats", fields: (*Admin).infoErrorStats},
	{name: "Latencystats", fields: (*Admin).infoLatencyStats, rare: true},
	{name: "Cluster", fields: (*Admin).infoCluster},
	{name: "Keyspace", fields: (*Admin).infoKeyspace, named: (*Admin).infoKeyspaceNow},
}

type infoSection struct {
	name   string
	fields func(*Admin, *dispatch.Caller) []Field
	named  func(*Admin, *dispatch.Caller) []Field // replaces fields if the client names the section
	rare   bool                                   // not shown by default
}

// infoRequest is the sections that an INFO asks for.
type infoRequest struct {
	names          []string // lower case
	byDefault, all bool
}

func parseInfoRequest(args [][]byte) (w infoRequest) {
	w.byDefault = len(args) == 1
	for _, a := range args[1:] {
		switch name := string(command.AppendLower(nil, a)); name {
		case "default":
			w.byDefault = true
		case "all", "everything":
			w.all = true
		case "module_list":
			w.names = append(w.names, "modules")
		default:
			w.names = append(w.names, name)
		}
	}
	return w
}

func (w *infoRequest) named(name string) bool { return slices.Contains(w.names, strings.ToLower(name)) }

func (w *infoRequest) wants(s *infoSection) bool {
	return w.all || w.byDefault && !s.rare || w.named(s.name)
}

// info answers the sections that the client asks for. The node adds fields and sections of
// its own, which are shown by default.
func (a *Admin) info(c *dispatch.Caller, args [][]byte) any {
	wish := parseInfoRequest(args)
	if _, err := c.SeesCluster(); err != nil && wish.named("Cluster") {
		return err
	}
	more := a.opts.Node.Info()
	var parts []string
	for i := range infoSections {
		s := &infoSections[i]
		var added []Field
		more = slices.DeleteFunc(more, func(m Section) bool {
			if strings.EqualFold(m.Name, s.name) {
				added = append(added, m.Fields...)
				return true
			}
			return false
		})
		if !wish.wants(s) {
			continue
		}
		fields := s.fields
		if s.named != nil && wish.named(s.name) {
			fields = s.named
		}
		parts = append(parts, infoPart(s.name, append(fields(a, c), added...)))
	}
	for _, m := range more {
		if wish.wants(&infoSection{name: m.Name}) {
			parts = append(parts, infoPart(m.Name, m.Fields))
		}
	}
	return proto.Text(strings.Join(parts, "\r\n"))
}

func infoPart(name string, fields []Field) string {
	var s strings.Builder
	s.WriteString("# " + name + "\r\n")
	for _, f := range fields {
		s.WriteString(f.Name + ":" + f.Value + "\r\n")
	}
	return s.String()
}

// Section is a part of INFO. If Redis has a section of this name, the fields follow
// Redis's own.
type Section struct {
	Name   string // "Dynaring", "Memory"
	Fields []Field
}

// Field is one line of a Section.
type Field struct{ Name, Value string }

// line returns a Field with any value.
func line(name string, value any) Field { return Field{name, fmt.Sprint(value)} }

// zeros returns Fields with the value 0, for things that do not exist in dynaring.
func zeros(names ...string) []Field {
	fields := make([]Field, len(names))
	for i, name := range names {
		fields[i] = Field{name, "0"}
	}
	return fields
}

// byName returns the server's commands, sorted by name.
func byName(c *dispatch.Caller) []dispatch.Known {
	all := c.Server.Commands()
	slices.SortFunc(all, func(a, b dispatch.Known) int { return strings.Compare(a.Name, b.Name) })
	return all
}

// infoCommandStats returns a line for each command and subcommand that clients have sent.
func (*Admin) infoCommandStats(c *dispatch.Caller) (out []Field) {
	for _, k := range byName(c) {
		if k.Calls == 0 && k.Rejected == 0 && k.Failed == 0 {
			continue
		}
		micros := k.Took.Microseconds()
		out = append(out, Field{"cmdstat_" + k.Name, fmt.Sprintf("calls=%d,usec=%d,usec_per_call=%.2f,rejected_calls=%d,failed_calls=%d",
			k.Calls, micros, float64(micros)/float64(max(k.Calls, 1)), k.Rejected, k.Failed)})
	}
	return out
}

func (*Admin) infoErrorStats(c *dispatch.Caller) (out []Field) {
	codes := c.Server.Errors.Counts()
	for _, code := range slices.Sorted(maps.Keys(codes)) {
		out = append(out, Field{"errorstat_" + code, fmt.Sprintf("count=%d", codes[code])})
	}
	return out
}

func (a *Admin) infoLatencyStats(c *dispatch.Caller) (out []Field) {
	if !a.config.now.Load().Histograms {
		return nil
	}
	percentiles := a.config.named("latency-tracking-info-percentiles")
	for _, k := range byName(c) {
		if k.Latency != nil && k.Latency.Snapshot().Total() > 0 {
			out = append(out, Field{"latency_percentiles_usec_" + k.Name, percentilesOf(k.Latency, percentiles)})
		}
	}
	return out
}

func (*Admin) infoCPU(*dispatch.Caller) []Field { return cpuFields() }

func (*Admin) infoCluster(c *dispatch.Caller) []Field {
	switch seesCluster, err := c.SeesCluster(); {
	case err != nil: // health checks need the other sections
		return nil
	case !seesCluster:
		return zeros("cluster_enabled")
	}
	return []Field{line("cluster_enabled", 1)}
}
