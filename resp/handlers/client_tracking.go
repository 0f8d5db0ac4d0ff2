package handlers

import (
	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/session"
	"github.com/dynaring/dynaring/resp/tracking"
)

// Errors in the words of Redis 7.
const (
	errRedirectTo = command.Fault("ERR The client ID you want redirect to does not exist")
	errRedirects  = command.Fault("ERR A client can only redirect to a single other client")
	errCaching    = command.Fault("ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled")
	errCachingYes = command.Fault("ERR CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode.")
	errCachingNo  = command.Fault("ERR CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode.")
)

// clientTracking is CLIENT TRACKING. It checks the options in Redis's order.
func clientTracking(c *dispatch.Caller, args [][]byte) any {
	var mode tracking.Mode
	prefixes, err := parseTracking(&mode, &c.Server.Clients, args[3:])
	if err != nil {
		return err
	}
	switch {
	case command.Is(args[2], "OFF"):
		c.Server.Tracker.Disable(c.Session.Cache)
		c.Session.Tracking, c.Session.CachingNext = false, false
		return proto.OK
	case !command.Is(args[2], "ON"):
		return command.ErrSyntax
	}
	old := c.Session.Cache.Mode()
	if err := mode.Check(old, prefixes); err != nil {
		return err
	}
	if mode.Broadcast {
		mode.SetPrefixes(old, prefixes)
	}
	c.Server.Tracker.Enable(c.Session.Cache, &mode)
	c.Session.Tracking = true
	return proto.OK
}

func parseTracking(mode *tracking.Mode, clients *session.Registry, args [][]byte) (prefixes [][]byte, err error) {
	for i := 0; i < len(args); i++ {
		more := i+1 < len(args)
		switch {
		case command.Is(args[i], "REDIRECT") && more:
			i++
			if mode.Redirect != 0 {
				return nil, errRedirects
			}
			if mode.Redirect, err = command.ParseInt(args[i]); err != nil {
				return nil, err
			}
			if clients.Get(mode.Redirect) == nil {
				return nil, errRedirectTo
			}
		case command.Is(args[i], "BCAST"):
			mode.Broadcast = true
		case command.Is(args[i], "OPTIN"):
			mode.OptIn = true
		case command.Is(args[i], "OPTOUT"):
			mode.OptOut = true
		case command.Is(args[i], "NOLOOP"):
			mode.NoLoop = true
		case command.Is(args[i], "PREFIX") && more:
			i++
			prefixes = append(prefixes, args[i])
		default:
			return nil, command.ErrSyntax
		}
	}
	return prefixes, nil
}

// clientCaching says whether the client may cache what the next command reads, or the next transaction.
func clientCaching(c *dispatch.Caller, args [][]byte) any {
	mode := c.Session.Cache.Mode()
	switch {
	case mode == nil:
		return errCaching
	case command.Is(args[2], "YES"):
		if !mode.OptIn {
			return errCachingYes
		}
	case command.Is(args[2], "NO"):
		if !mode.OptOut {
			return errCachingNo
		}
	default:
		return command.ErrSyntax
	}
	c.Session.CachingNext = true
	return proto.OK
}

func clientTrackingInfo(c *dispatch.Caller, _ [][]byte) any {
	mode, broken := c.Session.Cache.Mode(), c.Session.Cache.RedirectBroken()
	if mode == nil {
		return proto.Map{"flags", proto.Set{"off"}, "redirect", -1, "prefixes", []any{}}
	}
	flags, prefixes := proto.Set{"on"}, []any{}
	for _, f := range []struct {
		is   bool
		name string
	}{
		{mode.Broadcast, "bcast"},
		{mode.OptIn, "optin"}, {mode.OptIn && c.Session.CachingNext, "caching-yes"},
		{mode.OptOut, "optout"}, {mode.OptOut && c.Session.CachingNext, "caching-no"},
		{mode.NoLoop, "noloop"},
		{broken, "broken_redirect"},
	} {
		if f.is {
			flags = append(flags, f.name)
		}
	}
	for _, p := range mode.Prefixes {
		prefixes = append(prefixes, p)
	}
	return proto.Map{"flags", flags, "redirect", mode.Redirect, "prefixes", prefixes}
}

func clientGetRedir(c *dispatch.Caller, _ [][]byte) any { return c.Session.Cache.Redirect() }
