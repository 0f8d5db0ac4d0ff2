package stats

import (
	"slices"
	"time"

	"github.com/dynaring/dynaring/resp/proto"
)

// Bounds of the log of failed authentications. All but maxDeniedName are as in Redis.
const (
	denialWindow   = time.Minute         // longest time between two failures that share an entry
	denialLookback = 10                  // how many of the latest entries a new failure may join
	maxDeniedName  = proto.MaxBulkUnauth // bytes of a user's name
)

// Denials is the log of failed authentications.
type Denials struct{ boundedLog[Denial] }

// Denial is an entry of the log: failures with the same command for the same user.
type Denial struct {
	Count         int64
	Command, User string
	At            int64  // Unix ms, of the last failure
	ClientInfo    string // of the last failure, as CLIENT INFO shows it
}

// Add logs a failure, and drops the oldest entries beyond most.
func (d *Denials) Add(e Denial, most int64) {
	e.Count, e.User = 1, e.User[:min(len(e.User), maxDeniedName)]
	d.mu.Lock()
	defer d.mu.Unlock()
	for i := len(d.mu.entries) - 1; i >= max(0, len(d.mu.entries)-denialLookback); i-- {
		if old := d.mu.entries[i]; old.Command == e.Command && old.User == e.User && e.At-old.At <= denialWindow.Milliseconds() {
			e.Count += old.Count
			d.mu.entries = slices.Delete(d.mu.entries, i, i+1)
			break
		}
	}
	d.mu.entries = append(d.mu.entries, e)
	d.trim(most)
}
