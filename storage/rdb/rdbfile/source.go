package rdbfile

import (
	"bufio"
	"bytes"
	"compress/flate"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"strconv"
)

// sniffSize is how much of a file's start tells its format. A tar header has 512 bytes.
const sniffSize = 512

const gzipMagic = "\x1f\x8b"

// openSource returns the decompressed content of a file, if that begins like an RDB file.
func openSource(src io.Reader) (io.Reader, error) {
	in := bufio.NewReader(src)
	head, err := in.Peek(sniffSize)
	if bytes.HasPrefix(head, []byte(gzipMagic)) {
		unzipped, zipErr := gzip.NewReader(in)
		if zipErr != nil {
			return nil, &FormatError{Err: explain(zipErr)}
		}
		in = bufio.NewReader(unzipped)
		head, err = in.Peek(sniffSize)
	}
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, &FormatError{Offset: int64(len(head)), Err: explain(err)}
	}
	return in, checkHead(head)
}

// explain names what an error of the source or of gzip means for the file.
func explain(err error) error {
	_, corrupt := errors.AsType[flate.CorruptInputError](err)
	switch {
	case err == io.ErrUnexpectedEOF: // one that is wrapped has its own explanation
		return ErrTruncated
	case corrupt, errors.Is(err, gzip.ErrChecksum), errors.Is(err, gzip.ErrHeader):
		return damaged("%v", err)
	}
	return err
}

const convertedAdvice = "copy the original again as binary data"

// otherFormats are files that users mistake for an RDB file.
var otherFormats = []struct {
	offset      int
	magic, what string
}{
	{257, "ustar", "a tar archive: extract the dump.rdb from it"},
	{0, "PK\x03\x04", "a zip archive: extract the dump.rdb from it"},
	{0, "7z\xbc\xaf", "a 7z archive: extract the dump.rdb from it"},
	{0, "\x28\xb5\x2f\xfd", "compressed with zstd: decompress it with zstd -d"},
	{0, "\xfd7zXZ", "compressed with xz: decompress it with xz -d"},
	{0, "BZh", "compressed with bzip2: decompress it with bzip2 -d"},
	{0, "\x04\x22\x4d\x18", "compressed with lz4: decompress it with lz4 -d"},
	// Valkey's envelope has 7 bytes, of which the fifth names the codec. One frame of that codec follows.
	{0, "VCS\x01\x01", "compressed by Valkey's rdbcompression lz4: decompress it with tail -c +8 FILE | lz4 -d"},
	{0, "VCS\x01\x02", "compressed by Valkey's rdbcompression zstd: decompress it with tail -c +8 FILE | zstd -d"},
	{0, "VCS", "compressed by Valkey in an unknown way: set rdbcompression to yes there, and save it again"},
	{0, gzipMagic, "gzipped twice: decompress it with gzip -d"},
	{0, "\xff\xfe", "UTF-16 text, as PowerShell's > makes of any output: " + convertedAdvice},
	{0, "\xfe\xff", "UTF-16 text: " + convertedAdvice},
	{0, "\xef\xbb\xbf", "text with a byte order mark: " + convertedAdvice},
	{0, "UkVESVMw", "base64: decode it with base64 -d"},
	{0, "version https://git-lfs", "a Git LFS pointer: run git lfs pull"},
	{0, "<", "HTML or XML, perhaps the error page of a download"},
}

// checkHead names what a file is, unless it begins like an intact RDB file.
func checkHead(head []byte) error {
	switch {
	case len(head) == 0:
		return fmt.Errorf("%w: it is empty", ErrNotRDB)
	case hasAt(head, 0, "REDIS0"), hasAt(head, 0, "VALKEY0"):
		// An AUX opcode follows the version, and the length of "redis-bits" is a line feed.
		if hasAt(head, magicSize, "\xef\xbf\xbd") || hasAt(head, magicSize, "\xc3\xba") {
			return damaged("it was converted to UTF-8 as if it were text: %s", convertedAdvice)
		}
		if bytes.Contains(head, []byte("\xfa\r\n"+auxBits)) {
			return damaged("its line feeds were converted to CRLF, as by FTP, Git or docker exec -t: %s", convertedAdvice)
		}
		return nil
	case bytes.HasPrefix([]byte("REDIS"), head), bytes.HasPrefix([]byte("VALKEY"), head):
		return &FormatError{Offset: int64(len(head)), Err: ErrTruncated}
	case BeginsWithCommand(head):
		return ErrAppendOnly
	}
	return nameOtherFormat(head)
}

// nameOtherFormat returns the error for a file that does not begin like an RDB file.
func nameOtherFormat(head []byte) error {
	for _, f := range otherFormats {
		if hasAt(head, f.offset, f.magic) {
			return fmt.Errorf("%w: it is %s", ErrNotRDB, f.what)
		}
	}
	return fmt.Errorf("%w: it begins with %.16q, not with REDIS or VALKEY and a version", ErrNotRDB, head)
}

func hasAt(head []byte, offset int, s string) bool {
	return offset <= len(head) && bytes.HasPrefix(head[offset:], []byte(s))
}

// BeginsWithCommand reports whether b begins like the commands of an append-only file.
func BeginsWithCommand(b []byte) bool {
	return len(b) > 1 && b[0] == '*' && '0' <= b[1] && b[1] <= '9' || bytes.HasPrefix(b, []byte("#TS:"))
}

// parseMagic returns the RDB version of a file.
func parseMagic(magic []byte) (int, error) {
	digits, isRedis := bytes.CutPrefix(magic, []byte("REDIS"))
	digits, isValkey := bytes.CutPrefix(digits, []byte("VALKEY"))
	version, err := strconv.ParseUint(string(digits), 10, 16)
	switch {
	case err != nil, version == 0, isRedis == isValkey:
		return 0, nameOtherFormat(magic)
	case isRedis && version > versionRedis, isValkey && (version < versionValkey || version > versionValkey92):
		return 0, fmt.Errorf("%w: it has RDB version %d, and dynaring reads up to %d (Redis 8.10) and %d (Valkey 9.2): "+
			"load it into that server, and use dynaring copy", ErrVersion, version, versionRedis, versionValkey92)
	}
	return int(version), nil
}

// lookahead reads from a bufio.Reader, and leaves the bytes of its latest Read in it. A Scanner
// reads only when it needs all earlier bytes, so those belong to the file.
type lookahead struct {
	src    *bufio.Reader
	peeked int
}

func (l *lookahead) Read(p []byte) (int, error) {
	l.consume(0)
	if _, err := l.src.Peek(1); err != nil {
		return 0, err
	}
	buffered, _ := l.src.Peek(l.src.Buffered()) // buffered bytes cannot fail
	l.peeked = copy(p, buffered)
	return l.peeked, nil
}

// consume discards the bytes of the latest Read, except for the last unused ones.
func (l *lookahead) consume(unused int) {
	_, _ = l.src.Discard(l.peeked - unused) // they are buffered
	l.peeked = 0
}
