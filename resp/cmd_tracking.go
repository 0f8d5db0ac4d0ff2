package resp

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/resp/proto"
)

// This file is the commands by which a client says what it caches. caching.go tells it what to forget.

// tracking is what a client has asked for with CLIENT TRACKING. It never changes.
type tracking struct {
	Broadcast, OptIn, OptOut, NoLoop bool

	Redirect int64    // the client that gets the messages; 0: this one
	Prefixes []string // with bcast, in order
}

// clientTracking is CLIENT TRACKING. It checks the options in Redis's order.
func clientTracking(b *batch, args [][]byte) any {
	var t tracking
	prefixes, err := t.parse(b.s, args[3:])
	if err != nil {
		return err
	}
	switch {
	case is(args[2], "OFF"):
		b.s.trackNoMore(b.ss.client)
		b.ss.Tracking, b.ss.CachingNext = false, false
		b.hooked = b.needsHooks()
		return proto.OK
	case !is(args[2], "ON"):
		return errSyntax
	}
	old := b.ss.client.tracking()
	if err := t.Check(old, prefixes); err != nil {
		return err
	}
	if !b.s.opts.Cluster.Upgraded(command.VersionLists) {
		return errTrackingNodes
	}
	if t.Broadcast {
		if len(prefixes) == 0 {
			prefixes = append(prefixes, nil)
		}
		for _, p := range prefixes {
			t.Prefixes = append(t.Prefixes, string(p))
		}
		if old != nil {
			t.Prefixes = append(t.Prefixes, old.Prefixes...)
		}
		slices.Sort(t.Prefixes)
		t.Prefixes = slices.Compact(t.Prefixes)
	}
	b.s.track(b.ss.client, &t)
	b.ss.Tracking = true
	b.hooked = b.needsHooks()
	return proto.OK
}

func (t *tracking) parse(s *Server, args [][]byte) (prefixes [][]byte, err error) {
	for i := 0; i < len(args); i++ {
		more := i+1 < len(args)
		switch {
		case is(args[i], "REDIRECT") && more:
			i++
			if t.Redirect != 0 {
				return nil, errRedirects
			}
			if t.Redirect, err = parseInt(args[i]); err != nil {
				return nil, err
			}
			if s.Clients.Get(t.Redirect) == nil {
				return nil, errRedirectTo
			}
		case is(args[i], "BCAST"):
			t.Broadcast = true
		case is(args[i], "OPTIN"):
			t.OptIn = true
		case is(args[i], "OPTOUT"):
			t.OptOut = true
		case is(args[i], "NOLOOP"):
			t.NoLoop = true
		case is(args[i], "PREFIX") && more:
			i++
			prefixes = append(prefixes, args[i])
		default:
			return nil, errSyntax
		}
	}
	return prefixes, nil
}

// Check returns an error if some options do not go together, or not with those that the client had before; old is nil
// if it had none.
func (t *tracking) Check(old *tracking, prefixes [][]byte) error {
	switch {
	case !t.Broadcast && len(prefixes) > 0:
		return errPrefixAlone
	case old != nil && old.Broadcast != t.Broadcast:
		return errSwitchBcast
	case t.Broadcast && (t.OptIn || t.OptOut):
		return errBcastAndOpt
	case t.OptIn && t.OptOut:
		return errInAndOut
	case old != nil && (t.OptIn && old.OptOut || t.OptOut && old.OptIn):
		return errSwitchOpt
	}
	for i, p := range prefixes {
		if old != nil {
			for _, q := range old.Prefixes {
				if overlap(p, []byte(q)) {
					return errOverlap(p, "an existing", []byte(q))
				}
			}
		}
		for _, q := range prefixes[i+1:] {
			if overlap(p, q) {
				return errOverlap(p, "another provided", q)
			}
		}
	}
	return nil
}

func overlap(p, q []byte) bool { return bytes.HasPrefix(p, q) || bytes.HasPrefix(q, p) }

func errOverlap(p []byte, which string, q []byte) error {
	return fault(fmt.Sprintf("ERR Prefix '%s' overlaps with %s prefix '%s'. Prefixes for a single client must not overlap.", quoteAll(p), which, quoteAll(q)))
}

// clientCaching says whether the client may cache what the next command reads, or the next transaction.
func clientCaching(b *batch, args [][]byte) any {
	t := b.ss.client.tracking()
	switch {
	case t == nil:
		return errCaching
	case is(args[2], "YES"):
		if !t.OptIn {
			return errCachingYes
		}
	case is(args[2], "NO"):
		if !t.OptOut {
			return errCachingNo
		}
	default:
		return errSyntax
	}
	b.ss.CachingNext = true
	return proto.OK
}

func clientTrackingInfo(b *batch, _ [][]byte) any {
	c := b.ss.client
	t, broken := c.tracking(), c.brokenRedirect()
	if t == nil {
		return proto.Map{"flags", proto.Set{"off"}, "redirect", -1, "prefixes", []any{}}
	}
	flags, prefixes := proto.Set{"on"}, []any{}
	for _, f := range []struct {
		is   bool
		name string
	}{
		{t.Broadcast, "bcast"},
		{t.OptIn, "optin"}, {t.OptIn && b.ss.CachingNext, "caching-yes"},
		{t.OptOut, "optout"}, {t.OptOut && b.ss.CachingNext, "caching-no"},
		{t.NoLoop, "noloop"},
		{broken, "broken_redirect"},
	} {
		if f.is {
			flags = append(flags, f.name)
		}
	}
	for _, p := range t.Prefixes {
		prefixes = append(prefixes, p)
	}
	return proto.Map{"flags", flags, "redirect", t.Redirect, "prefixes", prefixes}
}

func clientGetRedir(b *batch, _ [][]byte) any { return b.ss.client.redirect() }

// redirect returns which client gets the messages of this one, as Redis shows it: 0 for itself, -1 if there are none.
func (c *client) redirect() int64 {
	if t := c.tracking(); t != nil {
		return t.Redirect
	}
	return -1
}
