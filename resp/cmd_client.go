package resp

import (
	"fmt"
	"time"

	"github.com/dynaring/dynaring/resp/proto"
)

func clientID(b *batch, _ [][]byte) any { return b.ss.ID }

func clientGetName(b *batch, _ [][]byte) any {
	if b.ss.Name == "" {
		return nil
	}
	return b.ss.Name
}

func clientSetName(b *batch, args [][]byte) any {
	if !clientName(args[2]) {
		return errClientName
	}
	b.ss.Name = string(args[2])
	b.ss.client.publish(b.ss.profile)
	return proto.OK
}

// clientSetInfo is a command of Redis 7.2, by which client libraries tell their name and
// version.
func clientSetInfo(b *batch, args [][]byte) any {
	names := [...]string{"lib-name", "lib-ver"}
	for i, w := range [...]string{"LIB-NAME", "LIB-VER"} {
		if !is(args[2], w) {
			continue
		}
		if !clientName(args[3]) {
			return fault("ERR " + names[i] + " cannot contain spaces, newlines or special characters.")
		}
		b.ss.Library[i] = string(args[3])
		b.remind()
		b.ss.client.publish(b.ss.profile)
		return proto.OK
	}
	return fault(fmt.Sprintf("ERR Unrecognized option '%s'", quoteAll(args[2])))
}

// clientNoEvict and clientNoTouch (of Redis 7.2) only store the flag for CLIENT LIST: no
// client is ever evicted, and the time of a key's last use is not kept.
func clientNoEvict(b *batch, args [][]byte) any { return b.onOff(args[2], &b.ss.NoEvict) }
func clientNoTouch(b *batch, args [][]byte) any { return b.onOff(args[2], &b.ss.NoTouch) }

func (b *batch) onOff(arg []byte, flag *bool) any {
	on := is(arg, "ON")
	if !on && !is(arg, "OFF") {
		return errSyntax
	}
	*flag = on
	b.ss.client.publish(b.ss.profile)
	return proto.OK
}

func clientReply(b *batch, args [][]byte) any {
	switch arg := args[2]; {
	case is(arg, "ON"):
		b.ss.ReplyMode = muteNone
		return proto.OK
	case is(arg, "OFF"):
		b.ss.ReplyMode = muteAll
	case !is(arg, "SKIP"):
		return errSyntax
	case b.ss.ReplyMode != muteAll:
		b.ss.ReplyMode = muteSkip
	}
	return done{}
}

func clientPause(b *batch, args [][]byte) any {
	all := len(args) < 4 || is(args[3], "ALL")
	ms, err := parseInt(args[2])
	switch {
	case len(args) > 4:
		return ErrSubcommand(args)
	case !all && !is(args[3], "WRITE"):
		return errPauseMode
	case err != nil:
		return errTimeout
	case ms < 0:
		return errNegative
	}
	b.s.Pause.Begin(time.Now(), time.Duration(min(ms, maxPause.Milliseconds()))*time.Millisecond, all)
	b.hooked = b.needsHooks()
	return proto.OK
}

func clientUnpause(b *batch, _ [][]byte) any {
	b.s.Pause.End()
	return proto.OK
}

// clientUnblock answers 1 if the client waits for a key.
func clientUnblock(b *batch, args [][]byte) any {
	id, err := parseInt(args[2])
	switch {
	case len(args) > 4:
		return ErrSubcommand(args)
	case len(args) == 4 && !is(args[3], "TIMEOUT") && !is(args[3], "ERROR"):
		return errUnblock
	case err != nil:
		return err
	}
	c := b.s.Clients.Get(id)
	if c == nil {
		return 0
	}
	w := c.Blocked.Load()
	if w == nil {
		return 0
	}
	reason := fault("")
	if len(args) == 4 && is(args[3], "ERROR") {
		reason = errUnblocked
	}
	w.wake(&reason)
	return 1
}

var clientHelp = Help("CLIENT",
	"CACHING (YES|NO)",
	"    Enable/disable tracking of the keys for next command in OPTIN/OPTOUT modes.",
	"GETREDIR",
	"    Return the client ID we are redirecting to when tracking is enabled.",
	"GETNAME",
	"    Return the name of the current connection.",
	"ID",
	"    Return the ID of the current connection.",
	"INFO",
	"    Return information about the current client connection.",
	"KILL <ip:port>",
	"    Kill connection made from <ip:port>.",
	"KILL <option> <value> [<option> <value> [...]]",
	"    Kill connections. Options are:",
	"    * ADDR (<ip:port>|<unixsocket>:0)",
	"      Kill connections made from the specified address",
	"    * LADDR (<ip:port>|<unixsocket>:0)",
	"      Kill connections made to specified local address",
	"    * TYPE (NORMAL|MASTER|REPLICA|PUBSUB)",
	"      Kill connections by type.",
	"    * USER <username>",
	"      Kill connections authenticated by <username>.",
	"    * SKIPME (YES|NO)",
	"      Skip killing current connection (default: yes).",
	"LIST [options ...]",
	"    Return information about client connections. Options:",
	"    * TYPE (NORMAL|MASTER|REPLICA|PUBSUB)",
	"      Return clients of specified type.",
	"UNPAUSE",
	"    Stop the current client pause, resuming traffic.",
	"PAUSE <timeout> [WRITE|ALL]",
	"    Suspend all, or just write, clients for <timeout> milliseconds.",
	"REPLY (ON|OFF|SKIP)",
	"    Control the replies sent to the current connection.",
	"SETNAME <name>",
	"    Assign the name <name> to the current connection.",
	"UNBLOCK <clientid> [TIMEOUT|ERROR]",
	"    Unblock the specified blocked client.",
	"TRACKING (ON|OFF) [REDIRECT <id>] [BCAST] [PREFIX <prefix> [...]]",
	"         [OPTIN] [OPTOUT] [NOLOOP]",
	"    Control server assisted client side caching.",
	"TRACKINGINFO",
	"    Report tracking status for the current connection.",
	"NO-EVICT (ON|OFF)",
	"    Protect current client connection from eviction.")
