package restore

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strconv"

	"github.com/dynaring/dynaring/ring"
)

// A master of a Redis Cluster logs no DEL for the keys that an atomic slot migration has taken away, but one
// TRIMSLOTS RANGES COUNT FIRST LAST [FIRST LAST ...].

var errTrimSyntax = errors.New("its ranges of slots are malformed")

func parseTrimSlots(args [][]byte) (ranges []ring.Range, _ error) {
	const first = 3
	if len(args) < first || !bytes.EqualFold(args[1], []byte("ranges")) || len(args[first:])%2 != 0 {
		return nil, errTrimSyntax
	}
	for pair := range slices.Chunk(args[first:], 2) {
		lo, loErr := strconv.ParseUint(string(pair[0]), 10, 16)
		hi, hiErr := strconv.ParseUint(string(pair[1]), 10, 16)
		if loErr != nil || hiErr != nil || lo > hi || hi >= ring.Slots {
			return nil, errTrimSyntax
		}
		ranges = append(ranges, ring.Range{Lo: uint16(lo), Hi: uint16(hi)})
	}
	if string(args[2]) != strconv.Itoa(len(ranges)) {
		return nil, errTrimSyntax
	}
	return ranges, nil
}

// trimSlots replays a TRIMSLOTS, after the commands before it.
func (p *replayer) trimSlots(ctx context.Context, db int, args [][]byte) error {
	ranges, malformed := parseTrimSlots(args)
	if malformed == nil && !p.dryRun {
		if err := p.sendPending(ctx); err != nil {
			return err
		}
		if err := p.deleteSlots(ctx, db, ranges); err != nil {
			return p.target.Explain(err)
		}
	}
	p.countCommand(db, args, malformed)
	return nil
}

func (p *replayer) deleteSlots(ctx context.Context, db int, ranges []ring.Range) error {
	if err := p.selectDatabase(ctx, db); err != nil {
		return err
	}
	return p.forEachPage(ctx, func(keys []string) error {
		pipe := p.conn.Pipeline()
		for _, key := range keys {
			slot := ring.Slot([]byte(key))
			if slices.ContainsFunc(ranges, func(r ring.Range) bool { return r.Contains(slot) }) {
				pipe.Del(ctx, key)
			}
		}
		_, err := pipe.Exec(ctx)
		return err
	})
}
