package stringcmd

import (
	"bytes"
	"cmp"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/spec"
	"github.com/dynaring/dynaring/storage/version"
)

var stringCommands = []command.Command{
	{
		Spec: spec.Spec{
			Name: "get", Group: "string", Since: "1.0.0", Arity: 2, Flags: "readonly fast",
			Syntax:  "key",
			Keys:    spec.Keys{spec.Key(1, "RO access")},
			Summary: "Read a string", Cost: spec.ValueSize,
		},
		Handler: get,
	},
	{
		Spec: spec.Spec{
			Name: "set", Group: "string", Since: "1.0.0", Arity: -3, Flags: "write denyoom",
			Syntax: "key value condition=[NX | XX | " + comparisonSyntax + "]@2.6.12 [GET]@6.2.0 " +
				"expiration=[EX seconds:int@2.6.12 | PX milliseconds:int@2.6.12 | " +
				"EXAT unix-time-seconds:time@6.2.0 | PXAT unix-time-milliseconds:time@6.2.0 | KEEPTTL@6.0.0]",
			Keys:    spec.Keys{spec.VariableKey(1, "RW access update", setAccess)},
			Summary: "Write a string, with conditions or an expiry", Cost: spec.ValueSize,
		},
		NeedsBytes: setBytes, Parse: parseSet, Handler: set,
	},
	{
		Spec: spec.Spec{
			Name: "setnx", Group: "string", Since: "1.0.0", Arity: 3, Flags: "write denyoom fast",
			Syntax:  "key value",
			Keys:    spec.Keys{spec.Key(1, "OW insert")},
			Summary: "Write a string unless the key exists", Cost: spec.Constant,
		},
		Class: command.RMW, NeedsBytes: command.NoBytes, Handler: setIfAbsent, Event: command.EventNamed("set"),
	},
	{
		Spec: spec.Spec{
			Name: "getset", Group: "string", Since: "1.0.0", Arity: 3, Flags: "write denyoom fast",
			Syntax:  "key value",
			Keys:    spec.Keys{spec.Key(1, "RW access update")},
			Summary: "Swap a string for a new one", Cost: spec.ValueSize,
			Deprecated: "6.2.0", ReplacedBy: "SET ... GET",
		},
		Class: command.RMW, Handler: getSet, Event: command.EventNamed("set"),
	},
	{
		Spec: spec.Spec{
			Name: "getdel", Group: "string", Since: "6.2.0", Arity: 2, Flags: "write fast",
			Syntax:  "key",
			Keys:    spec.Keys{spec.Key(1, "RW access delete")},
			Summary: "Read a string and delete it", Cost: spec.ValueSize,
		},
		Class: command.RMW, Handler: getDel, Event: command.EventNamed("del"),
		Touch: command.TouchDeletes,
	},
	{
		Spec: spec.Spec{
			Name: "mget", Group: "string", Since: "1.0.0", Arity: -2, Flags: "readonly fast",
			Tips:    "request_policy:multi_shard",
			Syntax:  "key...",
			Keys:    spec.Keys{spec.KeyRange(1, -1, 1, "RO access")},
			Summary: "Read many strings", Cost: spec.ValueSize,
		},
		Handler: mget, Merge: command.MergeList,
	},
	{
		Spec: spec.Spec{
			Name: "mset", Group: "string", Since: "1.0.1", Arity: -3, Flags: "write denyoom",
			Tips:    "request_policy:multi_shard response_policy:all_succeeded",
			Syntax:  "(key value)...",
			Keys:    spec.Keys{spec.KeyRange(1, -1, 2, "OW update")},
			Summary: "Write many strings atomically", Cost: spec.ValueSize,
		},
		Class: command.Blind, Handler: mset, Merge: command.MergeOK, Event: command.EventNamed("set"),
	},
	{
		Spec: spec.Spec{
			Name: "msetnx", Group: "string", Since: "1.0.1", Arity: -3, Flags: "write denyoom",
			Tips:    "request_policy:multi_shard response_policy:agg_min",
			Syntax:  "(key value)...",
			Keys:    spec.Keys{spec.KeyRange(1, -1, 2, "OW insert")},
			Summary: "Write many strings if none of the keys exists", Cost: spec.PerItem,
		},
		Class: command.RMW, NeedsBytes: command.NoBytes, Parse: parseMSetNX, MultiHandler: msetNX, Event: command.EventNamed("set"),
	},
	{
		Spec: spec.Spec{
			Name: "append", Group: "string", Since: "2.0.0", Arity: 3, Flags: "write denyoom fast",
			Syntax:  "key value",
			Keys:    spec.Keys{spec.Key(1, "RW insert")},
			Summary: "Add bytes to the end of a string", Cost: spec.ValueSize,
		},
		Class: command.RMW, Handler: appendTo,
	},
	{
		Spec: spec.Spec{
			Name: "strlen", Group: "string", Since: "2.2.0", Arity: 2, Flags: "readonly fast",
			Syntax:  "key",
			Keys:    spec.Keys{spec.Key(1, "RO")},
			Summary: "Count the bytes of a string", Cost: spec.Constant,
		},
		NeedsBytes: command.NoBytes, Handler: strLen,
	},
	{
		Spec: spec.Spec{
			Name: "setex", Group: "string", Since: "2.0.0", Arity: 4, Flags: "write denyoom",
			Syntax:  "key seconds:int value",
			Keys:    spec.Keys{spec.Key(1, "OW update")},
			Summary: "Write a string that lives for some seconds", Cost: spec.ValueSize,
		},
		Class: command.Blind, Parse: parseSetEX, Handler: setEX, Event: command.EventNamed("set"),
		ExpiryFirst: true,
	},
	{
		Spec: spec.Spec{
			Name: "psetex", Group: "string", Since: "2.6.0", Arity: 4, Flags: "write denyoom",
			Syntax:  "key milliseconds:int value",
			Keys:    spec.Keys{spec.Key(1, "OW update")},
			Summary: "Write a string that lives for some ms", Cost: spec.ValueSize,
		},
		Class: command.Blind, Parse: parseSetEX, Handler: setEX, Event: command.EventNamed("set"),
		ExpiryFirst: true,
	},
	{
		Spec: spec.Spec{
			Name: "getex", Group: "string", Since: "6.2.0", Arity: -2, Flags: "write fast",
			Syntax: "key expiration=[EX seconds:int | PX milliseconds:int | EXAT unix-time-seconds:time | " +
				"PXAT unix-time-milliseconds:time | PERSIST]",
			Keys:    spec.Keys{spec.Key(1, "RW access update")},
			Summary: "Read a string and change its expiry", Cost: spec.ValueSize,
		},
		Class: command.RMW, Parse: parseGetEX, Handler: getEX, Event: getExEvent,
	},
}

// Flags of SET.
const (
	setNX uint16 = 1 << iota
	setXX
	setGet
	setKeepTTL
	setExpiry  // one of EX, PX, EXAT, PXAT
	setCompare // a comparison, whose keyword is at Args[Call.Amount]
)

func get(tx *command.Tx, _ *command.Call) command.Reply { return command.BulkOrNull(tx.Get()) }

// mget handles one key of MGET. A key of another type yields null.
func mget(tx *command.Tx, _ *command.Call) command.Reply {
	if k, _ := tx.Kind(); k != version.String {
		return command.Reply{}
	}
	return command.BulkOrNull(tx.Get())
}

func strLen(tx *command.Tx, c *command.Call) command.Reply {
	v, _ := tx.Excerpt(c)
	return command.Int(v.Length)
}

// setAccess returns the key flags of SET, which reads the key only with GET or a comparison.
func setAccess(args [][]byte) string {
	access := "OW update"
	for _, option := range args[3:] {
		if command.Is(option, "GET") {
			return "RW access update"
		}
		if _, ok := comparisonOf(option); ok {
			access = "RW update"
		}
	}
	return access
}

// parseSet reads SET's options. With none but an expiry, the write is blind.
func parseSet(c *command.Call) error {
	c.Class = command.Blind
	if len(c.Args) == 3 {
		return nil
	}
	if err := parseSetOptions(c, 3, 0); err != nil {
		return err
	}
	if c.Options&^setExpiry != 0 {
		c.Class = command.RMW
	}
	return nil
}

// parseSetOptions reads the options of SET or MSETEX, which begin at Args[first]. The flags in
// refused are syntax errors. Like Redis, it takes NX and XX after a comparison, but not before.
func parseSetOptions(c *command.Call, first int, refused uint16) (err error) {
	var unit command.TimeUnit
	var at int // of the expiry
	for i := first; i < len(c.Args); i++ {
		flag, other := setFlag(c.Args[i])
		if flag == 0 {
			t, isUnit := command.TimeUnitOf(c.Args[i])
			switch {
			case i+1 == len(c.Args):
				return command.ErrSyntax
			case isUnit && (at == 0 || t == unit):
				flag, other = setExpiry, setKeepTTL
				unit, at = t, i+1
			case mayCompare(c, c.Args[i]):
				flag, other = setCompare, setNX|setXX
				c.Amount = int64(i)
			default:
				return command.ErrSyntax
			}
			i++
		}
		if c.Options&other != 0 || flag&refused != 0 {
			return command.ErrSyntax
		}
		c.Options |= flag
	}
	if at > 0 {
		c.Expiry, err = command.ParseExpiry(c.Name, c.Args[at], unit)
	}
	return err
}

// mayCompare reports whether a keyword is a comparison, and the same as any earlier one.
func mayCompare(c *command.Call, keyword []byte) bool {
	_, ok := comparisonOf(keyword)
	return ok && (c.Options&setCompare == 0 || bytes.EqualFold(keyword, c.Args[c.Amount]))
}

// setFlag returns the option bit of a keyword, and the bits that conflict with it.
func setFlag(arg []byte) (flag, other uint16) {
	switch {
	case command.Is(arg, "NX"):
		return setNX, setXX
	case command.Is(arg, "XX"):
		return setXX, setNX
	case command.Is(arg, "GET"):
		return setGet, 0
	case command.Is(arg, "KEEPTTL"):
		return setKeepTTL, setExpiry
	}
	return 0, 0
}

func set(tx *command.Tx, c *command.Call) command.Reply {
	if c.Class == command.Blind {
		tx.Put(c.Args[2], c.Expiry.At(tx.Now))
		return command.OK()
	}
	var old command.Reply
	if c.Options&setGet != 0 {
		old = command.BulkOrNull(tx.Get())
	}
	does := existenceAllows(tx, c)
	if does && c.Options&setCompare != 0 {
		how, _ := comparisonOf(c.Args[c.Amount])
		does = how.holds(tx, c.Args[c.Amount+1])
	}
	if does {
		putValue(tx, c, c.Args[2])
	}
	switch {
	case c.Options&setGet != 0:
		return old
	case !does:
		return command.Reply{}
	}
	return command.OK()
}

// existenceAllows reports whether the key meets the option NX or XX, if the call has one.
func existenceAllows(tx *command.Tx, c *command.Call) bool {
	if tx.Exists() {
		return c.Options&setNX == 0
	}
	return c.Options&setXX == 0
}

// putValue writes a string with the expiry that the call's options ask for.
func putValue(tx *command.Tx, c *command.Call, value []byte) {
	if c.Options&setKeepTTL != 0 {
		tx.Replace(value)
	} else {
		tx.Put(value, c.Expiry.At(tx.Now))
	}
}

func setIfAbsent(tx *command.Tx, c *command.Call) command.Reply {
	ok := tx.Exists()
	if !ok {
		tx.Put(c.Args[2], 0)
	}
	return command.Bool(!ok)
}

func getSet(tx *command.Tx, c *command.Call) command.Reply {
	old := command.BulkOrNull(tx.Get())
	tx.Put(c.Args[2], 0)
	return old
}

func getDel(tx *command.Tx, _ *command.Call) command.Reply {
	old, ok := tx.Get()
	tx.DeleteIfAny()
	return command.BulkOrNull(old, ok)
}

// mset handles one key of MSET.
func mset(tx *command.Tx, c *command.Call) command.Reply {
	tx.Put(c.Args[2], 0)
	return command.OK()
}

func appendTo(tx *command.Tx, c *command.Call) command.Reply {
	old, _ := tx.Get()
	size := len(old) + len(c.Args[2])
	if err := c.Env.CheckLength(int64(size)); err != nil {
		return tx.Fail(err)
	}
	v := make([]byte, 0, size)
	tx.Replace(append(append(v, old...), c.Args[2]...))
	return command.Int(int64(size))
}

// setBytes spares SET NX from loading the old string, which it neither reads nor changes.
func setBytes(c *command.Call) version.ByteRange {
	if c.Options&(setNX|setGet) == setNX {
		return version.NoBytes
	}
	return nil
}

func parseSetEX(c *command.Call) (err error) {
	c.Expiry, err = command.ParseExpiry(c.Name, c.Args[2], command.TimeUnits[c.Name])
	return err
}

func setEX(tx *command.Tx, c *command.Call) command.Reply {
	tx.Put(c.Args[3], c.Expiry.At(tx.Now))
	return command.OK()
}

const (
	getExExpiry uint16 = 1 << iota
	getExPersist
)

// parseGetEX parses the option of GETEX, which may be repeated.
func parseGetEX(c *command.Call) error {
	var unit command.TimeUnit
	for i := 2; i < len(c.Args); i++ {
		t, isUnit := command.TimeUnitOf(c.Args[i])
		switch {
		case command.Is(c.Args[i], "PERSIST") && c.Options != getExExpiry:
			c.Options = getExPersist
		case isUnit && i+1 < len(c.Args) && (c.Options == 0 || c.Options == getExExpiry && t == unit):
			i++
			unit, c.Amount = t, int64(i)
			c.Options = getExExpiry
		default:
			return command.ErrSyntax
		}
	}
	return nil
}

// getEX handles GETEX. Like Redis, it reports an invalid expiry only if the key exists.
func getEX(tx *command.Tx, c *command.Call) command.Reply {
	v, ok := tx.Get()
	var expiry int64
	if at := c.Amount; ok && c.Options == getExExpiry {
		unit, _ := command.TimeUnitOf(c.Args[at-1])
		e, err := command.ParseExpiry(c.Name, c.Args[at], unit)
		if err = cmp.Or(err, c.CheckExpiry(e, tx.Now)); err != nil {
			return tx.Fail(err)
		}
		expiry = e.At(tx.Now)
	}
	switch {
	case !ok, c.Options == 0, c.Options == getExPersist && !tx.Expires():
	case expiry != 0 && expiry <= tx.Now:
		tx.Delete()
	default:
		tx.Expire(expiry)
	}
	return command.BulkOrNull(v, ok)
}

// getExEvent names the keyspace event of GETEX.
func getExEvent(c *command.Call, _ int) string {
	if c.Options == getExPersist {
		return "persist"
	}
	return "expire"
}

func parseMSetNX(c *command.Call) error {
	if len(c.Args)%2 == 0 {
		return command.ErrArity("msetnx")
	}
	return nil
}

func msetNX(s *command.MultiKey, c *command.Call) (command.Reply, error) {
	for i := range s.Keys() {
		if s.Key(i).Exists() {
			return command.Bool(false), nil
		}
	}
	putPairs(s, c, 1)
	return command.Bool(true), nil
}

// putPairs writes the pairs of key and value that begin at Args[first]. If a key is repeated, its
// last value wins.
func putPairs(s *command.MultiKey, c *command.Call, first int) {
	done := make(map[*command.Tx]bool, s.Keys())
	for i := s.Keys() - 1; i >= 0; i-- {
		if tx := s.Key(i); !done[tx] {
			done[tx] = true
			putValue(tx, c, c.Args[first+2*i+1])
		}
	}
}
