package keycmd

import (
	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/version"
)

// This file parses the options of DPUT and DDEL.

// Flags of DPUT and DDEL.
const (
	hasContext  uint16 = 1 << iota // CONTEXT or IFCONTEXT has a token, and not ""
	keepsExpiry                    // KEEPTTL
)

const (
	errFieldExpiry = command.Fault("ERR DPUT cannot set the expiry of a field: use HEXPIRE, or EXPIRE on the key")
	errNoContext   = command.Fault("ERR DDEL needs CONTEXT or IFCONTEXT, and the context that DGET returned: it deletes what you have seen")
	errTwoContexts = command.Fault("ERR IFCONTEXT cannot be combined with CONTEXT, or with another IFCONTEXT")
	errTwoExpiries = command.Fault("ERR KEEPTTL cannot be combined with EX, PX, EXAT or PXAT")
)

func parseDPut(c *command.Call) error { return parseWriteOptions(c, 3, true) }

// parseDDel requires a context, because a deletion without one would delete nothing.
func parseDDel(c *command.Call) error {
	if err := parseWriteOptions(c, 2, false); err != nil {
		return err
	}
	if c.Options&hasContext == 0 && !c.Conditional {
		return errNoContext
	}
	return nil
}

// parseWriteOptions parses the options in c.Args[from:]. Without a token, the causal context is empty.
func parseWriteOptions(c *command.Call, from int, takesExpiry bool) error {
	contextAt, err := readWriteOptions(c, from, takesExpiry)
	keeps := c.Options&keepsExpiry != 0
	switch {
	case err != nil:
		return err
	case !c.Expiry.IsZero() && c.FieldAt > 0:
		return errFieldExpiry
	case !c.Expiry.IsZero() && keeps:
		return errTwoExpiries
	}
	if c.Conditional || keeps || c.FieldAt > 0 { // the write depends on the key's versions, expiry or type
		c.Class = command.RMW
	}
	c.Context = &version.Context{}
	if contextAt > 0 && len(c.Args[contextAt]) > 0 {
		c.Options |= hasContext
		if err := parseContext(c, string(c.Args[contextAt])); err != nil {
			return err
		}
	}
	switch {
	case c.Conditional:
		return c.Env.CheckUpgraded(peer.VersionConditionalWrites, "IFCONTEXT")
	case keeps:
		return c.Env.CheckUpgraded(peer.VersionConditionalWrites, "DPUT with KEEPTTL")
	case contextAt > 0 && c.Options&hasContext == 0:
		return c.Env.CheckUpgraded(peer.VersionConditionalWrites, "an empty CONTEXT")
	}
	return nil
}

// readWriteOptions stores each option in the call, and returns the position of the context; 0: there is none. A
// context can only be parsed once FIELD is known.
func readWriteOptions(c *command.Call, from int, takesExpiry bool) (contextAt int, err error) {
	for i := from; i < len(c.Args) && err == nil; i++ {
		option := c.Args[i]
		if takesExpiry && command.Is(option, "KEEPTTL") {
			c.Options |= keepsExpiry
			continue
		}
		if i++; i == len(c.Args) {
			return 0, command.ErrSyntax
		}
		unit, isTime := command.TimeUnitOf(option)
		switch isCondition := command.Is(option, "IFCONTEXT"); {
		case isCondition, command.Is(option, "CONTEXT"):
			if contextAt > 0 && (isCondition || c.Conditional) {
				return 0, errTwoContexts
			}
			contextAt, c.Conditional = i, isCondition
		case command.Is(option, "FIELD"):
			c.FieldAt = i
		case command.Is(option, "W"):
			c.Quorum, err = c.Env.ParseQuorum("W", c.Args[i])
		case isTime && takesExpiry && c.Expiry.IsZero():
			c.Expiry, err = command.ParseExpiry(c.Name, c.Args[i], unit)
		default:
			return 0, command.ErrSyntax
		}
	}
	return contextAt, err
}

// parseContext parses a token, for the key or for the named field.
func parseContext(c *command.Call, token string) (err error) {
	if c.FieldAt == 0 {
		*c.Context, err = version.ParseContext(token, command.ContextScope(c.Key))
		return err
	}
	for c.ContextKind = version.String; ; c.ContextKind++ {
		*c.Context, err = version.ParseContext(token, command.FieldContextScope(c.Key, c.ContextKind, c.Args[c.FieldAt]))
		if err == nil || c.ContextKind == version.LastKind {
			return err
		}
	}
}
