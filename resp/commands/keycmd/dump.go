package keycmd

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/coordinator/command/spec"
	"github.com/dynaring/dynaring/replica/budget"
	"github.com/dynaring/dynaring/resp/commands/datatype"
	"github.com/dynaring/dynaring/storage/rdb"
	"github.com/dynaring/dynaring/storage/version"
)

var dumpCommands = []command.Command{
	{
		Spec: spec.Spec{
			Name: "dump", Group: "generic", Since: "2.6.0", Arity: 2, Flags: "readonly",
			Tips:    "nondeterministic_output",
			Syntax:  "key",
			Keys:    spec.Keys{spec.Key(1, "RO access")},
			Summary: "Export a value in RDB format", Cost: spec.ValueSize,
			Differs: "Redis restores it, but would write other bytes",
		},
		NeedsAll: true, Handler: ifExists(dump),
	},
	{
		Spec: spec.Spec{
			Name: "ddump", Group: "generic", Since: spec.Own, Arity: -2, Flags: "readonly", Counterparts: "dump",
			Tips:    "nondeterministic_output",
			Syntax:  "key [CURSOR cursor]",
			Keys:    spec.Keys{spec.Key(1, "RO access")},
			Summary: "Export a value with all its siblings", Cost: spec.ValueSize,
		},
		Parse: parseDDump, Needs: ddumpProjection, Handler: ifExists(ddump),
	},
	{
		Spec: spec.Spec{
			Name: "restore", Group: "generic", Since: "2.6.0", Arity: -4,
			Flags: "write denyoom", ACL: "keyspace dangerous",
			Syntax: "key ttl:int serialized-value [REPLACE]@3.0.0 [ABSTTL]@5.0.0 " +
				"[IDLETIME seconds:int]@5.0.0 [FREQ frequency:int]@5.0.0",
			Keys:    spec.Keys{spec.Key(1, "OW update")},
			Summary: "Import a value exported by DUMP", Cost: spec.ValueSize,
			Differs: "IDLETIME and FREQ have no effect without max-data",
		},
		Class: command.RMW, Parse: parseRestore, Handler: restore, NewValue: restoredCollection, Decompresses: true,
		Touch: command.TouchRestores,
	},
	{
		Spec: spec.Spec{
			Name: "restore-asking", Group: "server", Since: "3.0.0", Arity: -4,
			Flags: "write denyoom asking", ACL: "keyspace dangerous", System: true,
			Syntax: "key ttl:int serialized-value [REPLACE]@3.0.0 [ABSTTL]@5.0.0 " +
				"[IDLETIME seconds:int]@5.0.0 [FREQ frequency:int]@5.0.0",
			Keys:    spec.Keys{spec.Key(1, "OW update")},
			Summary: "RESTORE, as a Redis Cluster sends it", Cost: spec.ValueSize,
		},
		Class: command.RMW, Parse: parseRestore, Handler: restore, NewValue: restoredCollection, Decompresses: true,
		Touch: command.TouchRestores,
	},
}

const errBusyKey = command.Fault("BUSYKEY Target key name already exists.")

// dump handles DUMP, whose payload has what plain reads see.
func dump(tx *command.Tx, c *command.Call) command.Reply {
	if isCollection(tx) {
		return payloadReply(tx, c, datatype.Dump(tx.View(), tx.Now))
	}
	value, _ := tx.Get()
	return payloadReply(tx, c, rdb.Value{String: value})
}

func parseDDump(c *command.Call) error {
	if len(c.Args) != 2 && (len(c.Args) != 4 || !command.Is(c.Args[2], "CURSOR")) {
		return command.ErrSyntax
	}
	return nil
}

func ddumpProjection(c *command.Call) version.Projection {
	if len(c.Args) == 2 {
		return version.Projection{}
	}
	return version.Projection{DryRun: func(v version.View) { dumpPage(v, c) }}
}

// ddump handles DDUMP. Its payload is that of DUMP unless the key has siblings, or a value of DPUT.
func ddump(tx *command.Tx, c *command.Call) command.Reply {
	switch k, _ := tx.Kind(); {
	case len(c.Args) > 2 && k != version.Hash && k != version.SortedSet:
		return tx.Fail(command.ErrWrongType)
	case len(c.Args) > 2:
		page, next := dumpPage(tx.View(), c)
		if page.Len() == 0 {
			return command.Array(command.Bulk(next), command.Reply{})
		}
		return command.Array(command.Bulk(next), payloadReply(tx, c, page))
	case k != version.String:
		return payloadReply(tx, c, datatype.DumpWithSiblings(tx.View(), tx.Now))
	}
	if siblings := tx.Carry(); siblings != nil {
		return payloadReply(tx, c, rdb.StringOf(siblings))
	}
	return dump(tx, c)
}

// dumpPage returns the fields of a hash or sorted set from DDUMP's cursor on, and the next cursor. A cursor is a field's
// position without its kind, and empty at both ends.
func dumpPage(v version.View, c *command.Call) (page rdb.Value, next []byte) {
	if v.Kind != version.Hash && v.Kind != version.SortedSet {
		return page, nil
	}
	t := datatype.Of(v.Kind)
	fields, position := v.Page(append([]byte{byte(v.Kind)}, c.Args[3]...), c.Env.BytesPerPage())
	page.Kind = t.RDB
	for _, f := range fields {
		t.DumpElement(&page, f.Name, f.Value, f.Expiry)
		page.SetSiblings(f.Name, f.Siblings)
	}
	if position == nil {
		return page, []byte{}
	}
	return page, position[1:]
}

// payloadReply refuses a value that RESTORE would refuse, so that every payload can be restored.
func payloadReply(tx *command.Tx, c *command.Call, v rdb.Value) command.Reply {
	size, _ := v.Size()
	if limit := c.Env.CollectionLimit(); v.Kind != rdb.String && size > limit {
		return tx.Fail(errLargePayload(size, limit))
	}
	payload := rdb.Append(make([]byte, 0, size+32), v)
	if len(payload) > proto.MaxPayload {
		return tx.Fail(errLargePayload(len(payload), proto.MaxPayload))
	}
	return command.Bulk(payload)
}

func errLargePayload(size, limit int) error {
	return command.Fault(fmt.Sprintf("ERR the value has %d bytes, more than the limit of %d bytes for DUMP and RESTORE: copy it in parts", size, limit))
}

// putRestored replaces the key by the value of a payload.
func putRestored(tx *command.Tx, v *rdb.Value, expiry int64) {
	if v.Siblings != nil {
		v.Siblings[len(v.Siblings)-1].Expiry = expiry
		tx.PutSiblings(v.Siblings)
		return
	}
	if v.Kind == rdb.String {
		tx.Put(v.String, expiry)
		return
	}
	t := datatype.OfRDB(v.Kind)
	e := command.Replacement(t.Kind, expiry)
	e.Changes = slices.AppendSeq(make([]version.FieldChange, 0, v.Len()), t.Restore(v))
	tx.Edit(e)
}

// Flags of RESTORE.
const (
	restoreReplace uint16 = 1 << iota
	restoreAbsTTL
)

// parseRestore reads RESTORE's options. IDLETIME and FREQ are for caches that
// evict, and change nothing here.
func parseRestore(c *command.Call) error {
	c.Stages = !rdb.HoldsString(c.Args[3])
	idle, freq := false, false
	for i := 4; i < len(c.Args); i++ {
		more := i+1 < len(c.Args)
		switch {
		case command.Is(c.Args[i], "REPLACE"):
			c.Options |= restoreReplace
		case command.Is(c.Args[i], "ABSTTL"):
			c.Options |= restoreAbsTTL
		case command.Is(c.Args[i], "IDLETIME") && more && !freq:
			i++
			n, err := command.ParseInt(c.Args[i])
			if err != nil {
				return err
			}
			if n < 0 {
				return command.Fault("ERR Invalid IDLETIME value, must be >= 0")
			}
			idle = true
		case command.Is(c.Args[i], "FREQ") && more && !idle:
			i++
			n, err := command.ParseInt(c.Args[i])
			if err != nil {
				return err
			}
			if n < 0 || n > math.MaxUint8 {
				return command.Fault("ERR Invalid FREQ value, must be >= 0 and <= 255")
			}
			freq = true
		default:
			return command.ErrSyntax
		}
	}
	return nil
}

// restoredValue returns the value that RESTORE's arguments hold at a Unix time in ms, and when it expires.
func restoredValue(c *command.Call, now int64) (v rdb.Value, e command.Expiry, err error) {
	ttl, err := command.ParseInt(c.Args[2])
	switch {
	case err != nil:
		return v, e, err
	case ttl < 0:
		return v, e, command.Fault("ERR Invalid TTL value, must be >= 0")
	}
	e = command.ExpiryAt(ttl)
	if ttl > 0 && c.Options&restoreAbsTTL == 0 {
		e = command.ExpiryIn(ttl)
	}
	v, err = parsePayload(c.Env, c.Args[3])
	if err = cmp.Or(err, c.CheckExpiry(e, now)); v.HasFieldExpiries() || v.HasSiblings() {
		v = v.WithoutExpired(now)
	}
	if t := datatype.OfRDB(v.Kind); err == nil && t.Gate != 0 {
		err = c.Env.RequireUpgraded(t.Gate, "a "+t.Title)
	}
	return v, e, err
}

// parsePayload decodes a payload, and applies the same size limits as to other writes.
func parsePayload(env *command.Env, payload []byte) (rdb.Value, error) {
	limit, of := env.CollectionLimit(), "for a collection"
	if rdb.HoldsString(payload) {
		limit, of = env.MaxValue(), "(--max-value)"
	}
	v, err := rdb.Parse(payload, limit)
	var size *rdb.SizeError
	switch _, longest := v.Size(); {
	case errors.As(err, &size):
		return v, command.Fault(fmt.Sprintf("ERR %v, longer than the limit of %d bytes %s", err, limit, of))
	case errors.Is(err, rdb.ErrFormat):
		return v, command.Fault("ERR Bad data format")
	case err != nil:
		return v, command.Fault("ERR " + err.Error())
	case longest > env.MaxValue():
		return v, command.Fault(fmt.Sprintf("ERR the value has an element of %d bytes, longer than the limit of %d bytes (--max-value)", longest, env.MaxValue()))
	}
	return v, nil
}

// restore writes the value of a payload. An existing key is reported before any error in
// the payload.
func restore(tx *command.Tx, c *command.Call) command.Reply {
	ok := tx.Exists()
	if ok && c.Options&restoreReplace == 0 {
		return tx.Fail(errBusyKey)
	}
	// A write is measured only once it is made, which would take the memory that it is refused for.
	if err := c.Env.RequestMemory.Check(budget.PerStoredByte * len(c.Args[3])); err != nil {
		return tx.Fail(err)
	}
	v, expiry, err := restoredValue(c, tx.Now)
	if err == nil {
		size, _ := v.Size()
		err = c.Env.RequestMemory.Check(max(budget.PerCarriedByte*size, budget.PerChangedElement*v.Len()))
	}
	switch at := expiry.At(tx.Now); {
	case err != nil:
		return tx.Fail(err)
	case isLive(&v, at, tx.Now):
		putRestored(tx, &v, at)
	case ok:
		tx.Delete()
	}
	return command.OK()
}

// isLive reports whether anything is left of a value with an expiry. Both times are in Unix ms.
func isLive(v *rdb.Value, expiry, now int64) bool {
	return len(v.Siblings) > 1 || // the older ones outlive the key's expiry
		(v.Kind != rdb.Hash || v.Len() > 0) && (expiry == 0 || expiry > now)
}

// restoredCollection is [command.Command.NewValue] for RESTORE.
func restoredCollection(c *command.Call, now int64) (command.NewValue, error) {
	v, expiry, err := restoredValue(c, now)
	t := datatype.OfRDB(v.Kind)
	value := command.NewValue{Kind: t.Kind, Expiry: expiry}
	if c.Options&restoreReplace == 0 {
		value.IfExists = errBusyKey
	}
	if err == nil && isLive(&v, expiry.At(now), now) {
		value.Fields = t.Restore(&v)
	}
	return value, err
}
