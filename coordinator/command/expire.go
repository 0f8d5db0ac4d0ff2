package command

import "fmt"

const (
	errNXAndOthers = Fault("ERR NX and XX, GT or LT options at the same time are not compatible")
	errGTAndLT     = Fault("ERR GT and LT options at the same time are not compatible")
)

func exists(tx *Tx, _ *Call) Reply { return Bool(tx.Exists()) }

func typeOf(tx *Tx, _ *Call) Reply {
	if k, ok := tx.Kind(); ok {
		return Simple(k.String())
	}
	return Simple("none")
}

// clock returns the Unix time in ms. In a script, tx.Now stands still from the first command on the key.
func (c *Call) clock(tx *Tx) int64 { return max(c.now, tx.Now) }

// ttl returns the command that answers the time to live, or the Unix time at which it ends, in
// units of so many ms: -1 if it does not end, -2 without the key.
func ttl(unit int64, unix bool) func(*Tx, *Call) Reply {
	return func(tx *Tx, c *Call) Reply {
		if !tx.Exists() {
			return Int(-2)
		}
		at := tx.Expiry()
		if at == 0 {
			return Int(-1)
		}
		if !unix {
			at = max(0, at-c.clock(tx))
		}
		return Int(int64((uint64(at) + uint64(unit)/2) / uint64(unit))) // at may be the highest int64
	}
}

func del(tx *Tx, _ *Call) Reply {
	ok := tx.Exists()
	if ok {
		tx.Delete()
	}
	return Bool(ok)
}

// Flags of EXPIRE, in the order in which parseExpire names them.
const (
	expireNX uint16 = 1 << iota
	expireXX
	expireGT
	expireLT
)

// parseExpire reads the arguments of EXPIRE and its kin, options first as Redis
// does. A time in the past is allowed: it deletes.
func parseExpire(c *Call) error {
	for _, arg := range c.Args[3:] {
		flag := oneOf(arg, "NX", "XX", "GT", "LT")
		if flag < 0 {
			return Fault(fmt.Sprintf("ERR Unsupported option %s", Quote(arg)))
		}
		c.flags |= 1 << flag
	}
	switch {
	case c.flags&expireNX != 0 && c.flags&^expireNX != 0:
		return errNXAndOthers
	case c.flags&expireGT != 0 && c.flags&expireLT != 0:
		return errGTAndLT
	}
	n, err := ParseInt(c.Args[2])
	if err != nil {
		return err
	}
	c.expiry, err = unixMillis(c.Name, n, timeUnits[c.Name], c.now)
	return err
}

func expire(tx *Tx, c *Call) Reply {
	if !tx.Exists() || !c.expireAllowed(tx.Expiry()) {
		return Bool(false)
	}
	if c.expiry <= c.clock(tx) {
		tx.Delete()
	} else {
		tx.Expire(c.expiry)
	}
	return Bool(true)
}

// expireAllowed reports whether EXPIRE's options let the new expiry replace
// the current one; none counts as infinite.
func (c *Call) expireAllowed(current int64) bool {
	switch {
	case c.flags&expireNX != 0 && current != 0,
		c.flags&expireXX != 0 && current == 0,
		c.flags&expireGT != 0 && (current == 0 || c.expiry <= current),
		c.flags&expireLT != 0 && current != 0 && c.expiry >= current:
		return false
	}
	return true
}

func persist(tx *Tx, _ *Call) Reply {
	if !tx.Exists() || tx.Expiry() == 0 {
		return Bool(false)
	}
	tx.Expire(0)
	return Bool(true)
}
