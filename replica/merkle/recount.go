package merkle

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
)

const (
	// lookPause is between two rounds over the slots in which keys have expired.
	lookPause = time.Second
	// lookShare: after a look at a slot there is a pause of so many times as long as it took.
	lookShare = 20
)

// look finds a slot's expired keys: those that its rows had at one moment, and the lane's
// changes since then. So it is exact, however much is written meanwhile.
type look struct {
	slot uint16
	at   int64      // Unix ms: keys that end by then have expired
	gone KeySummary // those that have
	next int64      // no other key expires before it
	last int64      // by then all have expired
}

// move replaces a key that ends at before with one that ends at after.
func (l *look) move(before, after int64) {
	if before <= l.at {
		l.gone.sub(sumsOf(before))
	}
	l.add(after)
}

func (l *look) add(end int64) {
	l.last = max(l.last, end)
	switch {
	case end == 0:
	case end <= l.at:
		l.gone.add(sumsOf(end))
	default:
		l.next = min(l.next, end)
	}
}

// errLost: a slot's keys changed while they were looked at, in a way that the
// look has not seen, or another slot is looked at.
var errLost = errors.New("the look is lost")

// lose ends a look at a slot, in its lane.
func (t *Tree) lose(slot uint16) {
	if l := t.look.Load(); l != nil && l.slot == slot {
		t.look.Store(nil)
	}
}

// lookAtKeys counts the expired keys of a slot. Nobody waits for it.
func (k *Maintainer) lookAtKeys(ctx context.Context, slot uint16) error {
	since := &look{slot: slot, at: k.o.Now(), next: version.Forever}
	var moment *storage.Snapshot
	err := k.o.InLane(slot, func() (err error) {
		if !k.look.CompareAndSwap(nil, since) {
			return errLost
		}
		if moment, err = k.o.Store.Snapshot(); err != nil {
			k.look.Store(nil)
		}
		return err
	})
	if err != nil {
		return err
	}
	rows := look{at: since.at, next: version.Forever}
	from, to := storage.DBRows(slot, 0)
	failed := moment.Scan(ctx, from, to, 0, func(row, value []byte, damaged error) (bool, error) {
		if _, cell, err := storage.DecodeRow(row, value, damaged); err == nil {
			rows.add(cell.End())
		} else {
			k.o.Damaged(err)
			rows.last = version.Forever // a scan is to meet the damage
		}
		return true, nil
	})
	failed = errors.Join(failed, moment.Close())
	return k.o.InLane(slot, func() error {
		if !k.look.CompareAndSwap(since, nil) {
			return errLost
		}
		if failed != nil {
			return failed
		}
		rows.gone.add(since.gone)
		k.keys[slot].noticed(rows.gone, since.at, min(rows.next, since.next), max(rows.last, since.last))
		return nil
	})
}

// lookForKeys looks at the slots in which keys have expired until ctx ends.
func (k *Maintainer) lookForKeys(ctx context.Context) {
	for {
		pause := lookPause
		if now := k.o.Now(); k.next.Load() <= now || now < k.seen {
			if err := k.lookAround(ctx, now); err != nil && ctx.Err() == nil {
				k.o.Log.Warn("keys that have expired are still counted", "err", err)
				pause = checkpointRetry
			}
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return
		}
	}
}

// lookAround makes one round over all slots.
func (k *Maintainer) lookAround(ctx context.Context, now int64) error {
	k.next.Store(version.Forever) // first: lanes lower it meanwhile
	k.seen = now
	for slot := range uint16(storage.Slots) {
		at := &k.keys[slot]
		if at.expiring.Load() == 0 {
			continue // without a look at the clock, which would take most of a round
		}
		if at.due(k.o.Now()) {
			began := time.Now()
			if err := k.lookAtKeys(ctx, slot); err != nil && !errors.Is(err, errLost) {
				k.expire(0) // look again in the next round
				return fmt.Errorf("slot %d: %w", slot, err)
			}
			select {
			case <-time.After(lookShare * time.Since(began)):
			case <-ctx.Done():
				return nil
			}
		}
		if at.expiring.Load() > 0 {
			k.expire(at.next.Load())
		}
	}
	return nil
}
