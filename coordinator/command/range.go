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
	v, _ := tx.Excerpt()
	first, last, ok := clampRange(from, to, v.Length)
	if !ok || isReversed(from, to) {
		return Bulk(nil)
	}
	return Bulk(v.Bytes[first-v.Offset : last+1-v.Offset])
}

// clampRange returns the first and last of n places that a range covers. An end that is negative
// counts from the end of the value. ok is false where the range is empty.
func clampRange(from, to, n int64) (first, last int64, ok bool) {
	if from < 0 {
		from = max(0, n+from)
	}
	if to < 0 {
		to = max(0, n+to)
	}
	to = min(to, n-1)
	return from, to, from <= to
}

// isReversed reports whether both ends of a range count from the end of the value, and the
// first lies behind the last. Most commands treat that as empty. If it were cut to the
// length of the value, it could become the first byte.
func isReversed(from, to int64) bool { return from < 0 && to < 0 && from > to }

func parseSetRange(c *Call) (err error) {
	c.Amount, err = ParseInt(c.Args[2])
	if err == nil && c.Amount < 0 {
		err = errOffset
	}
	return err
}

// setRange overwrites a part of a value, which grows by zeros if need be.
func setRange(tx *Tx, c *Call) Reply {
	offset, part := c.Amount, c.Args[3]
	old, _ := tx.Get()
	if len(part) == 0 {
		return Int(int64(len(old)))
	}
	if err := c.Env.CheckLength(min(offset, MaxBulk) + int64(len(part))); err != nil {
		return tx.Fail(err)
	}
	v := grown(old, int(offset)+len(part))
	copy(v[offset:], part)
	tx.Replace(v)
	return Int(int64(len(v)))
}

// grown returns a copy of a value with zeros behind it up to a size.
func grown(value []byte, size int) []byte {
	out := make([]byte, max(len(value), size))
	copy(out, value)
	return out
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

// parseGetEX reads GETEX's option, which may be there more than once.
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

// getEX answers a value and writes it anew with another expiry. A wrong expiry is an error
// only if there is a value.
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
