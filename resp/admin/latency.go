package admin

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/stats"
	"github.com/dynaring/dynaring/storage/histogram"
)

func latencyLatest(c *dispatch.Caller, _ [][]byte) any {
	latest, events := []any{}, c.Server.Latency.All()
	for _, name := range slices.Sorted(maps.Keys(events)) {
		e := events[name]
		last := e.Samples[len(e.Samples)-1]
		latest = append(latest, []any{name, last.At, last.Millis, e.Worst})
	}
	return latest
}

func latencyHistory(c *dispatch.Caller, args [][]byte) any {
	samples := []any{}
	for _, s := range c.Server.Latency.All()[string(args[2])].Samples {
		samples = append(samples, []any{s.At, s.Millis})
	}
	return samples
}

func latencyReset(c *dispatch.Caller, args [][]byte) any {
	var names []string
	for _, a := range args[2:] {
		names = append(names, string(a))
	}
	return c.Server.Latency.Reset(names...)
}

func (a *Admin) latencyGraph(c *dispatch.Caller, args [][]byte) any {
	name := string(args[2])
	e, ok := c.Server.Latency.All()[name]
	if !ok {
		return faultf("ERR No samples available for event '%s'", quote(args[2]))
	}
	now := a.opts.Now().Unix()
	s := summarize(e.Samples, now)
	return proto.Text(fmt.Sprintf("%s - high %d ms, low %d ms (all time high %d ms)\n%s\n%s",
		name, s.high, s.low, e.Worst, strings.Repeat("-", graphWidth), graph(e.Samples, now)))
}

// latencyDoctor tells what was slow, and where to look for the cause.
func (a *Admin) latencyDoctor(c *dispatch.Caller, _ [][]byte) any {
	if a.config.now.Load().LatencyThreshold == 0 {
		return proto.Text("The latency monitor is off, so there is nothing to report. CONFIG SET latency-monitor-threshold <milliseconds> turns it on.\n")
	}
	events := c.Server.Latency.All()
	if len(events) == 0 {
		return proto.Text("No command has taken as long as latency-monitor-threshold since the monitor was turned on or reset.\n")
	}
	var out strings.Builder
	now := a.opts.Now().Unix()
	for i, name := range slices.Sorted(maps.Keys(events)) {
		e := events[name]
		s := summarize(e.Samples, now)
		fmt.Fprintf(&out, "%d. %s was slow %d times: %d ms ± %d ms, about every %.2f s. The slowest ever took %d ms.\n",
			i+1, name, len(e.Samples), s.mean, s.deviation, s.period, e.Worst)
	}
	out.WriteString("\nWhere to look next:\n" +
		"- SLOWLOG GET: which commands they were, and whose.\n" +
		"- DEXPLAIN key: whether a replica of a slow command's key is down or late; then its requests wait for another one.\n" +
		"- INFO dynaring: whether background work or a slow disk takes the node's time (dynaring_background_share).\n" +
		"- Commands on all keys (KEYS, FLUSHALL) and on many keys take as long as there are keys.\n")
	return proto.Text(out.String())
}

// latencyHistogram answers how the durations of commands are distributed: for the named
// commands, or for all that were used if none is named.
func latencyHistogram(c *dispatch.Caller, args [][]byte) any {
	all := slices.DeleteFunc(c.Server.Commands(), func(k dispatch.Known) bool { return k.Latency == nil || k.Latency.Snapshot().Total() == 0 })
	found := all
	if len(args) > 2 {
		found = nil
		for _, name := range args[2:] {
			for _, k := range all {
				if isOrContains(string(name), k) && !slices.Contains(found, k) {
					found = append(found, k)
				}
			}
		}
	}
	reply := proto.Map{}
	for _, k := range found {
		calls, latency := proto.Map{}, k.Latency.Snapshot()
		stats.Doublings(latency, func(micros, n int64) { calls = append(calls, micros, n) })
		reply = append(reply, k.Name, proto.Map{"calls", latency.Total(), "histogram_usec", calls})
	}
	return reply
}

// isOrContains reports whether a name is that of a command, or of its container.
func isOrContains(name string, k dispatch.Known) bool {
	return name != "" && (strings.EqualFold(name, k.Name) || strings.EqualFold(name, k.Container))
}

// percentilesOf prints a histogram's percentiles for INFO, in µs. which are the percentiles, as in
// "50 99 99.9".
func percentilesOf(h *histogram.Histogram, which string) string {
	s := h.Snapshot()
	var parts []string
	for text := range strings.FieldsSeq(which) {
		p, _ := strconv.ParseFloat(text, 64) // CONFIG SET has checked it
		parts = append(parts, "p"+text+"="+strconv.FormatFloat(float64(s.Percentile(p))/float64(time.Microsecond), 'f', 3, 64))
	}
	return strings.Join(parts, ",")
}
