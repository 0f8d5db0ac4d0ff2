package report

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/dynaring/dynaring/storage/bytesize"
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
		if !m.Up() {
			continue
		}
		if m.Incoming > 0 {
			out = append(out, slotTransfer(m, m.Incoming))
		}
		if h, ok := s.hintedHandoff(m.Name); ok {
			out = append(out, h)
		}
	}
	out = append(out, s.resyncs()...)
	if len(s.membersWhere(IsDown)) > 0 {
		return out // strays may be waiting for an owner that is down
	}
	for _, m := range s.Members {
		if m.Strays > 0 {
			out = append(out, strayReturn(m, m.Strays))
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
		pending[m.Name] = m.Incoming > 0
	}
	for _, m := range s.Members {
		for _, r := range m.Resyncs {
			b := newLink(m.Name, r.With)
			if pending[b.a] || pending[b.b] {
				continue
			}
			n := found[b]
			found[b] = [2]int64{n[0] + r.Done, n[1] + r.Slots}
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
func slotTransfer(m Member, pending int64) Transfer {
	name, slots, pulled := m.Name, Plural(int(pending), "slot"), max(m.Pulled, 0)
	if pulled >= pending {
		return Transfer{Node: name, What: "is verifying the " + slots + " that it takes over", Done: -1}
	}
	t := Transfer{Node: name, What: "takes over " + slots, Done: float64(pulled) / float64(pending), Left: max(m.PullLeft, 0)}
	if rate := m.PullRate; rate > 0 {
		t.Rate = bytesize.Format(rate) + "/s"
	}
	return t
}

// hintedHandoff describes the handoff of hints to a member, if it takes long.
func (s Status) hintedHandoff(name string) (Transfer, bool) {
	var cells int64
	var rate float64
	var oldest time.Duration
	for _, m := range s.Members {
		for _, h := range m.HintsFor {
			if h.Owner == name {
				cells, rate, oldest = cells+h.Cells, rate+h.Rate, max(oldest, h.Age)
			}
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
func strayReturn(m Member, strays int64) Transfer {
	l := Transfer{Node: m.Name, What: "returns " + Plural(int(strays), "key") + " that other nodes own", Done: -1}
	if rate := m.StrayRate; rate > 0 {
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
