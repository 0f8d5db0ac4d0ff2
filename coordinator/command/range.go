package command

const errOffset = Fault("ERR offset is out of range")

// getRange is GETRANGE and SUBSTR.
func getRange(tx *Tx, c *Call) Reply {
	from, err := ParseInt(c.Args[2])
	if err != nil {
		return tx.Fail(err)
	}
	to, err := ParseInt(c.Args[3])
	if err != nil {
		return tx.Fail(err)
	}
	v, _ := tx.excerpt()
	first, last, ok := span(from, to, v.length)
	if !ok || backwards(from, to) {
		return Bulk(nil)
	}
	return Bulk(v.bytes[first-v.offset : last+1-v.offset])
}

// span returns the first and last of n places that a range covers. An end that is negative
// counts from the end of the value. ok is false where the range is empty.
func span(from, to, n int64) (first, last int64, ok bool) {
	if from < 0 {
		from = max(0, n+from)
	}
	if to < 0 {
		to = max(0, n+to)
	}
	to = min(to, n-1)
	return from, to, from <= to
}

// backwards reports whether both ends of a range count from the end of the value, and the
// first lies behind the last. Most commands treat that as empty. If it were cut to the
// length of the value, it could become the first byte.
func backwards(from, to int64) bool { return from < 0 && to < 0 && from > to }

func parseSetRange(c *Call) (err error) {
	c.by, err = ParseInt(c.Args[2])
	if err == nil && c.by < 0 {
		err = errOffset
	}
	return err
}

// setRange overwrites a part of a value, which grows by zeros if need be.
func setRange(tx *Tx, c *Call) Reply {
	offset, part := c.by, c.Args[3]
	old, _ := tx.Get()
	if len(part) == 0 {
		return Int(int64(len(old)))
	}
	if err := c.Env.CheckLength(min(offset, MaxBulk) + int64(len(part))); err != nil {
		return tx.Fail(err)
	}
	v := Grown(old, int(offset)+len(part))
	copy(v[offset:], part)
	tx.Replace(v)
	return Int(int64(len(v)))
}

// Grown returns a copy of a value with zeros behind it up to a size.
func Grown(value []byte, size int) []byte {
	out := make([]byte, max(len(value), size))
	copy(out, value)
	return out
}

func parseSetEX(c *Call) (err error) {
	c.expiry, err = parseExpiry(c.Name, c.Args[2], timeUnits[c.Name], c.now)
	return err
}

func setEX(tx *Tx, c *Call) Reply {
	tx.Put(c.Args[3], c.expiry)
	return OK()
}

const (
	getExExpiry uint16 = 1 << iota
	getExPersist
)

// parseGetEX reads GETEX's option, which may be there more than once.
func parseGetEX(c *Call) error {
	var unit timeUnit
	for i := 2; i < len(c.Args); i++ {
		t, isUnit := timeUnitOf(c.Args[i])
		switch {
		case Is(c.Args[i], "PERSIST") && c.flags != getExExpiry:
			c.flags = getExPersist
		case isUnit && i+1 < len(c.Args) && (c.flags == 0 || c.flags == getExExpiry && t == unit):
			i++
			unit, c.by = t, int64(i)
			c.flags = getExExpiry
		default:
			return ErrSyntax
		}
	}
	return nil
}

// getEX answers a value and writes it anew with another expiry. A wrong expiry is an error
// only if there is a value.
func getEX(tx *Tx, c *Call) Reply {
	v, ok := tx.Get()
	var expiry int64
	if at := c.by; ok && c.flags == getExExpiry {
		unit, _ := timeUnitOf(c.Args[at-1])
		var err error
		if expiry, err = parseExpiry(c.Name, c.Args[at], unit, c.now); err != nil {
			return tx.Fail(err)
		}
	}
	switch {
	case !ok, c.flags == 0, c.flags == getExPersist && tx.Expiry() == 0:
	case expiry != 0 && expiry <= c.clock(tx):
		tx.Delete()
	default:
		tx.Put(v, expiry)
	}
	return value(v, ok)
}

// getExEvent names the keyspace event of GETEX.
func getExEvent(c *Call, _ int) string {
	if c.flags == getExPersist {
		return "persist"
	}
	return "expire"
}
