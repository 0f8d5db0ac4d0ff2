package load

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strconv"
)

// Refusal is an error reply, or a reply that lacks what was asked for.
type Refusal string

func (r Refusal) Error() string { return string(r) }

const errNoValue = Refusal("no value")

// replyReader skips over replies in RESP2 and RESP3, and over the pushes between them.
type replyReader struct {
	mayMiss bool // as in Request
	keeps   bool // bulk strings are added to strings
	strings [][]byte
}

// read reads one whole reply. It returns a Refusal if any part is an error or null, or if the reply is empty.
func (rr *replyReader) read(r *bufio.Reader) error {
	for {
		kind, size, err := rr.readPart(r)
		switch {
		case kind == '>' && (err == nil || isRefusal(err)):
			continue
		case err == nil && size == 0 && (kind == '*' || kind == '%' || kind == '~'):
			return rr.miss()
		}
		return err
	}
}

// readPart reads a reply or one of its elements, and returns its first byte and the length that it announces.
func (rr *replyReader) readPart(r *bufio.Reader) (kind byte, size int, _ error) {
	line, err := r.ReadSlice('\n')
	if err != nil {
		return 0, 0, err
	}
	if len(line) < len("_\r\n") {
		return 0, 0, fmt.Errorf("unexpected reply %q", line)
	}
	kind, line = line[0], line[1:len(line)-2]
	switch kind {
	case '+', ':', ',', '#':
		return kind, 0, nil
	case '-':
		return kind, 0, Refusal(line)
	case '_':
		return kind, 0, rr.miss()
	}
	size, err = strconv.Atoi(string(line))
	switch {
	case err != nil:
	case size < 0:
		err = rr.miss()
	case kind == '$' || kind == '=':
		err = rr.readString(r, size)
	case kind == '*' || kind == '~' || kind == '>':
		err = rr.readParts(r, size)
	case kind == '%':
		err = rr.readParts(r, 2*size)
	default:
		err = fmt.Errorf("unexpected kind of reply %q", kind)
	}
	return kind, size, err
}

func (rr *replyReader) readString(r *bufio.Reader, size int) error {
	if !rr.keeps {
		_, err := r.Discard(size + 2)
		return err
	}
	text := make([]byte, size+2)
	rr.strings = append(rr.strings, text[:size])
	_, err := io.ReadFull(r, text)
	return err
}

// readParts reads on after a refusal, or the rest would be taken for the next reply.
func (rr *replyReader) readParts(r *bufio.Reader, n int) (first error) {
	for range n {
		_, _, err := rr.readPart(r)
		if err != nil && !isRefusal(err) {
			return err
		}
		if first == nil {
			first = err
		}
	}
	return first
}

func (rr *replyReader) miss() error {
	if rr.mayMiss {
		return nil
	}
	return errNoValue
}

func isRefusal(err error) bool {
	_, ok := errors.AsType[Refusal](err)
	return ok
}
