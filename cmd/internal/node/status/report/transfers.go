package report

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// Transfer is data on its way to or from a node.
type Transfer struct {
	Node string
	What string        // what the node does, as in "takes over 3 slots"
	Done float64       // from 0 to 1; negative: not known
	Rate string        // "" if there is none yet
	Left time.Duration // 0: not known
}

// Transfers returns the data that is on the move between members that are up.
func (s Status) Transfers() []Transfer {
	var out []Transfer
	for _, m := range s.Members {
		if m.Text("state") != "up" {
			continue
		}
		if pending := m.Number("coming"); pending > 0 {
			out = append(out, slotTransfer(m, pending))
		}
		if h, ok := s.hintedHandoff(m.Text("name")); ok {
			out = append(out, h)
		}
	}
	out = append(out, s.resyncs()...)
	if len(s.membersWhere(IsDown)) > 0 {
		return out // strays may be waiting for an owner that is down
	}
	for _, m := range s.Members {
		if strays := m.Number("strays"); strays > 0 {
			out = append(out, strayReturn(m, strays))
		}
	}
	return out
}

// resyncs describes members that have reconnected. Until they have compared all data, each side
// may lack writes of the other.
func (s Status) resyncs() (out []Transfer) {
	found := map[link][2]int64{} // slots that are compared, and all slots
	pending := map[string]bool{} // pending owners, which slotTransfer describes already
	for _, m := range s.Members {
		pending[m.Text("name")] = m.Number("coming") > 0
	}
	for _, m := range s.Members {
		with, err := ParseRecords(m.Value(resyncsField))
		if err != nil {
			continue // it did not answer
		}
		for _, r := range with {
			b := newLink(m.Text("name"), r.Text("with"))
			if pending[b.a] || pending[b.b] {
				continue
			}
			n := found[b]
			found[b] = [2]int64{n[0] + r.Number("done"), n[1] + r.Number("slots")}
		}
	}
	for _, k := range groupLinks(slices.Collect(maps.Keys(found))) {
		var done, all int64
		for _, o := range k.others {
			n := found[newLink(k.who, o)]
			done, all = done+n[0], all+n[1]
		}
		out = append(out, Transfer{
			Node: k.who, What: "compares its data with " + strings.Join(k.others, ", ") + ", in case it has missed something",
			Done: float64(done) / float64(max(all, 1)),
		})
	}
	return out
}

// slotTransfer describes a pending owner's progress.
func slotTransfer(m Record, pending int64) Transfer {
	name, slots, pulled := m.Text("name"), Plural(int(pending), "slot"), m.Number("pulled")
	if pulled >= pending {
		return Transfer{Node: name, What: "compares with the present owners the " + slots + " that it takes over", Done: -1}
	}
	t := Transfer{Node: name, What: "takes over " + slots, Done: float64(pulled) / float64(pending), Left: m.Duration("pull-left")}
	if rate := m.Number("pull-rate"); rate > 0 {
		t.Rate = FormatBytes(rate) + "/s"
	}
	return t
}

// hintedHandoff describes the handoff of hints to a member, if it takes long.
func (s Status) hintedHandoff(name string) (Transfer, bool) {
	var cells int64
	var rate float64
	var oldest time.Duration
	for _, m := range s.Members {
		for _, h := range HintsHeld(m) {
			if h.Text("owner") != name {
				continue
			}
			var r float64
			fmt.Sscan(h.Text("rate"), &r)
			cells, rate, oldest = cells+h.Number("cells"), rate+r, max(oldest, h.Duration("age"))
		}
	}
	if cells == 0 || oldest < slowHint {
		return Transfer{}, false
	}
	h := Transfer{Node: name, What: "is given " + Plural(int(cells), "write") + " that it has missed", Done: -1}
	if rate > 0 {
		h.Rate = fmt.Sprintf("%.0f/s", rate)
		h.Left = time.Duration(float64(cells) / rate * float64(time.Second))
	}
	return h, true
}

// strayReturn describes a member that returns strays to their owners.
func strayReturn(m Record, strays int64) Transfer {
	l := Transfer{Node: m.Text("name"), What: "returns " + Plural(int(strays), "key") + " that other nodes own", Done: -1}
	if rate := m.Number("stray-rate"); rate > 0 {
		l.Rate = fmt.Sprintf("%d/s", rate)
		l.Left = time.Duration(strays) * time.Second / time.Duration(rate)
	}
	return l
}

// Numbers formats a transfer's progress.
func (t Transfer) Numbers() string {
	var out []string
	if t.Done >= 0 {
		out = append(out, fmt.Sprintf("%.0f%%", 100*t.Done))
	}
	if t.Rate != "" {
		out = append(out, t.Rate)
	}
	if t.Left > 0 {
		out = append(out, "about "+max(t.Left.Round(time.Second), time.Second).String()+" left")
	}
	return strings.Join(out, ", ")
}

// String describes a transfer and its progress in a line.
func (t Transfer) String() string {
	line := t.Node + " " + t.What
	if n := t.Numbers(); n != "" {
		line += ": " + n
	}
	return line
}
