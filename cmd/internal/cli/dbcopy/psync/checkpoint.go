package psync

import (
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/job"
	"github.com/dynaring/dynaring/cmd/internal/cli/loader"
)

// checkpoint says how much of one master's stream the target has. It is stored in the target, by
// the transaction that makes it true.
type checkpoint struct {
	Run      string `json:"run"`
	Sequence int64  `json:"sequence"` // with Run, it makes each stored value unique

	ReplID    string           `json:"replid"`
	Slots     string           `json:"slots,omitempty"`
	Databases loader.Databases `json:"databases,omitempty"`
	Applied   int64            `json:"applied"`
	// Rewind is where a new run reads on. It applies nothing up to Applied, but takes all keys
	// that were written in between to be in doubt.
	Rewind position `json:"rewind"`
	// SyncedAt lets a new run show its lag at once.
	SyncedAt time.Time `json:"synced_at"`
	// Incomplete means that some key has failed, which only a new snapshot can mend.
	Incomplete bool `json:"incomplete,omitempty"`
}

// checkpointKey names a shard's checkpoint after its first slot.
func checkpointKey(slots string) string {
	first, _, _ := strings.Cut(slots, "-")
	return strings.TrimSuffix(job.BookkeepingPrefix+"checkpoint:"+first, ":")
}

func (c checkpoint) encode() string {
	text, _ := json.Marshal(c) // none of its fields can fail
	return string(text)
}

// decodeCheckpoint returns a checkpoint that can be resumed from, or else a [resyncError].
func decodeCheckpoint(text, slots string, databases loader.Databases) (c checkpoint, err error) {
	switch {
	case json.Unmarshal([]byte(text), &c) != nil:
		return c, resyncError{"the target has no checkpoint to resume from"}
	case c.Slots != slots:
		return c, errSlotsMoved
	case !slices.Equal(c.Databases, databases):
		return c, resyncError{"the earlier run has copied " + c.Databases.String()}
	case c.Incomplete:
		return c, resyncError{"some keys were not copied before"}
	}
	return c, nil
}
