package locktable

import (
	"slices"
	"time"
)

// This file models commit records and their recovery (commit_record.go and recover.go in
// package txn).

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

// writeRecord stores a commit record, or deletes the record if wrote is empty.
func (m *node) writeRecord(id ID, wrote cells) {
	if m.records = slices.DeleteFunc(m.records, func(r record) bool { return r.id == id }); m.w.has("pin-slots") {
		m.touched = m.w.now
	}
	if wrote != (cells{}) {
		m.records = append(m.records, record{id, wrote, m.w.now})
	}
}

// replicateRecord stores a commit record on a quorum of nodes. It returns the requests that it
// sent, or nil if too few nodes acknowledged.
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

// deleteRecord sends a node the deletion only after that node's acknowledgement, so that the
// deletion cannot overtake the record.
func (n *node) deleteRecord(id ID, asked []*reply[bool]) {
	for _, r := range asked {
		n.start(func(p *process) {
			if p.await(maxAge, func() bool { return r.is }) {
				n.send(r.from, "forget", func() { r.from.writeRecord(id, cells{}) })
			}
		})
	}
}

// recoverStale completes the transactions whose commit records are stale.
func (n *node) recoverStale() {
	for i, r := range n.records {
		if n.w.now-r.since < recoverAfter || !n.w.has("recover") {
			continue
		}
		n.records[i].since, n.w.leftBehind = n.w.now, true
		n.start(func(p *process) {
			if kept := p.replicateRecord(r.id, r.wrote); (kept != nil || !n.w.has("quorum-before-recover")) && p.replicate(r.wrote, nil) {
				n.deleteRecord(r.id, kept)
			}
		})
	}
}
