package restore

import (
	"context"
	"iter"
	"slices"
	"strconv"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/storage/rdb"
)

// This file postpones and reinstates the expiries of hash fields, as expiries.go does for keys.

// fieldsPerScan is the COUNT of HSCAN. A page of keys asks for that many of each hash at once.
const fieldsPerScan = 256

// expiresFields reports whether a logged command's expiry is that of fields.
func expiresFields(name string) bool {
	return name == "hpexpireat" || name == "hexpireat" || name == "hsetex"
}

// findFieldExpiryOption is findExpiry for HSETEX, whose options may precede or follow its fields.
func findFieldExpiryOption(args [][]byte) (at int, unit int64) {
	fields := findOption(args, 2, "fields")
	if fields <= 0 || fields+1 >= len(args) {
		return 0, 0
	}
	if at, unit = findExpiryOption(args[:fields], 2); at > 0 {
		return at, unit
	}
	pairs, _ := strconv.Atoi(string(args[fields+1]))
	return findExpiryOption(args, fields+2+2*min(max(pairs, 0), len(args)))
}

// postponeFields postpones the field expiries of a value, and reports whether it has any.
func (p *replayer) postponeFields(db int, v rdb.Value) bool {
	for i, expiry := range v.Expiries {
		if expiry != 0 {
			v.Expiries[i] = min(expiry+postponement, rdb.MaxFieldExpiry)
			p.postponed[db], p.fieldsPostponed = true, true
		}
	}
	return v.HasFieldExpiries()
}

// postponePayload returns a DUMP payload with postponed field expiries. One that is malformed is
// left for the target to refuse.
func (p *replayer) postponePayload(db int, payload []byte) []byte {
	if rdb.MayExpireFields(payload) {
		if v, err := rdb.Parse(payload, proto.MaxBulk); err == nil && p.postponeFields(db, v) {
			return rdb.Append(nil, v)
		}
	}
	return payload
}

func (p *replayer) postponePieces(db int, pieces iter.Seq2[rdb.Value, error]) iter.Seq2[rdb.Value, error] {
	return func(yield func(rdb.Value, error) bool) {
		for piece, err := range pieces {
			if p.postponeFields(db, piece); !yield(piece, err) {
				return
			}
		}
	}
}

// hashScan is the progress of HSCAN over one key.
type hashScan struct {
	key    string
	cursor uint64
	fields []string // of the last page
}

// reinstateFields gives the fields of the hashes among keys their true expiries.
func (p *replayer) reinstateFields(ctx context.Context, keys []string) error {
	scans := make([]*hashScan, len(keys))
	for i, key := range keys {
		scans[i] = &hashScan{key: key}
	}
	for len(scans) > 0 {
		if err := p.scanFields(ctx, scans); err != nil {
			return err
		}
		if err := p.reinstateScanned(ctx, scans); err != nil {
			return err
		}
		scans = slices.DeleteFunc(scans, func(s *hashScan) bool { return s.cursor == 0 })
	}
	return nil
}

// scanFields reads the next page of each hash. A key of another type has none.
func (p *replayer) scanFields(ctx context.Context, scans []*hashScan) error {
	pipe := p.conn.Pipeline()
	pages := make([]*redis.ScanCmd, len(scans))
	for i, s := range scans {
		pages[i] = pipe.HScanNoValues(ctx, s.key, s.cursor, "", fieldsPerScan)
	}
	_, _ = pipe.Exec(ctx) // each command has its error
	for i, s := range scans {
		var err error
		if s.fields, s.cursor, err = pages[i].Result(); err != nil && !redis.HasErrorPrefix(err, "WRONGTYPE") {
			return err
		}
	}
	return nil
}

// reinstateScanned leaves a field that HSCAN returns again, as its expiry is no longer postponed.
func (p *replayer) reinstateScanned(ctx context.Context, scans []*hashScan) error {
	pipe := p.conn.Pipeline()
	expiries := make([]*redis.IntSliceCmd, len(scans))
	for i, s := range scans {
		if len(s.fields) > 0 {
			expiries[i] = pipe.HPExpireTime(ctx, s.key, s.fields...)
		}
	}
	if _, err := pipe.Exec(ctx); err != nil {
		return err
	}
	for i, s := range scans {
		if expiries[i] == nil {
			continue
		}
		for field, expiry := range expiries[i].Val() {
			if expiry >= postponement {
				pipe.Do(ctx, "hpexpireat", s.key, expiry-postponement, "fields", 1, s.fields[field])
			}
		}
	}
	_, err := pipe.Exec(ctx)
	return err
}
