package keyspace

import (
	"context"
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/version"
)

// This file emits the keyspace event "expired". Only the slot leader does, and only after a quorum read: its own copy
// may have missed a renewal (invariant: true events). Either the sweep of the index notices the expiry, or a write that
// finds the key expired. Whichever comes first claims it in the index, so there is one event.

// confirmPatience is for how long after an expiry a failed quorum read is retried.
const confirmPatience = 5 * time.Second

func (sc *Scanner) leads(slot uint16) bool {
	node, err := sc.router.Route(slot, command.RMW)
	return err == nil && node == ""
}

func (sc *Scanner) timeIsConfirmed() bool {
	return sc.opts.TimeIsConfirmed == nil || sc.opts.TimeIsConfirmed()
}

// claimForWrite reports whether the "expired" event of a write is to be published.
func (sc *Scanner) claimForWrite(e *wire.Event) bool {
	if !sc.leads(e.Key.Slot) || !sc.timeIsConfirmed() {
		return false
	}
	sc.announcing.Lock()
	defer sc.announcing.Unlock()
	return sc.expiries.claim(&e.Key, e.At)
}

// announceExpired emits the events of those keys that this node leads, and returns the keys to try again.
func (sc *Scanner) announceExpired(ctx context.Context, expired []expiry) (postponed []expiry) {
	if len(expired) == 0 || sc.opts.Feed.Events()&command.EventExpired == 0 {
		return nil
	}
	var due, unconfirmed []expiry
	for _, x := range expired {
		switch slot := x.key().Slot; {
		case !sc.leads(slot):
		case sc.opts.WritingSince(slot) < x.at: // that write finds the key alive, and may renew it
			postponed = append(postponed, x)
		default:
			due = append(due, x)
		}
	}
	for some := range slices.Chunk(due, maxExpiryBatch) {
		unconfirmed = append(unconfirmed, sc.confirmExpired(ctx, some)...)
	}
	return append(postponed, unconfirmed[:min(len(unconfirmed), maxExpiryBatch)]...)
}

// confirmExpired emits the events of the keys whose expiry a quorum confirms, and returns those for which it lacks one.
func (sc *Scanner) confirmExpired(ctx context.Context, expired []expiry) (unconfirmed []expiry) {
	reads := sc.readMajority(ctx, expired)
	timeIsConfirmed := sc.timeIsConfirmed()
	now := sc.opts.Now().UnixMilli() // after the confirmation, which may have corrected it
	var events []wire.Event
	for i, x := range expired {
		switch {
		case x.at > now: // the clock was set back
		case reads[i].Err != nil || !timeIsConfirmed:
			if now-x.at < confirmPatience.Milliseconds() {
				unconfirmed = append(unconfirmed, x)
			}
		case hasExpiredAt(reads[i].Cell, x.at):
			events = append(events, command.ExpiredEvent(reads[i].Key, x.at))
		}
	}
	sc.announcing.Lock()
	defer sc.announcing.Unlock()
	events = slices.DeleteFunc(events, func(e wire.Event) bool { return !sc.expiries.claim(&e.Key, e.At) })
	sc.opts.Feed.Report(&wire.ChangeBatch{Events: events})
	return unconfirmed
}

// readMajority reads the keys' cells, without their values, from a majority of the owners, or from R if
// that is more.
func (sc *Scanner) readMajority(ctx context.Context, expired []expiry) []quorum.Read {
	width := sc.router.Ring().Lookup(0).Width
	r := max(sc.router.ReadQuorum(0, width), ring.Majority(width))
	reads := make([]quorum.Read, len(expired))
	for i, x := range expired {
		reads[i] = quorum.Read{Key: x.key(), R: r, Projection: version.Projection{Head: true, Bytes: version.NoBytes}}
	}
	sc.quorums.Read(ctx, quorum.Request{}, reads)
	return reads
}

// hasExpiredAt reports whether a key has ended by its expiry at a Unix time in ms. A delete may have
// followed just after.
func hasExpiredAt(c *version.Cell, at int64) bool {
	if c.IsBlank() {
		return false
	}
	after := c.Context().Past.Latest().Millis() - at
	return c.KeyEnd() == at || c.End() == 0 && 0 <= after && after < maxExpiryAge.Milliseconds()
}
