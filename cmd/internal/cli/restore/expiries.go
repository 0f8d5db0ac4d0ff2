package restore

import (
	"context"
	"math"
	"strconv"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/storage/rdb"
)

// Keys and fields must not expire during a replay: the log has a DEL or HDEL wherever one expired
// at the source, and elsewhere a later command may still renew or rename it. So the replay
// postpones every absolute expiry by three centuries, and takes that back when the log has ended.

// postponement is in milliseconds.
const postponement = 10_000_000_000_000

func postponeTime(at, by int64) int64 { return min(max(at, 0), math.MaxInt64-by) + by }

// postponeExpiry changes a command's absolute expiry, and reports whether it has one.
func postponeExpiry(name string, args [][]byte) bool {
	at, unit := findExpiry(name, args)
	if at == 0 || at >= len(args) {
		return false
	}
	expiry, err := strconv.ParseInt(string(args[at]), 10, 64)
	if err != nil || name == "restore" && expiry == 0 {
		return false
	}
	if expiry = postponeTime(expiry, postponement/unit); expiresFields(name) {
		expiry = min(expiry, rdb.MaxFieldExpiry/unit)
	}
	args[at] = strconv.AppendInt(nil, expiry, 10)
	return true
}

// findExpiry returns the position of an absolute expiry, or 0, and the milliseconds of its unit.
func findExpiry(name string, args [][]byte) (at int, unit int64) {
	switch name {
	case "pexpireat", "hpexpireat":
		return 2, 1
	case "expireat", "hexpireat":
		return 2, 1000
	case "restore":
		if findOption(args, 4, "absttl") > 0 {
			return 2, 1
		}
	case "getex":
		return findExpiryOption(args, 2)
	case "set":
		return findExpiryOption(args, 3)
	case "hsetex":
		return findFieldExpiryOption(args)
	case "msetex":
		if len(args) < 2 {
			break
		}
		if pairs, _ := strconv.Atoi(string(args[1])); pairs > 0 && pairs < len(args) {
			return findExpiryOption(args, 2+2*pairs)
		}
	}
	return 0, 0
}

// findExpiryOption is findExpiry for the options of SET, which begin at args[first].
func findExpiryOption(args [][]byte, first int) (at int, unit int64) {
	for i := first; i < len(args); i++ {
		switch strings.ToLower(string(args[i])) {
		case "pxat":
			return i + 1, 1
		case "exat":
			return i + 1, 1000
		case "ifeq", "ifne", "ifdeq", "ifdne":
			i++ // the operand may look like an option
		}
	}
	return 0, 0
}

// reinstateExpiries gives the keys of the selected database their true expiries.
func (p *replayer) reinstateExpiries(ctx context.Context) error {
	return p.forEachPage(ctx, func(keys []string) error {
		if err := p.reinstatePage(ctx, keys); err != nil || !p.fieldsPostponed {
			return err
		}
		return p.reinstateFields(ctx, keys)
	})
}

func (p *replayer) reinstatePage(ctx context.Context, keys []string) error {
	pipe := p.conn.Pipeline()
	expiries := make([]*redis.Cmd, len(keys))
	for i, key := range keys {
		expiries[i] = pipe.Do(ctx, "pexpiretime", key)
	}
	if _, err := pipe.Exec(ctx); err != nil {
		return err
	}
	now := p.loader.Now().UnixMilli()
	for i, key := range keys {
		expiry, _ := expiries[i].Int64()
		if expiry < postponement {
			continue
		}
		pipe.Do(ctx, "pexpireat", key, expiry-postponement)
		if expiry-postponement <= now {
			p.report.expiredInLog++
		}
	}
	p.meter.Add(int64(len(keys)))
	_, err := pipe.Exec(ctx)
	return err
}
