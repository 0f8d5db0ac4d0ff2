package command

import (
	"cmp"
	"math"

	"github.com/dynaring/dynaring/ring/clustertime"
	"github.com/dynaring/dynaring/storage/version"
)

// A node that has just started goes by its own clock until a majority has confirmed the time. If that clock is
// ahead, live keys seem expired, and a write that acts on this would end them for good.

var errTimeUnconfirmed = Fault("TRYAGAIN an expiry has passed by this node's clock, which no majority of the nodes has confirmed yet: " +
	"start the nodes that are down, and check NTP")

// confirmedUntil returns the Unix ms up to which an expiry has passed by a majority's clocks, within their usual skew.
func (env *Env) confirmedUntil() int64 {
	if env.ConfirmedTime == nil {
		return math.MaxInt64
	}
	return env.ConfirmedTime().UnixMilli() + clustertime.Slack.Milliseconds()
}

// CheckExpiry refuses an expiry that has passed at the Unix time now, but perhaps not by a majority's clocks.
// Both are in ms, and an expiry of 0 is none. That of an evicted or freed value has passed by every clock.
func (env *Env) CheckExpiry(expiry, now int64) error {
	if version.LongAgo < expiry && expiry <= now && expiry > env.confirmedUntil() {
		return errTimeUnconfirmed
	}
	return nil
}

// checkExpiries is [Env.CheckExpiry] for all that a write depends on: its own expiry, and those of its key and
// of the key's fields. A blind write replaces the key whether that has expired or not.
func (c *Call) checkExpiries(cell *version.Cell, now int64) error {
	switch now = max(now, c.Now); {
	case now <= c.Env.confirmedUntil():
		return nil
	case cell == nil || c.Class == Blind:
		return c.Env.CheckExpiry(c.Expiry, now)
	case cell.End() > now && cell.HasPassedFieldExpiry(now): // a head does not tell which fields have expired
		return errTimeUnconfirmed
	}
	return cmp.Or(c.Env.CheckExpiry(c.Expiry, now), c.Env.CheckExpiry(cell.End(), now))
}
