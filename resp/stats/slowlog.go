package stats

import (
	"fmt"
	"time"

	"github.com/dynaring/dynaring/replica/wire"
)

// How much of a command the slow log keeps, as in Redis.
const (
	slowArgs = 32  // arguments
	slowArg  = 128 // bytes of an argument
)

// MaxSlowKeys bounds [SlowEntry.Keys].
const MaxSlowKeys = slowArgs

// SlowLog holds the commands that took long.
type SlowLog struct {
	boundedLog[SlowEntry]
	next int64 // the id of the next entry; the mutex guards it
}

// SlowEntry is an entry of the slow log.
type SlowEntry struct {
	ID         int64
	At         int64 // Unix seconds, when the command ended
	Took       time.Duration
	Args       []string // shortened
	Addr, Name string   // the client's
	// Keys are the command's keys, by which permissions decide who may see it; nil: it has none, has
	// more than MaxSlowKeys, or is a script.
	Keys []wire.KeyLabel
}

// Add appends an entry, and drops the oldest ones beyond most.
func (l *SlowLog) Add(e SlowEntry, most int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	e.ID = l.next
	l.next++
	l.mu.entries = append(l.mu.entries, e)
	l.trim(most)
}

// Abbreviate returns a command's arguments as the slow log keeps them: redacted and shortened.
// more is how many commands of its pipeline ran with it and have no entry of their own.
func Abbreviate(args [][]byte, more int) (kept []string) {
	args = Redact(args)
	for i, a := range args {
		if i == slowArgs-1 && len(args) > slowArgs {
			kept = append(kept, fmt.Sprintf("... (%d more arguments)", len(args)-i))
			break
		}
		if len(a) > slowArg {
			kept = append(kept, fmt.Sprintf("%s... (%d more bytes)", a[:slowArg], len(a)-slowArg))
			continue
		}
		kept = append(kept, string(a))
	}
	if more > 0 {
		kept = append(kept, fmt.Sprintf("... (%d more commands of its pipeline)", more))
	}
	return kept
}
