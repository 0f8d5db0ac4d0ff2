package keycmd

import (
	"cmp"
	"slices"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/spec"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/resp/commands/streamcmd"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

var siblingCommands = []command.Command{
	{
		Spec: spec.Spec{
			Name: "dget", Group: "string", Since: spec.Own, Arity: -2, Flags: "readonly fast", Counterparts: "get hget",
			Syntax:  "key [FIELD field] [ID id] [R r:int] [WITHCLOCKS] [LOCAL]",
			Keys:    spec.Keys{spec.Key(1, "RO access")},
			Summary: "Read all siblings of a key or field, with a context", Cost: spec.ValueSize,
		},
		Leaderless: true, Parse: parseDGet, Handler: dget, Needs: siblingProjection,
	},
	{
		Spec: spec.Spec{
			Name: "dput", Group: "string", Since: spec.Own, Arity: -3, Flags: "write denyoom", Counterparts: "set hset",
			Syntax: "key value [FIELD field] seen=[CONTEXT context | IFCONTEXT expected] [W w:int] " +
				"expiration=[EX seconds:int | PX milliseconds:int | EXAT unix-time-seconds:time | " +
				"PXAT unix-time-milliseconds:time | KEEPTTL]",
			Keys:    spec.Keys{spec.Key(1, "OW update")},
			Summary: "Write a value that replaces the siblings in a context", Cost: spec.ValueSize,
		},
		Class: command.Blind, Leaderless: true, Parse: parseDPut, Handler: dput, Event: command.EventNamed("set"),
		Needs: siblingProjection, NeedsBytes: command.NoBytes,
	},
	{
		Spec: spec.Spec{
			Name: "ddel", Group: "generic", Since: spec.Own, Arity: -4, Flags: "write", Counterparts: "del hdel",
			Syntax:  "key seen=(CONTEXT context | IFCONTEXT expected) [FIELD field] [W w:int]",
			Keys:    spec.Keys{spec.Key(1, "RM delete")},
			Summary: "Delete only the siblings in a context", Cost: spec.ValueSize,
		},
		Class: command.Blind, Leaderless: true, Parse: parseDDel, Handler: ddel, Event: command.EventNamed("del"),
		Needs: siblingProjection, NeedsBytes: command.NoBytes,
	},
}

// Flags of DGET.
const (
	dgetClocks uint16 = 1 << iota // WITHCLOCKS
	dgetID                        // Call.FieldAt is the value of ID, not of FIELD
)

func parseDGet(c *command.Call) (err error) {
	for i := 2; i < len(c.Args); i++ {
		switch {
		case command.Is(c.Args[i], "WITHCLOCKS"):
			c.Options |= dgetClocks
		case command.Is(c.Args[i], "LOCAL"):
			c.Local = true
		case command.Is(c.Args[i], "FIELD") && i+1 < len(c.Args):
			i++
			c.FieldAt, c.Options = i, c.Options&^dgetID
		case command.Is(c.Args[i], "ID") && i+1 < len(c.Args):
			i++
			c.FieldAt, c.Options = i, c.Options|dgetID
			if _, err := streamcmd.ParseID(c.Args[i]); err != nil {
				return err
			}
		case command.Is(c.Args[i], "R") && i+1 < len(c.Args):
			i++
			if c.Quorum, err = c.Env.ParseQuorum("R", c.Args[i]); err != nil {
				return err
			}
		default:
			return command.ErrSyntax
		}
	}
	return nil
}

// dget answers the key's causal context and all live siblings.
func dget(tx *command.Tx, c *command.Call) command.Reply {
	switch {
	case tx.Cell() == nil:
		return command.Array(command.Reply{}, command.Array())
	case c.Options&dgetID != 0:
		return dgetEntry(tx, c)
	case c.FieldAt > 0:
		return dgetField(tx, c)
	case isCollection(tx):
		return tx.Fail(errNeedsField(tx, "read", "DGET key FIELD"))
	}
	var values []command.Reply
	for _, s := range stringSiblings(tx) {
		values = append(values, siblingReply(c, command.Bulk(s.Value), s.Version, tx.Cell().ExpiryOf(s, tx.Now)))
	}
	seen := c.Env.Seen(c.Key, tx.Cell())
	return command.Array(contextReply(&seen, c), command.Array(values...))
}

// siblingReply answers one sibling. WITHCLOCKS adds its vector clock, timestamp and TTL.
func siblingReply(c *command.Call, value command.Reply, v *version.Version, expiry int64) command.Reply {
	if c.Options&dgetClocks == 0 {
		return value
	}
	left := int64(-1)
	if expiry != 0 {
		left = expiry - c.Tx(0).Now
	}
	return command.Array(value, clockReply(v, c.Env.ActorName), command.Int(v.Time.Millis()), command.Int(left))
}

// contextReply answers the token of a causal context.
func contextReply(seen *version.Context, c *command.Call) command.Reply {
	return command.Bulk([]byte(command.Token(seen, c.Key)))
}

// clockReply answers a version's vector clock: pairs of a node's name and a
// counter, by name.
func clockReply(v *version.Version, name func(vclock.Actor) string) command.Reply {
	type entry struct {
		name    string
		counter uint64
	}
	past := v.Past
	if !v.Dot.IsZero() {
		past = v.Clock()
	}
	pairs := make([]entry, len(past))
	for i, p := range past {
		pairs[i] = entry{name(p.Actor), p.Highest()}
	}
	slices.SortFunc(pairs, func(x, y entry) int {
		return cmp.Or(cmp.Compare(x.name, y.name), cmp.Compare(x.counter, y.counter))
	})
	out := make([]command.Reply, len(pairs))
	for i, p := range pairs {
		out[i] = command.Array(command.Bulk([]byte(p.name)), command.Int(int64(p.counter)))
	}
	return command.Array(out...)
}

func dput(tx *command.Tx, c *command.Call) command.Reply {
	switch {
	case c.FieldAt > 0:
		return dputField(tx, c, c.Args[2])
	case isCollection(tx): // the write would hide a collection that the client has not seen
		return tx.Fail(errNeedsField(tx, "write", "DPUT key value FIELD"))
	}
	expiry := c.Expiry.At(tx.Now)
	if c.Options&keepsExpiry != 0 {
		expiry = keptExpiry(tx, c.Context)
	}
	return writeWithContext(tx, c, replica.Change{Kind: replica.Put, Value: c.Args[2], Expiry: expiry, Rule: version.Kept})
}

// keptExpiry returns the latest expiry of the live siblings that a context replaces; 0: never. If it replaces none, as when a
// concurrent write has replaced them first, all live siblings count. Otherwise each conflict would make the key immortal.
func keptExpiry(tx *command.Tx, seen *version.Context) int64 {
	var ofAll, ofReplaced int64
	for _, s := range stringSiblings(tx) {
		end := cmp.Or(tx.Cell().ExpiryOf(s, tx.Now), version.Forever)
		if ofAll = max(ofAll, end); seen.Past.Contains(s.Version.Dot) {
			ofReplaced = max(ofReplaced, end)
		}
	}
	return cmp.Or(ofReplaced, ofAll) % version.Forever
}

func ddel(tx *command.Tx, c *command.Call) command.Reply {
	if c.FieldAt > 0 {
		return dputField(tx, c, nil)
	}
	return writeWithContext(tx, c, replica.Change{Kind: replica.Delete})
}

// writeWithContext applies a change with the call's context, and answers the writer's new causal context, or null on a conflict.
func writeWithContext(tx *command.Tx, c *command.Call, change replica.Change) command.Reply {
	given, ok := keyContext(tx, c)
	if !ok {
		return command.Reply{}
	}
	change.Context, change.Compacts = given, !tx.Cell().IsCollection() && len(given.Missing) == 0
	if tx.Apply(change); tx.Err() != nil {
		return command.Reply{}
	}
	seen := *given
	if change.Compacts {
		seen.Past = tx.Written().Past // compacted and truncated
	}
	return contextReply(contextAfterWrite(tx, &seen), c)
}

// contextAfterWrite returns the given context with the new dot added, so that a writer can go on without reading.
func contextAfterWrite(tx *command.Tx, given *version.Context) *version.Context {
	v := tx.Written()
	seen := given.With(v.Dot, v.Time)
	return &seen
}
