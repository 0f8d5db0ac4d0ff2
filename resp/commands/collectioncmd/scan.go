package collectioncmd

import (
	"strconv"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/storage/version"
)

// This file has HSCAN, SSCAN and ZSCAN. Inside a node, a cursor is the first 53 bits of a
// field's hash ([version.View.Scan]). Clients get a short cursor, the first 32 of these bits,
// because Lua prints only 14 digits of a number. Only a page that cannot end at such a cursor gives
// out all 53 bits. A number below 2^32 is read as a short cursor, any other as a long one.

// clientCursor returns the form in which a client gets a cursor.
func clientCursor(cursor uint64) uint64 {
	if cursor%version.CursorStep == 0 {
		return cursor / version.CursorStep
	}
	return cursor
}

// scanCursor is the inverse of clientCursor.
func scanCursor(sent uint64) uint64 {
	if sent <= version.LastCursor/version.CursorStep {
		return sent * version.CursorStep
	}
	return sent
}

// parseScan parses the cursor. Errors in the options are left to the handler: Redis reports
// them only if the key exists.
func parseScan(c *command.Call) error {
	sent, err := command.ParseCursor(c.Args[2])
	if err != nil {
		return err
	}
	if c.Cursor = scanCursor(sent); sent == 0 {
		c.AllUpTo = packedWindow(c.Kind, c.Env.EncodingLimits())
	}
	if o, err := parseScanOptions(c); err == nil {
		c.Window = min(o.count, command.MaxParts) + version.ScanAhead
	}
	return nil
}

// scanCount is the default COUNT.
const scanCount = 10

// scanCollection handles HSCAN, SSCAN and ZSCAN. Like Redis, it returns a small collection in
// one step. If a collection becomes small during a scan, elements are repeated, but none is
// missed.
func scanCollection(tx *command.Tx, c *command.Call) command.Reply {
	v := tx.Collection(c.Kind)
	var list []command.Reply
	next := uint64(0)
	if v.Len() > 0 {
		o, err := parseScanOptions(c)
		if err != nil {
			return tx.Fail(err)
		}
		loaded := v.Loaded().Len()
		isSmall := loaded == v.Len() && isPacked(v, c.Env)
		if o.pattern == nil {
			list = make([]command.Reply, 0, 2*min(loaded, o.count))
		}
		found := func(name, value []byte) {
			if o.pattern != nil && !command.Glob(o.pattern, name) {
				return
			}
			switch list = append(list, command.Bulk(name)); {
			case c.Kind == version.Hash && !o.noValues:
				list = append(list, command.Bulk(value))
			case c.Kind == version.SortedSet:
				list = append(list, command.Bulk(scannedScore(value, isSmall)))
			}
		}
		if isSmall {
			inOrder(v, found)
		} else {
			next = clientCursor(v.Scan(c.Cursor, o.count, found))
		}
	}
	return command.Array(command.Bulk(strconv.AppendUint(nil, next, 10)), command.Array(list...))
}

// inOrder calls fn with every element; for a sorted set, in order of score.
func inOrder(v version.View, fn func(name, value []byte)) {
	if v.Kind != version.SortedSet {
		for name, value := range v.All() {
			fn(name, value)
		}
		return
	}
	m := v.Members()
	for i := range m.Len() {
		name := m.At(i).Name
		value, _ := v.Get(name)
		fn(name, value)
	}
}

const errNoValues = command.Fault("ERR NOVALUES option can only be used in HSCAN")

// scanOptions are the arguments after the cursor.
type scanOptions struct {
	pattern  []byte // nil: any name
	count    int
	noValues bool
}

func parseScanOptions(c *command.Call) (scanOptions, error) {
	o := scanOptions{count: scanCount}
	for args := c.Args[3:]; len(args) > 0; {
		switch {
		case len(args) > 1 && command.Is(args[0], "MATCH"):
			o.pattern, args = args[1], args[2:]
		case len(args) > 1 && command.Is(args[0], "COUNT"):
			n, err := command.ParseInt(args[1])
			if err != nil {
				return o, err
			}
			if n < 1 {
				return o, command.ErrSyntax
			}
			o.count, args = int(n), args[2:]
		case !command.Is(args[0], "NOVALUES"):
			return o, command.ErrSyntax
		case c.Kind != version.Hash:
			return o, errNoValues
		default:
			o.noValues, args = true, args[1:]
		}
	}
	return o, nil
}
