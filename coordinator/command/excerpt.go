package command

import "github.com/dynaring/dynaring/storage/version"

// This file is how commands look at a part of a string, so that they do not cost the length of a long one.

// Excerpt is a string of which only the bytes are sure to be at hand that the command has named ([Command.NeedsBytes]).
type Excerpt struct {
	Bytes  []byte
	Offset int64 // of these in the string
	Length int64 // of the string
}

// Excerpt is Get for a command that names the bytes that it needs.
func (tx *Tx) Excerpt() (e Excerpt, ok bool) {
	e.Bytes, ok = tx.Get()
	e.Length = int64(len(e.Bytes))
	if ok && tx.cell.IsExcerpt() {
		offset, length := tx.cell.Extent()
		e.Offset, e.Length = int64(offset), int64(length)
	}
	return e, ok
}

// Bit returns where a bit of the string is in the bytes at hand.
func (e *Excerpt) Bit(at int64) int64 { return at - 8*e.Offset }

// IsShort reports whether the string has at most a page. Such a one is always at hand.
func (e *Excerpt) IsShort() bool { return e.Length <= version.PageBytes }

func NoBytes(*Call) version.ByteRange { return version.NoBytes }

// bytesOf returns the bytes that a range covers. If a command's words are wrong, it reads none, and the range does not matter.
func bytesOf(r bitRange) version.ByteRange {
	return func(length int) (from, to int) {
		first, last, ok := r.bits(int64(length))
		if !ok {
			return 0, 0
		}
		return int(first >> 3), int(last>>3) + 1
	}
}

func getRangeBytes(c *Call) version.ByteRange {
	from, _ := ParseInt(c.Args[2])
	to, _ := ParseInt(c.Args[3])
	return bytesOf(bitRange{from: from, to: to})
}

func getBitBytes(c *Call) version.ByteRange {
	at, _ := parseBitOffset(c.Args[2], 0)
	return bytesOf(bitRange{from: at, to: at, inBits: true})
}

func bitCountBytes(c *Call) version.ByteRange {
	r, _, _ := parseCountRange(c.Args[2:])
	return bytesOf(r)
}

func bitPosBytes(c *Call) version.ByteRange {
	r, _ := parsePosRange(c.Args[3:])
	return bytesOf(r)
}

// bitFieldBytes names the bytes from the first field to the last, unless the command writes.
func bitFieldBytes(c *Call) version.ByteRange {
	ops, _ := parseFields(c.Args, false)
	switch {
	case len(ops) == 0:
		return version.NoBytes
	case fieldsEnd(ops) > 0:
		return nil
	}
	r := bitRange{from: ops[0].at, inBits: true}
	for i := range ops {
		r.from, r.to = min(r.from, ops[i].at), max(r.to, ops[i].at+ops[i].width-1)
	}
	return bytesOf(r)
}

// setBytes: SET NX leaves a string as it is, and does not look at it.
func setBytes(c *Call) version.ByteRange {
	if c.Options&(setNX|setGet) == setNX {
		return version.NoBytes
	}
	return nil
}
