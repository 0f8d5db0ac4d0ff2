package command

import (
	"math"
	"time"
)

// Expiry is the expiry argument of a command. A relative one counts from the time at which the command runs, so a
// command that waits keeps its whole TTL. The zero Expiry is none.
type Expiry struct {
	millis   int64
	relative bool
}

// ExpiryAt returns the Expiry at a Unix time in ms.
func ExpiryAt(millis int64) Expiry { return Expiry{millis: millis} }

// ExpiryIn returns the Expiry so many ms after its command.
func ExpiryIn(millis int64) Expiry { return Expiry{millis: millis, relative: true} }

// IsZero reports whether there is no expiry.
func (e Expiry) IsZero() bool { return e == Expiry{} }

// IsWithin reports whether the expiry is a TTL of at most d.
func (e Expiry) IsWithin(d time.Duration) bool { return e.relative && e.millis <= d.Milliseconds() }

// At returns the expiry in Unix ms for a command that runs at the time now; 0 if there is none. [Call.CheckExpiry] rules out
// an overflow.
func (e Expiry) At(now int64) int64 {
	if e.relative {
		return now + e.millis
	}
	return e.millis
}

// CheckExpiry returns an error unless the call may apply an expiry at the Unix time now, in ms. Whether a relative
// expiry has passed does not depend on the clock, so only an absolute one needs a confirmed time.
func (c *Call) CheckExpiry(e Expiry, now int64) error {
	switch {
	case !e.relative:
		return c.Env.checkPassed(e.millis, now)
	case e.millis > math.MaxInt64-now:
		return ErrExpireTime(c.Name)
	}
	return nil
}

// TimeUnit is the form of an expiry argument: relative or absolute, in seconds or milliseconds.
type TimeUnit uint8

const (
	inSeconds TimeUnit = iota
	inMillis
	atSecond
	atMilli
)

// TimeUnits has the unit of each command whose name implies one.
var TimeUnits = map[string]TimeUnit{
	"expire": inSeconds, "pexpire": inMillis, "expireat": atSecond, "pexpireat": atMilli, "setex": inSeconds, "psetex": inMillis,
}

// TimeUnitOf returns the unit that the option EX, PX, EXAT or PXAT names.
func TimeUnitOf(arg []byte) (TimeUnit, bool) {
	u := OneOf(arg, "EX", "PX", "EXAT", "PXAT")
	return TimeUnit(u), u >= 0
}

// ParseExpiry parses an expiry argument as SET does: the number must be positive. name is the command's, for the error.
func ParseExpiry(name string, arg []byte, unit TimeUnit) (Expiry, error) {
	n, err := ParseInt(arg)
	switch {
	case err != nil:
		return Expiry{}, err
	case n <= 0:
		return Expiry{}, ErrExpireTime(name)
	}
	return NewExpiry(name, n, unit)
}

// NewExpiry returns the expiry of n in a unit, and fails on overflow.
func NewExpiry(name string, n int64, unit TimeUnit) (Expiry, error) {
	if unit == inSeconds || unit == atSecond {
		if n > math.MaxInt64/1000 || n < math.MinInt64/1000 {
			return Expiry{}, ErrExpireTime(name)
		}
		n *= 1000
	}
	return Expiry{millis: n, relative: unit == inSeconds || unit == inMillis}, nil
}
