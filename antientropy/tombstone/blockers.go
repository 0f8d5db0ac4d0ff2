package tombstone

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/dynaring/dynaring/antientropy/stall"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/gossip"
)

// This file sets aside the members that cannot confirm, so that they hold up only the cells that need them.

var errUnreachable = errors.New("cannot be reached")

// outage is a time in which a member is not asked.
type outage struct {
	err     error
	slots   map[uint16]bool // in which candidates need the member
	retryAt time.Duration   // in the store's uptime
}

// retryBackoff is how many times as long as a failed request has taken its member is left alone.
const retryBackoff = 4

// setAside begins or renews the outages of members that have failed a request, which began at an uptime.
func (c *Collector) setAside(failed blockers, began time.Duration) {
	now := c.store.Uptime()
	for name, err := range failed {
		if c.outages[name] == nil {
			c.outages[name] = &outage{slots: map[uint16]bool{}}
		}
		c.outages[name].err, c.outages[name].retryAt = err, now+retryBackoff*(now-began)
	}
}

// updateOutages sets aside the members that are down. Those that pass the barrier again end their outages.
func (c *Collector) updateOutages(ctx context.Context, v *gossip.View) {
	down, now := blockers{}, c.store.Uptime()
	var back []string
	for _, m := range ring.MembersOf(v.Ring.Scope().Sites) {
		if o := c.outages[m.Name]; m.Name != c.opts.Self && !c.peers.Up(m.Name) {
			down[m.Name] = errUnreachable
		} else if o != nil && len(o.slots) == 0 {
			delete(c.outages, m.Name)
		} else if o != nil && now >= o.retryAt {
			back = append(back, m.Name)
		}
	}
	c.setAside(down, now)
	failed := c.passBarrier(ctx, v, back)
	for _, name := range back {
		if failed[name] == nil {
			for slot := range c.outages[name].slots {
				c.scanner.slots[slot] = scanTimes{} // due, without backoff
			}
			delete(c.outages, name)
		}
	}
}

// isBlocked reports whether one of the members that a candidate needs has an outage. Its slot is scanned
// again when that ends.
func (c *Collector) isBlocked(slot uint16, members []string) (blocked bool) {
	for name, o := range c.outages {
		if slices.Contains(members, name) {
			o.slots[slot], blocked = true, true
		}
	}
	return blocked
}

// awaitsOwner reports whether a slot has candidates that wait for one of its owners. A scan would only find more.
func (c *Collector) awaitsOwner(scope ring.Scope, slot uint16) bool {
	return len(c.outages) > 0 && slices.ContainsFunc(scope.Owners(slot), func(owner string) bool {
		return c.outages[owner] != nil && c.outages[owner].slots[slot]
	})
}

// blocking returns the members for which candidates wait.
func (c *Collector) blocking() error {
	all := blockers{}
	for name, o := range c.outages {
		if len(o.slots) > 0 {
			all[name] = o.err
		}
	}
	return all.orNil()
}

// blockers is an error that says, by member, why it blocks collection.
type blockers map[string]error

func (s blockers) Error() string {
	var out []string
	for _, name := range slices.Sorted(maps.Keys(s)) {
		out = append(out, fmt.Sprintf("%s %v", name, s[name]))
	}
	return strings.Join(out, "; ")
}

// Unwrap returns the reasons.
func (s blockers) Unwrap() (all []error) {
	for name, err := range s {
		if errors.Is(err, errUnreachable) {
			err = stall.Unreachable(name)
		}
		all = append(all, err)
	}
	return all
}

// orNil returns s as an error, or nil if s names no member.
func (s blockers) orNil() error {
	if len(s) == 0 {
		return nil
	}
	return s
}

// describeBlockers says which members block collection, and since when.
func (c *Collector) describeBlockers(s blockers) string {
	maps.DeleteFunc(c.blockedSince, func(name string, _ time.Time) bool { return s[name] == nil })
	var out []string
	for _, name := range slices.Sorted(maps.Keys(s)) {
		if c.blockedSince[name].IsZero() {
			c.blockedSince[name] = time.Now()
		}
		out = append(out, fmt.Sprintf("%s %v (since %s)", name, s[name], c.blockedSince[name].UTC().Format(time.RFC3339)))
	}
	return strings.Join(out, "; ")
}
