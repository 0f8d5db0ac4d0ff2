package merkle

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/wakeup"
)

const (
	// recountPause is between two rounds over the slots in which keys have expired.
	recountPause = time.Second
	// After recounting a slot, the maintainer pauses recountBackoff times as long as that took.
	recountBackoff = 20
)

// recount counts a slot's expired keys in one database. One recount covers a snapshot of the
// rows, and another the lane's changes since that snapshot. So their sum is exact, however much
// is written meanwhile.
type recount struct {
	slot    uint16
	of      *slotKeys
	at      int64         // Unix ms: keys that end by then have expired
	expired KeySummary    // the keys that have expired
	next    int64         // no other key expires before it
	last    int64         // by then all have expired
	changes [][2]lifetime // before and after each
}

// replaceKey replaces a key's lifetime.
func (l *recount) replaceKey(before, after lifetime) {
	if before.end <= l.at {
		l.expired.sub(before.summary())
	}
	l.add(after)
	l.changes = append(l.changes, [2]lifetime{before, after})
}

func (l *recount) add(key lifetime) {
	l.last = max(l.last, key.end)
	switch {
	case key.end == 0:
	case key.end <= l.at:
		l.expired.add(key.summary())
	default:
		l.next = min(l.next, key.end)
	}
}

// errRecountAborted means that a slot's keys changed in a way that the recount has not seen, or
// that another recount is running.
var errRecountAborted = errors.New("the recount was aborted")

// abortRecount aborts a running recount of a slot, and discards its upcoming expiries. It runs on the slot's lane.
func (t *Tree) abortRecount(slot uint16) {
	t.upcoming[slot] = nil
	if l := t.recount.Load(); l != nil && l.slot == slot {
		t.recount.Store(nil)
	}
}

// recountSlot counts the expired keys of a slot in one database, while its lane keeps writing.
func (k *Maintainer) recountSlot(ctx context.Context, slot uint16, of *slotKeys) error {
	since := &recount{slot: slot, of: of, at: k.o.Now(), next: version.Forever}
	var snapshot *storage.Snapshot
	err := k.o.InLane(slot, func() (err error) {
		if k.recountUpcoming(slot, of, since.at) {
			return nil
		}
		if !k.recount.CompareAndSwap(nil, since) {
			return errRecountAborted
		}
		if snapshot, err = k.o.Store.Snapshot(); err != nil {
			k.recount.Store(nil)
		}
		return err
	})
	if err != nil || snapshot == nil {
		return err
	}
	soon, limit := upcoming{horizon: version.Forever}, k.upcomingLimit(slot)
	rows := recount{at: since.at, next: version.Forever}
	from, to := rowkey.DBRows(slot, of.db)
	failed := snapshot.ScanOutlines(ctx, from, to, func(row, value []byte, damaged error) (bool, error) {
		if _, cell, err := storage.DecodeRow(row, value, damaged); err == nil {
			key := lifetimeOf(cell, cell.End())
			rows.add(key)
			soon.replace(lifetime{}, key, since.at, limit)
		} else {
			k.o.Damaged(err)
			rows.last = version.Forever // so that scans do not skip the slot, and meet the damage
		}
		return true, nil
	})
	failed = errors.Join(failed, snapshot.Close())
	return k.o.InLane(slot, func() error {
		if !k.recount.CompareAndSwap(since, nil) {
			return errRecountAborted
		}
		if failed != nil {
			return failed
		}
		for _, c := range since.changes {
			soon.replace(c[0], c[1], since.at, limit)
		}
		if delete(k.upcoming[slot], of.db); len(soon.ends) > 0 {
			k.setUpcoming(slot, of.db, soon)
		}
		rows.expired.add(since.expired)
		of.setRecount(rows.expired, since.at, min(rows.next, since.next), max(rows.last, since.last))
		return nil
	})
}

// runRecounts recounts the slots in which keys have expired, until ctx ends.
func (k *Maintainer) runRecounts(ctx context.Context) {
	for {
		pause := recountPause
		if now := k.o.Now(); k.nextExpiry.Load() <= now || now < k.lastRound {
			if err := k.recountRound(ctx, now); err != nil && ctx.Err() == nil {
				k.o.Log.Warn("cannot recount expired keys", "err", err)
				pause = checkpointRetry
			}
		}
		if wakeup.Sleep(ctx, pause) != nil {
			return
		}
	}
}

// recountRound makes one round over all slots.
func (k *Maintainer) recountRound(ctx context.Context, now int64) error {
	k.nextExpiry.Store(version.Forever) // first: lanes lower it meanwhile
	k.lastRound = now
	for slot := range uint16(storage.Slots) {
		for keys := range k.allKeys(slot) {
			if !keys.stored.mayExpire() {
				if next := keys.next.Load(); next > now { // a lane notes an expiry before it counts the key
					k.noteExpiry(next)
				}
				continue // before reading the clock, which would take most of a round
			}
			if err := k.recountIfDue(ctx, slot, keys); err != nil {
				k.noteExpiry(0) // retry in the next round
				return fmt.Errorf("slot %d: %w", slot, err)
			}
			if keys.stored.mayExpire() {
				k.noteExpiry(keys.next.Load())
			}
		}
	}
	return nil
}

// recountIfDue is recountSlot if keys may have expired, with the pause that follows it.
func (k *Maintainer) recountIfDue(ctx context.Context, slot uint16, of *slotKeys) error {
	if !of.needsRecount(k.o.Now()) {
		return nil
	}
	began := time.Now()
	if err := k.recountSlot(ctx, slot, of); err != nil && !errors.Is(err, errRecountAborted) {
		return err
	}
	select {
	case <-time.After(recountBackoff * time.Since(began)):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
