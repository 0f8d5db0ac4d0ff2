package version

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"

	"github.com/cespare/xxhash/v2"

	"github.com/dynaring/dynaring/storage/codec"
)

// A token is the base64url form, unpadded, of
//
//	┌────────┬─────────────────────┬──────┬──────┬────────────┐
//	│format  │actors n, n × (id,inc)│ pairs│ seen │ checksum 8 │
//	└────────┴─────────────────────┴──────┴──────┴────────────┘
//
// with actors, pairs and seen as in a cell, and as checksum the XXH64 of all
// before it and of the key: a token fits its key only. The format is 1. That of a collection is 2: it
// has actors and pairs as in codec_clock_compact.go, and what is missing follows what was seen.
const (
	formatContext = 1
	formatPartial = 2
	checksumBytes = 8
	// MaxTokenLen bounds a token's length: far above what --clock-max pairs
	// and their ranges need.
	MaxTokenLen = 1 << 20
)

// Token prints the context as an opaque token that is bound to key.
func (x Context) Token(key []byte) string {
	e := encoder{buf: []byte{formatContext}}
	if len(x.Missing) > 0 || x.Past.LacksOldTimes() {
		e.buf[0], e.compact = formatPartial, true
		x.Past = x.Past.DropOldTimes()
	}
	e.addPast(x.Past)
	e.addPast(x.Missing)
	e.addSeen(x.Seen)
	e.actorTable()
	e.past(x.Past)
	e.seen(x.Seen)
	if e.compact {
		e.dots(x.Missing)
	}
	e.buf = binary.BigEndian.AppendUint64(e.buf, tokenChecksum(e.buf, key))
	return base64.RawURLEncoding.EncodeToString(e.buf)
}

// ParseContext reads a token that was printed for key. Everything else is
// [ErrBadContext].
func ParseContext(token string, key []byte) (Context, error) {
	if len(token) > MaxTokenLen {
		return Context{}, fmt.Errorf("%w: it is %d bytes long, over the limit of %d", ErrBadContext, len(token), MaxTokenLen)
	}
	b, err := base64.RawURLEncoding.Strict().DecodeString(token)
	if err != nil || len(b) < 1+checksumBytes {
		return Context{}, fmt.Errorf("%w: it is not a token that DGET, DPUT or DDEL returned", ErrBadContext)
	}
	if b[0] != formatContext && b[0] != formatPartial {
		return Context{}, fmt.Errorf("%w: it has format %d, this node knows %d", ErrBadContext, b[0], formatPartial)
	}
	body, sum := b[:len(b)-checksumBytes], binary.BigEndian.Uint64(b[len(b)-checksumBytes:])
	if tokenChecksum(body, key) != sum {
		return Context{}, fmt.Errorf("%w: it is damaged, or of another key or field", ErrBadContext)
	}
	d := decoder{Reader: codec.Read(body[1:]), compact: b[0] == formatPartial}
	d.actorTable()
	x := Context{Past: d.past(), Seen: d.seen()}
	if d.compact {
		var other uint64
		x.Missing, other = d.dots()
		d.Check(other == 0)
	}
	d.Check(len(d.Rest) == 0)
	if d.Bad {
		return Context{}, fmt.Errorf("%w: it is malformed", ErrBadContext)
	}
	return x, nil
}

func tokenChecksum(body, key []byte) uint64 {
	var h xxhash.Digest
	h.Reset()
	h.Write(body)
	h.Write(key)
	return h.Sum64()
}
