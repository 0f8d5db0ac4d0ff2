package locktable

import (
	"slices"
	"time"
)

// This file is the model's records (record.go in packages coordinator and replica).

func count(all []*reply[bool]) (n int) {
	for _, r := range all {
		if r.is {
			n++
		}
	}
	return n
}

func (m *node) recordOf(id ID) cells {
	if at := slices.IndexFunc(m.records, func(r record) bool { return r.id == id }); at >= 0 {
		return m.records[at].wrote
	}
	return cells{}
}

// writeRecord keeps a record, or forgets it if it has written nothing.
func (m *node) writeRecord(id ID, wrote cells) {
	if m.records = slices.DeleteFunc(m.records, func(r record) bool { return r.id == id }); m.w.has("hint") {
		m.touched = m.w.now
	}
	if wrote != (cells{}) {
		m.records = append(m.records, record{id, wrote, m.w.now})
	}
}

// replicateRecord has a record kept by this node and others. It returns those that were asked; nil if too few have answered.
func (p *process) replicateRecord(id ID, wrote cells) (asked []*reply[bool]) {
	enough := func() bool { return count(asked) >= quorum }
	for i := range p.w.nodes {
		m := p.w.nodes[(p.name+i)%len(p.w.nodes)]
		asked = append(asked, ask(p.node, m, "record", func(answer func(bool)) {
			m.writeRecord(id, wrote)
			m.durable(func() { answer(true) })
		}))
		if i > 0 && p.await(100*ms, enough) {
			break
		}
	}
	if !p.await(time.Second, enough) {
		return nil
	}
	return asked
}

// deleteRecord tells each node only when it has answered, so that this does not overtake the record.
func (n *node) deleteRecord(id ID, asked []*reply[bool]) {
	for _, r := range asked {
		n.start(func(p *process) {
			if p.await(maxAge, func() bool { return r.is }) {
				n.send(r.from, "forget", func() { r.from.writeRecord(id, cells{}) })
			}
		})
	}
}

// recoverStale brings the records to their end that nobody has looked after.
func (n *node) recoverStale() {
	for i, r := range n.records {
		if n.w.now-r.since < recoverAfter || !n.w.has("old") {
			continue
		}
		n.records[i].since, n.w.leftBehind = n.w.now, true
		n.start(func(p *process) {
			if kept := p.replicateRecord(r.id, r.wrote); (kept != nil || !n.w.has("anew")) && p.replicate(r.wrote, nil) {
				n.deleteRecord(r.id, kept)
			}
		})
	}
}
