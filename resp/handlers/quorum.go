package handlers

import (
	"cmp"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/resp/dispatch"
)

// waitTimeout checks the timeout of WAIT, which has no effect: WAIT never has to wait,
// because the number that it answers does not grow with time.
func waitTimeout(arg []byte) error {
	n, err := command.ParseInt(arg)
	switch {
	case err != nil:
		return command.Fault("ERR timeout is not an integer or out of range")
	case n < 0:
		return command.Fault("ERR timeout is negative")
	}
	return nil
}

// wait answers how many nodes besides the first have acknowledged this
// connection's writes.
func wait(c *dispatch.Caller, args [][]byte) any {
	_, err := command.ParseInt(args[1])
	if err == nil {
		err = waitTimeout(args[2])
	}
	if err != nil {
		return err
	}
	return c.SyncedReplicas()
}

// waitAOF, a command of Redis 7.2, answers whether this node has the connection's writes on
// disk, and how many other nodes have.
func (o Options) waitAOF(c *dispatch.Caller, args [][]byte) any {
	local, err := command.ParseInt(args[1])
	if err == nil && (local < 0 || local > 1) {
		err = command.Fault("ERR value is out of range, must be between 0 and 1")
	}
	if err == nil {
		var others int64
		if others, err = command.ParseInt(args[2]); err == nil && others < 0 {
			err = command.Fault("ERR value is out of range, must be positive")
		}
	}
	if err == nil {
		err = waitTimeout(args[3])
	}
	if err != nil {
		return err
	}
	others := 0
	if o.AllOnDisk {
		others = c.SyncedReplicas()
	}
	return []any{o.OnDisk, others}
}

// dquorum sets the session's quorums, or answers them if it has no arguments.
func dquorum(c *dispatch.Caller, args [][]byte) any {
	if len(args) == 1 {
		n, r, w := c.Server.Cluster.Quorum()
		reply := proto.Map{"R", cmp.Or(c.Session.R, r), "W", cmp.Or(c.Quorum().W, w), "N", n}
		if c.Session.TwoSites {
			reply = append(reply, "SITES", 2)
		} else if c.Server.Cluster.SiteRing().HasOtherSites() {
			reply = append(reply, "SITES", 1)
		}
		return reply
	}
	asked := c.Session.Quorum
	for i := 1; i < len(args); i += 2 {
		if command.Is(args[i], "SITES") && i+1 < len(args) {
			var err error
			if asked.TwoSites, err = parseSites(c, args[i+1]); err != nil {
				return err
			}
			continue
		}
		set, name := &asked.R, "R"
		switch {
		case command.Is(args[i], "R"):
		case command.Is(args[i], "W"):
			set, name = &asked.W, "W"
		default:
			return command.ErrSyntax
		}
		if i+1 == len(args) {
			return command.ErrSyntax
		}
		n, err := c.Keys.Env.ParseQuorum(name, args[i+1])
		if err != nil {
			return err
		}
		*set = n
	}
	c.Session.Quorum = asked
	return proto.OK
}

// parseSites reads whether a write has to be stored in one site or in two.
func parseSites(c *dispatch.Caller, arg []byte) (two bool, _ error) {
	switch n, _ := command.ParseInt(arg); {
	case n != 1 && n != 2:
		return false, command.Fault("ERR SITES must be 1 or 2")
	case n == 2 && !c.Server.Cluster.SiteRing().HasOtherSites():
		return false, command.Fault("ERR SITES 2 needs a second site, and this cluster has only one")
	default:
		return n == 2, nil
	}
}
