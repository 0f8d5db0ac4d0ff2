package escape

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"io"
)

// checkpoint is a Tracker at a clean stop. It is stored with gzip, which has a checksum and suits sparse bitmaps.
type checkpoint struct {
	History uint64 // the digest of the ring's history
	Recent  [Audits]set
	Charged map[uint64]set // by member
}

// Checkpoint returns the state for Restore. Nothing may escape afterwards.
func (t *Tracker) Checkpoint(history uint64) []byte {
	t.mu.Lock()
	defer t.mu.Unlock()
	c := checkpoint{History: history, Recent: t.recent, Charged: map[uint64]set{}}
	for actor, m := range t.members {
		c.Charged[actor] = m.charged
	}
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, _ = json.NewEncoder(w).Encode(c), w.Close() // a buffer does not fail
	return b.Bytes()
}

// Restore takes the place of the first SetMembers, if the checkpoint is whole and of this history, and reports that.
// The restart then counts as a pause between two audits. A checkpoint must be used only once.
func (t *Tracker) Restore(saved []byte, history uint64) bool {
	r, err := gzip.NewReader(bytes.NewReader(saved))
	if err != nil {
		return false
	}
	var c checkpoint
	if text, err := io.ReadAll(r); err != nil || json.Unmarshal(text, &c) != nil || c.History != history {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for i, s := range c.Recent {
		t.recent[i].merge(s)
	}
	t.members = map[uint64]*member{}
	for actor, charged := range c.Charged {
		m := &member{actor: actor, missed: true, charged: charged, charges: Audits}
		t.members[actor], t.absent = m, append(t.absent, m)
	}
	return true
}
