package resp

import (
	"bytes"
	"slices"
	"strconv"

	"github.com/dynaring/dynaring/coordinator"
	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/version"
)

const (
	slots        = ring.Slots
	scanCount    = 10   // keys that a SCAN looks at by default
	scanCountMax = 4096 // keys that a SCAN looks at, at most
	scanPages    = 16   // most pages that a SCAN reads, even if all are empty
	scanSlotMax  = 1024 // more keys that a SCAN looks at to reach the end of a slot
	scanSlotPage = 64   // how many of these it reads at a time
)

// scanOptions are the options of a SCAN.
type scanOptions struct {
	cursor  uint64
	pattern []byte // nil: all
	count   int
	typ     []byte // nil: all
}

// scan answers the next keys of the cluster. If the end of a slot is near, it goes on until
// there, because every node can continue from the start of a slot without a search.
func scan(b *batch, args [][]byte) any {
	o, err := parseScan(args)
	if err != nil {
		return err
	}
	at, ok, err := b.seek(o.cursor)
	if err != nil {
		return err
	}
	var keys [][]byte
	var next uint64
	if ok {
		var done bool
		if keys, at, done, err = b.scanKeys(&o, at); err != nil {
			return err
		}
		if !done {
			next = b.s.cursors.save(at, b.cursorFormats()[0])
		}
	}
	return []any{strconv.FormatUint(next, 10), keys}
}

// scanKeys looks at the keys from a position on, and returns those that match the options,
// and the position at which it stopped. done means that there are no more keys.
func (b *batch) scanKeys(o *scanOptions, at Position) (keys [][]byte, _ Position, done bool, err error) {
	for looked := 0; ; {
		limit, rest := o.count-looked, looked >= o.count
		if rest {
			limit = scanSlotPage
		}
		page, err := b.scanPage(at, limit)
		if err != nil {
			return nil, at, false, err
		}
		if rest {
			cut(&page, at.Slot)
		}
		for i, k := range page.Keys {
			if o.wants(k.Key, page.Kinds[i]) {
				keys = append(keys, k.Key)
			}
		}
		looked += max(len(page.Keys), (o.count+scanPages-1)/scanPages) // an empty page counts too
		at = page.Next
		if page.Done || page.Short || looked >= o.count && (len(at.After) == 0 || looked >= o.count+scanSlotMax) {
			return keys, at, page.Done, nil
		}
	}
}

// cut removes the keys after a slot from a page.
func cut(p *coordinator.KeyPage, slot uint16) {
	i := slices.IndexFunc(p.Keys, func(k wire.Key) bool { return k.Slot > slot })
	if i < 0 && p.Next.Slot <= slot {
		return
	}
	if i >= 0 {
		p.Keys = p.Keys[:i]
	}
	if p.Done && i < 0 {
		return
	}
	p.Next, p.Done = Position{Slot: slot + 1}, slot == slots-1
}

// wants reports whether a key fits the options.
func (o *scanOptions) wants(key []byte, kind version.Kind) bool {
	return (o.typ == nil || bytes.EqualFold(o.typ, []byte(kind.String()))) && (o.pattern == nil || command.Glob(o.pattern, key))
}

func parseScan(args [][]byte) (o scanOptions, err error) {
	if o.cursor, err = command.ParseCursor(args[1]); err != nil {
		return o, err
	}
	o.count = scanCount
	for i := 2; i < len(args); i += 2 {
		if i+1 == len(args) {
			return o, errSyntax
		}
		switch arg := args[i+1]; {
		case is(args[i], "MATCH"):
			o.pattern = arg
		case is(args[i], "TYPE"):
			o.typ = arg
		case is(args[i], "COUNT"):
			n, err := parseInt(arg)
			if err != nil {
				return o, err
			}
			if n < 1 {
				return o, errSyntax
			}
			o.count = int(min(n, scanCountMax))
		default:
			return o, errSyntax
		}
	}
	return o, nil
}
