package command

import (
	"math"
	"math/big"
)

const errDecrOverflow = Fault("ERR decrement would overflow")

// incrementOf returns the parser of INCR or DECR, whose increment is fixed.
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

func incrByFloat(tx *Tx, c *Call) Reply {
	current := new(big.Float)
	var err error
	if v, ok := tx.Get(); ok {
		if current, err = ParseFloat(v); err != nil {
			return tx.Fail(err)
		}
	}
	by, err := ParseFloat(c.Args[2])
	if err != nil {
		return tx.Fail(err)
	}
	sum, err := AddFloats(current, by)
	if err != nil {
		return tx.Fail(err)
	}
	tx.Replace(sum)
	return Bulk(sum)
}
