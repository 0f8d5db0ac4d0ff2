package cluster

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// transfer is data on its way to or from a node.
type transfer struct {
	node string
	what string        // what the node does, as in "takes over 3 slots"
	done float64       // from 0 to 1; negative: not known
	rate string        // "" if there is none yet
	left time.Duration // 0: not known
}

// transfers returns the transfers to members that are up, in the members' order.
func (s status) transfers() []transfer {
	var out []transfer
	for _, m := range s.members {
		if get(m, "state") != "up" {
			continue
		}
		if pending := parseNumber(get(m, "coming")); pending > 0 {
			out = append(out, slotTransfer(m, pending))
		}
		if h, ok := s.hintedHandoff(get(m, "name")); ok {
			out = append(out, h)
		}
	}
	return append(out, s.resyncs()...)
}

// resyncs describes members that have reconnected. Until they have compared all data, each side
// may lack writes of the other.
func (s status) resyncs() (out []transfer) {
	found := map[link][2]int64{} // slots that are compared, and all slots
	pending := map[string]bool{} // pending owners, which slotTransfer describes already
	for _, m := range s.members {
		pending[get(m, "name")] = parseNumber(get(m, "coming")) > 0
	}
	for _, m := range s.members {
		with, err := records(field(m, resyncsField))
		if err != nil {
			continue // it did not answer
		}
		for _, r := range with {
			b := newLink(get(m, "name"), get(r, "with"))
			if pending[b.a] || pending[b.b] {
				continue
			}
			n := found[b]
			found[b] = [2]int64{n[0] + parseNumber(get(r, "done")), n[1] + parseNumber(get(r, "slots"))}
		}
	}
	for _, k := range groupLinks(slices.Collect(maps.Keys(found))) {
		var done, all int64
		for _, o := range k.others {
			n := found[newLink(k.who, o)]
			done, all = done+n[0], all+n[1]
		}
		out = append(out, transfer{
			node: k.who, what: "compares its data with " + strings.Join(k.others, ", ") + ", in case it has missed something",
			done: float64(done) / float64(max(all, 1)),
		})
	}
	return out
}

// slotTransfer describes a pending owner's progress.
func slotTransfer(m []pair, pending int64) transfer {
	pulled := parseNumber(get(m, "pulled"))
	if pulled >= pending {
		return transfer{node: get(m, "name"), what: "compares with the present owners the " + plural(int(pending), "slot") + " that it takes over", done: -1}
	}
	t := transfer{node: get(m, "name"), what: "takes over " + plural(int(pending), "slot"), done: float64(pulled) / float64(pending), left: milliseconds(m, "pull-left")}
	if rate := parseNumber(get(m, "pull-rate")); rate > 0 {
		t.rate = formatBytes(rate) + "/s"
	}
	return t
}

// hintedHandoff describes the handoff of hints to a member, if it takes long.
func (s status) hintedHandoff(name string) (transfer, bool) {
	var cells int64
	var rate float64
	var oldest time.Duration
	for _, m := range s.members {
		kept, err := records(field(m, hintsField))
		if err != nil {
			continue // it did not answer
		}
		for _, h := range kept {
			if get(h, "owner") != name {
				continue
			}
			var r float64
			fmt.Sscan(get(h, "rate"), &r)
			cells, rate, oldest = cells+parseNumber(get(h, "cells")), rate+r, max(oldest, milliseconds(h, "age"))
		}
	}
	if cells == 0 || oldest < slowHint {
		return transfer{}, false
	}
	h := transfer{node: name, what: "is given " + plural(int(cells), "write") + " that it has missed", done: -1}
	if rate > 0 {
		h.rate = fmt.Sprintf("%.0f/s", rate)
		h.left = time.Duration(float64(cells) / rate * float64(time.Second))
	}
	return h, true
}

// strayReturn describes a member that returns strays to their owners.
func strayReturn(m []pair, strays int64) transfer {
	l := transfer{node: get(m, "name"), what: "returns " + plural(int(strays), "key") + " that other nodes own", done: -1}
	if rate := parseNumber(get(m, "stray-rate")); rate > 0 {
		l.rate = fmt.Sprintf("%d/s", rate)
		l.left = time.Duration(strays) * time.Second / time.Duration(rate)
	}
	return l
}

// numbers formats a transfer's progress.
func (m transfer) numbers() string {
	var out []string
	if m.done >= 0 {
		out = append(out, fmt.Sprintf("%.0f%%", 100*m.done))
	}
	if m.rate != "" {
		out = append(out, m.rate)
	}
	if m.left > 0 {
		out = append(out, "about "+max(m.left.Round(time.Second), time.Second).String()+" left")
	}
	return strings.Join(out, ", ")
}

// barWidth is how many characters a bar has.
const barWidth = 30

// line describes a transfer, with a progress bar for a terminal.
func (m transfer) line(bars bool) string {
	line := m.node + " " + m.what
	if bars && m.done >= 0 {
		full := int(m.done * barWidth)
		line += " [" + strings.Repeat("#", full) + strings.Repeat(".", barWidth-full) + "]"
	}
	if n := m.numbers(); n != "" {
		line += ": " + n
	}
	return line
}

// formatBytes prints a number of bytes for people.
func formatBytes(n int64) string {
	for i, unit := range []string{"GiB", "MiB", "KiB"} {
		if size := int64(1) << (30 - 10*i); n >= size {
			return fmt.Sprintf("%.1f %s", float64(n)/float64(size), unit)
		}
	}
	return fmt.Sprintf("%d B", n)
}
