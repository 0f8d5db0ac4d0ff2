package sim

import (
	"fmt"
	"strconv"
	"time"

	"github.com/dynaring/dynaring/storage/version"
)

// A field is used for fieldPeriod, in units of MaxThink, and then left alone, so that the final
// reads show what has become of it. A hash is used for some of these periods. It must stay far
// smaller than a memtable, or a slow disk stops the virtual time: see package memdisk.
const (
	fieldPeriod  = 15
	smallPeriods = 3
	largePeriods = 8
)

// farAhead is an expiry that no run reaches, whatever its clocks say.
const farAhead = 10_000 * time.Hour

// expiringField draws an operation on a small or a large hash whose fields expire one by one.
func (k *worker) expiringField() *Op {
	period := int64(k.session.history.Since() / (fieldPeriod * k.MaxThink))
	o := &Op{Key: fmt.Sprint("f", period/smallPeriods), Field: fmt.Sprintf("f%d.%d", period, k.rng.IntN(3))}
	if k.chance(50) {
		o.Key, o.Field = fmt.Sprint(large, "f", period/largePeriods), fmt.Sprintf("%-500s", o.Field)
	}
	switch draw := k.rng.IntN(100); {
	case draw < 25:
		o.Kind, o.Field = HGetAll, ""
	case draw < 28:
		o.Kind = HDel
	case draw < 36:
		o.Kind, o.TTL = HExpireAt, k.fieldExpiry()
	case draw < 62:
		o.Kind, o.TTL = HGetEx, k.fieldExpiry()
	case draw < 72:
		o.Kind, o.Value, o.TTL = HSet, k.value(), k.fieldExpiry()
	default:
		o.Kind, o.Value = HSet, k.value()
	}
	return o
}

// fieldExpiry draws when a field expires: while it is in use, or soon afterwards.
func (k *worker) fieldExpiry() time.Duration {
	at := k.session.history.Since() + time.Duration(k.rng.Int64N(int64(2*fieldPeriod*k.MaxThink)))
	if k.SkipTTL {
		at += farAhead
	}
	return at.Truncate(time.Millisecond) + time.Millisecond
}

// expiresField reports whether the operation gives a field an expiry.
func (o *Op) expiresField() bool { return o.Kind.of() == version.Hash && o.TTL > 0 }

// fieldExpiryCommand returns such an operation as it is sent. begin is that of the history.
func (o *Op) fieldExpiryCommand(begin time.Time) []string {
	at := strconv.FormatInt(begin.Add(o.TTL).UnixMilli(), 10)
	switch o.Kind {
	case HSet:
		return []string{"HSETEX", o.Key, "PXAT", at, "FIELDS", "1", o.Field, o.Value}
	case HGetEx:
		return []string{"HGETEX", o.Key, "PXAT", at, "FIELDS", "1", o.Field}
	}
	return []string{"HPEXPIREAT", o.Key, at, "FIELDS", "1", o.Field}
}

// parseFieldExpiry reads the reply to an HExpireAt or an HGetEx. Number becomes 1 if the field
// was there.
func (o *Op) parseFieldExpiry(reply []any) bool {
	if len(reply) != 1 {
		return false
	}
	switch r := reply[0].(type) {
	case int64:
		o.Number = min(max(r, 0), 1)
	case string:
		o.Number, o.Value = 1, r
	}
	return true
}
