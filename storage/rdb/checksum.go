package rdb

import (
	"encoding/binary"
	"hash/crc64"
)

// jones is the polynomial of Redis's checksums, bits reversed.
const jones = 0x95ac9329ac4bc9b5

// slicing are the tables for slicing-by-8. hash/crc64 keeps such tables for its own polynomials
// only, and builds them anew in every call for any other.
var slicing = func() (t [8]crc64.Table) {
	t[0] = *crc64.MakeTable(jones)
	for i := 1; i < len(t); i++ {
		for b, crc := range t[i-1] {
			t[i][b] = t[0][byte(crc)] ^ crc>>8
		}
	}
	return t
}()

// Checksum returns the CRC64 of payloads and files, continued from crc, which is 0 at first.
func Checksum(crc uint64, b []byte) uint64 {
	t := &slicing
	for ; len(b) >= 8; b = b[8:] {
		crc ^= binary.LittleEndian.Uint64(b)
		crc = t[7][byte(crc)] ^ t[6][byte(crc>>8)] ^ t[5][byte(crc>>16)] ^ t[4][byte(crc>>24)] ^
			t[3][byte(crc>>32)] ^ t[2][byte(crc>>40)] ^ t[1][byte(crc>>48)] ^ t[0][crc>>56]
	}
	for _, c := range b {
		crc = t[0][byte(crc)^c] ^ crc>>8
	}
	return crc
}
