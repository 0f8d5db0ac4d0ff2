package command

import (
	"math"
	"strings"

	"github.com/dynaring/dynaring/storage/version"
)

const errDecrOverflow = Fault("ERR decrement would overflow")

// Flags of SET.
const (
	setNX uint16 = 1 << iota
	setXX
	setGet
	setKeepTTL
	setExpiry // one of EX, PX, EXAT, PXAT
)

func get(tx *Tx, _ *Call) Reply { return BulkOrNull(tx.Get()) }

// mget is one key's share of MGET: null for a key of another kind.
func mget(tx *Tx, _ *Call) Reply {
	if k, _ := tx.Kind(); k != version.String {
		return Reply{}
	}
	return BulkOrNull(tx.Get())
}

// BulkOrNull answers a value, null if there is none.
func BulkOrNull(v []byte, ok bool) Reply {
	if !ok {
		return Reply{}
	}
	return Bulk(v)
}

func strLen(tx *Tx, _ *Call) Reply {
	v, _ := tx.Excerpt()
	return Int(v.Length)
}

// parseSet reads SET's options. Without NX, XX, GET and KEEPTTL the write is
// blind.
func parseSet(c *Call) error {
	c.Class = Blind
	var unit TimeUnit
	var at int // of the expiry
	for i := 3; i < len(c.Args); i++ {
		flag, other := setFlag(c.Args[i])
		if flag == 0 {
			t, ok := TimeUnitOf(c.Args[i])
			if !ok || i+1 == len(c.Args) || at > 0 && t != unit {
				return ErrSyntax
			}
			flag, other = setExpiry, setKeepTTL
			i++
			unit, at = t, i
		}
		if c.Options&other != 0 {
			return ErrSyntax
		}
		c.Options |= flag
	}
	if c.Options&(setNX|setXX|setGet|setKeepTTL) != 0 {
		c.Class = RMW
	}
	if at > 0 {
		var err error
		c.Expiry, err = ParseExpiry("set", c.Args[at], unit, c.Now)
		return err
	}
	return nil
}

// setFlag returns the flag of an option's word, and those that exclude it.
func setFlag(arg []byte) (flag, other uint16) {
	switch {
	case Is(arg, "NX"):
		return setNX, setXX
	case Is(arg, "XX"):
		return setXX, setNX
	case Is(arg, "GET"):
		return setGet, 0
	case Is(arg, "KEEPTTL"):
		return setKeepTTL, setExpiry
	}
	return 0, 0
}

func set(tx *Tx, c *Call) Reply {
	if c.Class == Blind {
		tx.Put(c.Args[2], c.Expiry)
		return OK()
	}
	ok := tx.Exists()
	var old Reply
	if c.Options&setGet != 0 {
		old = BulkOrNull(tx.Get())
	}
	does := !(c.Options&setNX != 0 && ok || c.Options&setXX != 0 && !ok)
	switch {
	case !does:
	case c.Options&setKeepTTL != 0:
		tx.Replace(c.Args[2])
	default:
		tx.Put(c.Args[2], c.Expiry)
	}
	switch {
	case c.Options&setGet != 0:
		return old
	case !does:
		return Reply{}
	}
	return OK()
}

// SetsNumber reports whether a blind write sets an integer: it may be meant to begin a counter anew.
func (c *Call) SetsNumber() bool {
	if c.Class != Blind {
		return false
	}
	value := c.Args[2]
	if strings.HasSuffix(c.Name, "setex") {
		value = c.Args[3]
	}
	_, ok := version.ParseInteger(value)
	return ok
}

func setIfAbsent(tx *Tx, c *Call) Reply {
	ok := tx.Exists()
	if !ok {
		tx.Put(c.Args[2], 0)
	}
	return Bool(!ok)
}

func getSet(tx *Tx, c *Call) Reply {
	old := BulkOrNull(tx.Get())
	tx.Put(c.Args[2], 0)
	return old
}

func getDel(tx *Tx, _ *Call) Reply {
	old, ok := tx.Get()
	if ok {
		tx.Delete()
	}
	return BulkOrNull(old, ok)
}

// mset is one key's share of MSET.
func mset(tx *Tx, c *Call) Reply {
	tx.Put(c.Args[2], 0)
	return OK()
}

func appendTo(tx *Tx, c *Call) Reply {
	old, _ := tx.Get()
	size := len(old) + len(c.Args[2])
	if err := c.Env.CheckLength(int64(size)); err != nil {
		return tx.Fail(err)
	}
	v := make([]byte, 0, size)
	tx.Replace(append(append(v, old...), c.Args[2]...))
	return Int(int64(size))
}

// incrementOf returns the parse of a command that always adds the same.
func incrementOf(n int64) func(*Call) error {
	return func(c *Call) error {
		c.Amount = n
		return nil
	}
}

func parseIncrBy(c *Call) (err error) {
	c.Amount, err = ParseInt(c.Args[2])
	return err
}

func parseDecrBy(c *Call) error {
	n, err := ParseInt(c.Args[2])
	switch {
	case err != nil:
		return err
	case n == math.MinInt64:
		return errDecrOverflow
	}
	c.Amount = -n
	return nil
}

func incr(tx *Tx, c *Call) Reply { return Int(tx.Incr(c.Amount)) }
