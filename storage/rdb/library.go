package rdb

import (
	"encoding/binary"
	"errors"

	"github.com/dynaring/dynaring/storage/codec"
)

// A FUNCTION DUMP payload has the byte f5 and a string for the source of each library, and then
// the same footer as a value.
const (
	libraryMark      = 0xf5
	librariesWritten = 10 // Redis has functions since this version
)

// ErrNoFunction reports a payload with something other than function libraries.
var ErrNoFunction = errors.New("given type is not a function")

// ErrLibrary reports a function library that cannot be decoded.
var ErrLibrary = errors.New("failed loading the given functions payload")

// AppendLibraries appends the payload of FUNCTION DUMP.
func AppendLibraries(dst []byte, texts []string) []byte {
	from := len(dst)
	for _, text := range texts {
		dst = AppendString(append(dst, libraryMark), []byte(text))
	}
	return appendFooter(dst, from, librariesWritten)
}

// ParseLibraries returns the texts in a payload of FUNCTION DUMP, which have at most limit bytes together. Errors:
// ErrChecksum, ErrNoFunction, ErrLibrary, *SizeError.
func ParseLibraries(payload []byte, limit int) (texts []string, err error) {
	if !checkFooter(payload) {
		return nil, ErrChecksum
	}
	r := reader{Reader: codec.Read(payload[:len(payload)-footerSize])}
	for left := uint64(limit); len(r.Rest) > 0; {
		if r.Byte() != libraryMark {
			return nil, ErrNoFunction
		}
		text := r.str(left)
		switch {
		case r.excess > 0:
			return nil, &SizeError{Size: uint64(limit) + r.excess, AtLeast: true}
		case r.Bad:
			return nil, ErrLibrary
		}
		left -= uint64(len(text))
		texts = append(texts, string(text))
	}
	return texts, nil
}

// appendFooter ends the payload that begins at from.
func appendFooter(dst []byte, from int, version uint16) []byte {
	dst = binary.LittleEndian.AppendUint16(dst, version)
	return binary.LittleEndian.AppendUint64(dst, Checksum(0, dst[from:]))
}

// checkFooter reports whether a payload's checksum is right, or is 0, which stands for none. Redis
// leaves it out in the RESTORE commands of a slot migration.
func checkFooter(payload []byte) bool {
	if len(payload) < footerSize {
		return false
	}
	sum := binary.LittleEndian.Uint64(payload[len(payload)-8:])
	return sum == 0 || sum == Checksum(0, payload[:len(payload)-8])
}
