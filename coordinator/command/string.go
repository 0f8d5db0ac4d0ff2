package command

import "github.com/dynaring/dynaring/storage/version"

// Flags of SET.
const (
	setNX uint16 = 1 << iota
	setXX
	setGet
	setKeepTTL
	setExpiry // one of EX, PX, EXAT, PXAT
)

func get(tx *Tx, _ *Call) Reply { return BulkOrNull(tx.Get()) }

// mget handles one key of MGET. A key of another type yields null.
func mget(tx *Tx, _ *Call) Reply {
	if k, _ := tx.Kind(); k != version.String {
		return Reply{}
	}
	return BulkOrNull(tx.Get())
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

// setFlag returns the option bit of a keyword, and the bits that conflict with it.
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

// mset handles one key of MSET.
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

// setBytes spares SET NX from loading the old string, which it neither reads nor changes.
func setBytes(c *Call) version.ByteRange {
	if c.Options&(setNX|setGet) == setNX {
		return version.NoBytes
	}
	return nil
}

func parseSetEX(c *Call) (err error) {
	c.Expiry, err = ParseExpiry(c.Name, c.Args[2], TimeUnits[c.Name], c.Now)
	return err
}

func setEX(tx *Tx, c *Call) Reply {
	tx.Put(c.Args[3], c.Expiry)
	return OK()
}

const (
	getExExpiry uint16 = 1 << iota
	getExPersist
)

// parseGetEX parses the option of GETEX, which may be repeated.
func parseGetEX(c *Call) error {
	var unit TimeUnit
	for i := 2; i < len(c.Args); i++ {
		t, isUnit := TimeUnitOf(c.Args[i])
		switch {
		case Is(c.Args[i], "PERSIST") && c.Options != getExExpiry:
			c.Options = getExPersist
		case isUnit && i+1 < len(c.Args) && (c.Options == 0 || c.Options == getExExpiry && t == unit):
			i++
			unit, c.Amount = t, int64(i)
			c.Options = getExExpiry
		default:
			return ErrSyntax
		}
	}
	return nil
}

// getEX handles GETEX. Like Redis, it reports an invalid expiry only if the key exists.
func getEX(tx *Tx, c *Call) Reply {
	v, ok := tx.Get()
	var expiry int64
	if at := c.Amount; ok && c.Options == getExExpiry {
		unit, _ := TimeUnitOf(c.Args[at-1])
		var err error
		if expiry, err = ParseExpiry(c.Name, c.Args[at], unit, c.Now); err != nil {
			return tx.Fail(err)
		}
	}
	switch {
	case !ok, c.Options == 0, c.Options == getExPersist && tx.Expiry() == 0:
	case expiry != 0 && expiry <= c.Clock(tx):
		tx.Delete()
	default:
		tx.Put(v, expiry)
	}
	return BulkOrNull(v, ok)
}

// getExEvent names the keyspace event of GETEX.
func getExEvent(c *Call, _ int) string {
	if c.Options == getExPersist {
		return "persist"
	}
	return "expire"
}

func parseMSetNX(c *Call) error {
	if len(c.Args)%2 == 0 {
		return ErrArity("msetnx")
	}
	return nil
}

// msetNX handles MSETNX. If a key is repeated, its last value wins.
func msetNX(s *MultiKey, c *Call) (Reply, error) {
	for i := range s.Keys() {
		if s.Key(i).Exists() {
			return Bool(false), nil
		}
	}
	done := make(map[*Tx]bool, s.Keys())
	for i := s.Keys() - 1; i >= 0; i-- {
		if tx := s.Key(i); !done[tx] {
			done[tx] = true
			tx.Put(c.Args[2+2*i], 0)
		}
	}
	return Bool(true), nil
}
