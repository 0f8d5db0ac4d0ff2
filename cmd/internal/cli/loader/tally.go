package loader

import (
	"errors"
	"sync"

	"github.com/dynaring/dynaring/cmd/internal/cli/progress"
)

// outcome is what has become of a key that has not failed.
type outcome int

const (
	written outcome = iota
	replaced
	merged
	deleted
	equal
	expired
	filtered
	unsure
)

// tally counts outcomes, and reports them to the callbacks. These run under its mutex, so that
// they need none.
type tally struct {
	opts Options

	mu     sync.Mutex
	counts Counts
}

func (t *tally) snapshot() Counts {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.counts
}

func (t *tally) countKey(o outcome) {
	t.mu.Lock()
	defer t.mu.Unlock()
	c := &t.counts
	*[...]*int64{
		written: &c.Written, replaced: &c.Replaced, merged: &c.Merged, deleted: &c.Deleted,
		equal: &c.Equal, expired: &c.Expired, filtered: &c.Filtered, unsure: &c.Unsure,
	}[o]++
	if t.opts.OnKeys != nil {
		t.opts.OnKeys(1)
	}
}

func (t *tally) countLibrary() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.counts.Libraries++
}

func (t *tally) countDroppedSiblings() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.counts.SiblingsDropped++
}

func (t *tally) countFailure(f Failure) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case f.Library:
		t.counts.LibrariesFailed++
	case errors.Is(f.Err, ErrExists):
		t.counts.Existing++
	default:
		t.counts.Failed++
	}
	if t.opts.OnFailure != nil {
		t.opts.OnFailure(f)
	}
	if t.opts.OnKeys != nil && !f.Library {
		t.opts.OnKeys(1)
	}
}

func (t *tally) warnOfLoadInPlace(w *write) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.opts.Warnf != nil {
		t.opts.Warnf("warning: the key %s in database %d is loaded under its own name, as the disks have no room to rename it. "+
			"Clients see it grow, and an interruption deletes it, with any value that it replaces.", progress.Quote(w.Name), w.DB)
	}
}

func (t *tally) reportLargeKey(key []byte, state string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.opts.OnLargeKey != nil {
		t.opts.OnLargeKey(key, state)
	}
}
