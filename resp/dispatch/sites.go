package dispatch

import (
	"math"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/ring"
)

// CheckSite returns why this node's site, whose ring is r, may not run a command in a database: it is
// loading, or the database has another home. The coordinator checks every write again. This check is
// for the commands that would otherwise run in part, or fail late.
func (c *Command) CheckSite(r *ring.Ring, db uint8) error {
	if err := c.checkSite(r, db); err != nil {
		text, _ := route.Fault(err, nil)
		return command.Fault(text)
	}
	return nil
}

func (c *Command) checkSite(r *ring.Ring, db uint8) error {
	if c.changesMembers() {
		return nil
	}
	switch {
	case r.State() == ring.Loading && !c.HasFlag("loading"):
		return r.CheckServes()
	case c.Name == "flushall":
		for db := range math.MaxUint8 + 1 {
			if err := r.CheckWrite(uint8(db)); err != nil {
				return err
			}
		}
	case c.HasFlag("write") && (len(c.Info.Keys) > 0 || c.Name == "flushdb"):
		return r.CheckWrite(db)
	}
	return nil
}

// changesMembers reports whether a command changes the site's members. A loading site runs it, as it may be
// waiting for a dead one. The flag "loading" would also open it at a node that has yet to learn the users.
func (c *Command) changesMembers() bool {
	switch c.Name {
	case "dcluster|leave", "dcluster|remove", "dcluster|replace", "dcluster|set":
		return true
	}
	return false
}
