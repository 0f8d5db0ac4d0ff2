package command

import (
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

// checkPassed refuses an expiry that has passed at the Unix time now, but perhaps not by a majority's clocks.
// Both are in ms, and an expiry of 0 is none. That of an evicted or freed value has passed by every clock.
func (env *Env) checkPassed(expiry, now int64) error {
	if version.LongAgo < expiry && expiry <= now && expiry > env.confirmedUntil() {
		return errTimeUnconfirmed
	}
	return nil
}

// checkExpiries checks all expiries that a write depends on: its own, and those of its key and of the key's fields.
// A blind write replaces the key whether that has expired or not.
func (c *Call) checkExpiries(cell *version.Cell, now int64) error {
	switch err := c.CheckExpiry(c.Expiry, now); {
	case err != nil || cell == nil || c.Class == Blind || now <= c.Env.confirmedUntil():
		return err
	case cell.End() > now && cell.HasPassedFieldExpiry(now): // a head does not tell which fields have expired
		return errTimeUnconfirmed
	}
	return c.Env.checkPassed(cell.End(), now)
}
