package keycmd

import (
	"cmp"
	"fmt"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/resp/commands/datatype"
	"github.com/dynaring/dynaring/resp/commands/streamcmd"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/zset"
)

// This file has DGET, DPUT and DDEL with FIELD. They work on the siblings of one hash field,
// one set member (whose value is empty) or one sorted set member (whose value is its score).
// With ID, DGET reads the siblings of a stream entry.

const errMemberValue = command.Fault("ERR a member of a set has no value: write an empty one")

// isCollection reports whether plain commands see a collection.
func isCollection(tx *command.Tx) bool {
	if !tx.Cell().IsCollection() {
		return false // the common case, without resolving the winner
	}
	k, _ := tx.Kind()
	return k != version.String
}

// errNeedsField returns the error of a command that has no FIELD, but needs one.
func errNeedsField(tx *command.Tx, do, form string) command.Fault {
	k, _ := tx.Kind()
	t := datatype.Of(k)
	switch {
	case k == version.Stream:
		return "WRONGTYPE the key is a stream: the versions of an entry can only be read, with DGET key ID id"
	case !t.HasNamedElements():
		return command.Fault(fmt.Sprintf("WRONGTYPE the key is a %s: the versions of its elements cannot be read or written one by one", k))
	}
	return command.Fault(fmt.Sprintf("WRONGTYPE the key is a %s: %s one %s of it, with %s %s", k, do, t.Element, form, t.Element))
}

// dgetField answers the context and all live values of a field. A value expires by itself, or with
// the key.
func dgetField(tx *command.Tx, c *command.Call) command.Reply {
	k, ok := tx.Kind()
	if ok && !datatype.Of(k).HasNamedElements() {
		return tx.Fail(command.ErrWrongType)
	}
	var values []command.Reply
	name := c.Args[c.FieldAt]
	if ok {
		for _, s := range tx.View().Siblings(name) {
			expiry := tx.Expiry()
			if s.Expiry > 0 && (expiry == 0 || s.Expiry < expiry) {
				expiry = s.Expiry
			}
			values = append(values, siblingReply(c, command.Bulk(s.Value), &version.Version{Dot: s.Dot, Time: s.Time}, expiry))
		}
	}
	k = tx.Cell().Kind().Type()
	seen := tx.Cell().FieldContext(k, name)
	return command.Array(fieldToken(c, &seen, k), command.Array(values...))
}

// dgetEntry answers all stream entries with one ID, which clients on both sides of a network
// partition may have chosen. It answers no context, because entries cannot be overwritten.
func dgetEntry(tx *command.Tx, c *command.Call) command.Reply {
	id, _ := streamcmd.ParseID(c.Args[c.FieldAt]) // validated by Parse
	var values []command.Reply
	for _, s := range streamcmd.EntrySiblings(tx, id) {
		values = append(values, siblingReply(c, streamcmd.PairsReply(s.Value), &version.Version{Dot: s.Dot, Time: s.Time}, tx.Expiry()))
	}
	return command.Array(command.Reply{}, command.Array(values...))
}

// siblingProjection returns the projection of DGET, DPUT and DDEL: the element that FIELD or ID names.
func siblingProjection(c *command.Call) version.Projection {
	switch {
	case c.FieldAt == 0:
		return version.Projection{Head: true}
	case c.Class == command.Reading && c.Options&dgetID != 0:
		id, _ := streamcmd.ParseID(c.Args[c.FieldAt])
		return streamcmd.EntryProjection(id)
	}
	return version.Projection{Names: c.Args[c.FieldAt : c.FieldAt+1]}
}

// dputField writes a field, or removes it if value is nil, superseding the versions in the
// client's context. It answers as [writeWithContext] does.
func dputField(tx *command.Tx, c *command.Call, value []byte) command.Reply {
	k, ok := tx.Kind()
	switch {
	case !ok:
		k = kindOfNewKey(tx, c)
	case !datatype.Of(k).HasNamedElements(), c.ContextKind != version.String && c.ContextKind != k:
		return tx.Fail(command.ErrWrongType)
	}
	if k == version.Set && len(value) > 0 {
		return tx.Fail(errMemberValue)
	}
	if k == version.SortedSet && value != nil {
		score, err := command.ParseScore(value)
		if err != nil {
			return tx.Fail(err)
		}
		value = zset.FormatScore(score)
	}
	given, ok := fieldContext(tx, c, k)
	if !ok {
		return command.Reply{}
	}
	name := c.Args[c.FieldAt]
	change := tx.Cell().CloseFieldGaps(k, version.FieldChange{Name: name, Value: value, Context: given, KeepExpiry: c.Options&keepsExpiry != 0})
	e := version.Edit{Kind: k, Changes: []version.FieldChange{change}}
	if value != nil {
		if k != version.Set { // members have no values that could conflict
			e.Rule = version.Kept
		}
		if err := tx.CheckLimits(&e, len(name)+len(value)+command.ElementBytes); err != nil {
			return tx.Fail(err)
		}
	}
	if tx.Edit(e); tx.Err() != nil {
		return command.Reply{}
	}
	return fieldToken(c, contextAfterWrite(tx, change.Context), k)
}

// kindOfNewKey returns the type that a write with FIELD gives a missing key: the one that the context was read from, or else
// the key's last type, or else a hash. A conditional write ignores the last type, which is forgotten when the key is collected.
func kindOfNewKey(tx *command.Tx, c *command.Call) version.Kind {
	k := c.ContextKind
	if !c.Conditional {
		k = cmp.Or(k, tx.Cell().Kind())
	}
	if !datatype.Of(k).HasNamedElements() {
		return version.Hash
	}
	return k
}

// fieldToken answers the token of a field's causal context. The token is bound to the field and
// to the key's type, because a hash field and a set member of the same name are different
// elements.
func fieldToken(c *command.Call, seen *version.Context, k version.Kind) command.Reply {
	return command.Bulk([]byte(seen.Token(command.FieldContextScope(c.Key, k, c.Args[c.FieldAt]))))
}
