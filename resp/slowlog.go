package resp

import (
	"fmt"
	"slices"
	"sync"
	"time"
)

// How much of a command the slow log keeps, as in Redis.
const (
	slowArgs = 32  // arguments
	slowArg  = 128 // bytes of an argument
)

// latest is a log that keeps its latest entries, the latest last. Its methods may be called from
// any goroutine.
type latest[T any] struct {
	mu struct {
		sync.Mutex
		entries []T
	}
}

// trim drops the oldest entries beyond most. The mutex is held.
func (l *latest[T]) trim(most int64) {
	if over := int64(len(l.mu.entries)) - most; over > 0 {
		l.mu.entries = slices.Delete(l.mu.entries, 0, int(over))
	}
}

// Shrink drops the oldest entries beyond most.
func (l *latest[T]) Shrink(most int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.trim(most)
}

// Reset drops all entries.
func (l *latest[T]) Reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.entries = nil
}

// Latest returns up to n entries, the latest first; n < 0: all.
func (l *latest[T]) Latest(n int64) []T {
	l.mu.Lock()
	defer l.mu.Unlock()
	if all := int64(len(l.mu.entries)); n < 0 || n > all {
		n = all
	}
	out := slices.Clone(l.mu.entries[int64(len(l.mu.entries))-n:])
	slices.Reverse(out)
	return out
}

// SlowLog holds the commands that took long.
type SlowLog struct {
	latest[SlowEntry]
	next int64 // the id of the next entry; the mutex guards it
}

// SlowEntry is an entry of the slow log.
type SlowEntry struct {
	ID         int64
	At         int64 // Unix seconds, when the command ended
	Took       time.Duration
	Args       []string // shortened
	Addr, Name string   // the client's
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

// slowEntry makes the entry of a command. more is how many commands of its pipeline ran with
// it and have no entry of their own.
func (b *batch) slowEntry(st *step, took time.Duration, more int) SlowEntry {
	e := SlowEntry{At: b.mark.Unix(), Took: took, Addr: b.ss.Addr, Name: b.ss.Name}
	args := withoutSecrets(st.row, st.args)
	for i, a := range args {
		if i == slowArgs-1 && len(args) > slowArgs {
			e.Args = append(e.Args, fmt.Sprintf("... (%d more arguments)", len(args)-i))
			break
		}
		if len(a) > slowArg {
			e.Args = append(e.Args, fmt.Sprintf("%s... (%d more bytes)", a[:slowArg], len(a)-slowArg))
			continue
		}
		e.Args = append(e.Args, string(a))
	}
	if more > 0 {
		e.Args = append(e.Args, fmt.Sprintf("... (%d more commands of its pipeline)", more))
	}
	return e
}

// secretParameters are the parameters of CONFIG SET whose values no log may show.
var secretParameters = []string{"REQUIREPASS", "MASTERAUTH", "MASTERUSER", "TLS-KEY-FILE-PASS", "TLS-CLIENT-KEY-FILE-PASS"}

// withoutSecrets returns a command's arguments without passwords.
func withoutSecrets(r *commandSpec, args [][]byte) [][]byte {
	from, to := secrets(args)
	if from == to && r.Name != "config|set" {
		return args
	}
	args = slices.Clone(args)
	for i := from; i < min(to, len(args)); i++ {
		args[i] = redacted
	}
	if r.Name == "config|set" {
		for i := 2; i+1 < len(args); i += 2 {
			if slices.Contains(secretParameters, upper(args[i])) {
				args[i+1] = redacted
			}
		}
	}
	return args
}
