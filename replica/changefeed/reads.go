package changefeed

import (
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
)

// readMemory is how long a weak or sloppy read is remembered. It must exceed stateMemory: after
// that time no subscriber drops a report because of a change that was announced before the
// read.
const readMemory = 2 * stateMemory

// IsWeak reports whether a read with that many answers can miss a write that a majority of the
// owners has stored.
func IsWeak(answers, owners int) bool { return answers+ring.Majority(owners) <= owners }

// WeakRead is called before this node's replica serves a read that [IsWeak]. For a while,
// subscribers then announce everything that the replica stores in the slot, even if other
// owners have reported it before.
func (f *Feed) WeakRead(slot uint16) {
	if weak := f.reads.weakUntil.Load(); weak != nil {
		weak[slot].Store(int64(f.reads.now() + readMemory))
	}
}

// HasSubscribers reports whether some node may be subscribed to this one's changes. Otherwise no cache depends on its reads.
func (f *Feed) HasSubscribers() bool {
	all := f.subscribers.Load()
	return f.reads.weakUntil.Load() != nil && all != nil && len(*all) > 0
}

// SloppyRead is called before a read is answered that [IsWeak] and was not recorded by
// WeakRead, because fallbacks have answered for owners. Within a heartbeat the subscribers
// invalidate their clients' whole caches, and for a while they announce every report.
func (f *Feed) SloppyRead() { f.reads.sloppyUntil.Store(int64(f.reads.now() + readMemory)) }

// readLog remembers the reads of this node that may have returned a value older than an
// announced change. Times count from start.
type readLog struct {
	start       time.Time
	sloppyUntil atomic.Int64
	weakUntil   atomic.Pointer[[ring.Slots]atomic.Int64] // nil until a node subscribes to changes
}

func (l *readLog) now() time.Duration { return time.Since(l.start) }

// enable starts recording weak reads.
func (l *readLog) enable() {
	if l.weakUntil.Load() == nil {
		l.weakUntil.CompareAndSwap(nil, new([ring.Slots]atomic.Int64))
	}
}

func (l *readLog) sloppy() bool { return int64(l.now()) < l.sloppyUntil.Load() }

// markWeakReads fills in WeakRead. The changes are stored already, so a weak read is either
// recorded by now, or sees the change.
func (l *readLog) markWeakReads(changes []wire.Change) {
	weak := l.weakUntil.Load()
	if weak == nil {
		return
	}
	now := int64(l.now())
	for i := range changes {
		changes[i].WeakRead = now < weak[changes[i].Key.Slot].Load()
	}
}
