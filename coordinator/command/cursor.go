package command

import (
	"github.com/dynaring/dynaring/replica/peer"
	"github.com/dynaring/dynaring/storage/version"
)

// This file is the cursors of HSCAN, SSCAN and ZSCAN. Inside a node, a cursor is the first 53 bits of a field's hash
// ([version.View.Scan]). Clients get a short cursor, the first 32 of these bits, because Lua prints only 14 digits of
// a number. The last release hands out all 53 bits, a long cursor, and understands nothing else.
//
// A number below 2^32 is read as a short cursor, any other as a long one. So a scan that spans the end of an
// upgrade goes on where it was, unless it is within the first two-millionth of its collection at that moment.

// versionShortCursors is the version from which nodes understand short cursors.
const versionShortCursors peer.Version = 4

// ShortCursors reports whether this node hands out short cursors: whether every member can continue them.
// A node that takes a short cursor for a long one goes back in the scan, so it repeats elements and misses none.
func (w *Env) ShortCursors() bool { return w.Upgraded(versionShortCursors) }

// clientCursor returns the form in which a client gets a cursor.
func clientCursor(w *Env, cursor uint64) uint64 {
	if cursor%version.CursorStep == 0 && w.ShortCursors() {
		return cursor / version.CursorStep
	}
	return cursor
}

// scanCursor is the inverse of clientCursor.
func scanCursor(w *Env, sent uint64) uint64 {
	if sent <= version.LastCursor/version.CursorStep && w.ShortCursors() {
		return sent * version.CursorStep
	}
	return sent
}

// parseScan reads the cursor of HSCAN, SSCAN or ZSCAN. The options count only if there is a key.
func parseScan(c *Call) error {
	sent, err := ParseCursor(c.Args[2])
	if err != nil {
		return err
	}
	c.Cursor = scanCursor(c.Env, sent)
	if _, n, err := scanOptions(c.Args[3:]); err == nil {
		c.Window = min(n, MaxParts) + version.ScanAhead
	}
	return nil
}
