package stats

import (
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/coordinator/command/proto"
)

// Bounds of ACL LOG. All but MaxDenialText are as in Redis.
const (
	denialWindow   = time.Minute // longest time between two denials that share an entry
	denialLookback = 10          // how many of the latest entries a new denial may join

	// MaxDenialText is how many bytes an entry keeps of each of its texts.
	MaxDenialText = proto.MaxBulkUnauth
)

// DenialReason says what a client was denied.
type DenialReason uint8

// The reasons for a denial.
const (
	DeniedLogin DenialReason = iota
	DeniedCommand
	DeniedKey
	DeniedChannel
	DenialReasons
)

// String returns the reason as ACL LOG names it.
func (r DenialReason) String() string {
	return [DenialReasons]string{"auth", "command", "key", "channel"}[r]
}

// DenialContext says where a denied command stood, in the words of ACL LOG.
type DenialContext string

// The contexts of a denial.
const (
	AtTopLevel DenialContext = "toplevel"
	InMulti    DenialContext = "multi"
	InScript   DenialContext = "lua"
)

// Denials is ACL LOG: the failed logins, and the commands that users had no permission for.
type Denials struct {
	boundedLog[Denial]
	counts [DenialReasons]atomic.Int64 // ACL LOG RESET leaves them
	nextID int64                       // guarded by the log's mutex; ACL LOG RESET leaves it
}

// Denial is an entry of the log: denials that differ only in their time and their client.
type Denial struct {
	ID         int64 // counts the entries since the node started
	Count      int64
	Reason     DenialReason
	Context    DenialContext
	Object     string // the command, key or channel
	User       string
	CreatedAt  int64  // Unix ms, of the first denial
	At         int64  // Unix ms, of the last denial
	ClientInfo string // of the last denial, as CLIENT INFO shows it
}

// Add counts and logs a denial, and drops the oldest entries beyond most.
func (d *Denials) Add(e Denial, most int64) {
	d.counts[e.Reason].Add(1)
	e.Count, e.Object, e.User, e.ClientInfo = 1, clipText(e.Object), clipText(e.User), clipText(e.ClientInfo)
	d.mu.Lock()
	defer d.mu.Unlock()
	e.ID, e.CreatedAt = d.nextID, e.At
	for i := len(d.mu.entries) - 1; i >= max(0, len(d.mu.entries)-denialLookback); i-- {
		if old := &d.mu.entries[i]; e.repeats(old) {
			e.ID, e.CreatedAt, e.Count = old.ID, old.CreatedAt, old.Count+1
			d.mu.entries = slices.Delete(d.mu.entries, i, i+1)
			break
		}
	}
	if e.Count == 1 {
		d.nextID++
	}
	d.mu.entries = append(d.mu.entries, e)
	d.trim(most)
}

func (e *Denial) repeats(old *Denial) bool {
	return e.Reason == old.Reason && e.Context == old.Context && e.Object == old.Object && e.User == old.User &&
		e.At-old.At <= denialWindow.Milliseconds()
}

// clipText shortens a text to MaxDenialText, as a copy that does not pin the rest.
func clipText(text string) string {
	if len(text) <= MaxDenialText {
		return text
	}
	return strings.Clone(text[:MaxDenialText])
}

// Counts returns how many denials there were for each reason.
func (d *Denials) Counts() (n [DenialReasons]int64) {
	for reason := range n {
		n[reason] = d.counts[reason].Load()
	}
	return n
}

// ResetCounts sets the counts to 0, and keeps the entries.
func (d *Denials) ResetCounts() {
	for reason := range d.counts {
		d.counts[reason].Store(0)
	}
}
