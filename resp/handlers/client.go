package handlers

import (
	"fmt"
	"strings"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/resp/broadcast"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/session"
	"github.com/dynaring/dynaring/resp/topology"
)

// Errors in the words of Redis 7.
const (
	errPauseMode = command.Fault("ERR CLIENT PAUSE mode must be WRITE or ALL")
	errTimeout   = command.Fault("ERR timeout is not an integer or out of range")
	errNegative  = command.Fault("ERR timeout is negative")
	errUnblock   = command.Fault("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR")
)

func clientID(c *dispatch.Caller, _ [][]byte) any { return c.Session.ID }

func clientGetName(c *dispatch.Caller, _ [][]byte) any {
	if c.Session.Name == "" {
		return nil
	}
	return c.Session.Name
}

func clientSetName(c *dispatch.Caller, args [][]byte) any {
	if err := c.Session.SetName(args[2]); err != nil {
		return err
	}
	return proto.OK
}

// clientSetInfo is a command of Redis 7.2, by which client libraries tell their name and
// version.
func clientSetInfo(c *dispatch.Caller, args [][]byte) any {
	names := [...]string{"lib-name", "lib-ver"}
	for i, w := range [...]string{"LIB-NAME", "LIB-VER"} {
		if !command.Is(args[2], w) {
			continue
		}
		if !session.ValidName(args[3]) {
			return command.Fault("ERR " + names[i] + " cannot contain spaces, newlines or special characters.")
		}
		c.Session.Library[i] = string(args[3])
		trackKnownSlots(c)
		c.Session.PublishProfile()
		return proto.OK
	}
	return command.Fault(fmt.Sprintf("ERR Unrecognized option '%s'", command.Quote(args[2])))
}

// clientNoEvict exempts the client from maxmemory-clients.
func clientNoEvict(c *dispatch.Caller, args [][]byte) any {
	return onOff(c, args[2], &c.Session.NoEvict)
}

func clientNoTouch(c *dispatch.Caller, args [][]byte) any {
	return onOff(c, args[2], &c.Session.NoTouch)
}

func onOff(c *dispatch.Caller, arg []byte, flag *bool) any {
	on := command.Is(arg, "ON")
	if !on && !command.Is(arg, "OFF") {
		return command.ErrSyntax
	}
	*flag = on
	c.Session.PublishProfile()
	return proto.OK
}

func clientReply(c *dispatch.Caller, args [][]byte) any {
	switch arg := args[2]; {
	case command.Is(arg, "ON"):
		c.Session.ReplyMode = session.ReplyOn
		return proto.OK
	case command.Is(arg, "OFF"):
		c.Session.ReplyMode = session.ReplyOff
	case !command.Is(arg, "SKIP"):
		return command.ErrSyntax
	case c.Session.ReplyMode != session.ReplyOff:
		c.Session.ReplyMode = session.ReplySkip
	}
	return dispatch.NoReply{}
}

func clientPause(c *dispatch.Caller, args [][]byte) any {
	all := len(args) < 4 || command.Is(args[3], "ALL")
	ms, err := command.ParseInt(args[2])
	switch {
	case len(args) > 4:
		return dispatch.ErrSubcommand(args)
	case !all && !command.Is(args[3], "WRITE"):
		return errPauseMode
	case err != nil:
		return errTimeout
	case ms < 0:
		return errNegative
	}
	if err := pauseCluster(c, args, time.Duration(min(ms, session.MaxPause.Milliseconds()))*time.Millisecond, all); err != nil {
		return err
	}
	return proto.OK
}

func clientUnpause(c *dispatch.Caller, args [][]byte) any {
	c.Server.Pause.End()
	if _, err := finishAtOthers(c, args, broadcast.Message(broadcast.UnpauseClients)); err != nil {
		return err
	}
	return proto.OK
}

// clientUnblock answers 1 if the client waits for a key.
func clientUnblock(c *dispatch.Caller, args [][]byte) any {
	id, err := command.ParseInt(args[2])
	switch {
	case len(args) > 4:
		return dispatch.ErrSubcommand(args)
	case len(args) == 4 && !command.Is(args[3], "TIMEOUT") && !command.Is(args[3], "ERROR"):
		return errUnblock
	case err != nil:
		return err
	}
	cl := c.Server.Clients.Get(id)
	if cl == nil {
		return 0
	}
	w := cl.Blocked.Load()
	if w == nil {
		return 0
	}
	how := session.UnblockTimeout
	if len(args) == 4 && command.Is(args[3], "ERROR") {
		how = session.UnblockError
	}
	w.Wake(how)
	return 1
}

// needsMovedPrefix begins the names of the client libraries that reload the slot table only
// after a MOVED. If a node is gone, their commands for that node wait until it comes back.
const needsMovedPrefix = "node-redis"

// trackKnownSlots remembers the slot table that a client of such a library has. When a node is
// gone, the server sends the client one MOVED, so that it reloads the table.
func trackKnownSlots(c *dispatch.Caller) {
	if c.Session.View == topology.ClusterView && strings.HasPrefix(c.Session.Library[0], needsMovedPrefix) {
		c.Session.KnownSlots = c.SlotTable()
	}
}
