package aof

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/dynaring/dynaring/coordinator/command/rdb/rdbfile"
)

var errNoExec = errors.New("a MULTI without its EXEC")

// commandReader reads the commands of one file.
type commandReader struct {
	in           *bufio.Reader
	offset, size int64
	maxString    int64
	db           int
}

// readUnit reads a command, or a transaction: then it returns an Entry for each run of commands
// in one database. It returns io.EOF at the end of the file, and io.ErrUnexpectedEOF or errNoExec
// if the file ends within the unit.
func (c *commandReader) readUnit() (entries []Entry, err error) {
	for inMulti := false; ; {
		args, err := c.readCommand()
		switch {
		case inMulti && (err == io.EOF || err == io.ErrUnexpectedEOF):
			return nil, errNoExec
		case err != nil:
			return nil, err
		}
		switch name, last := string(args[0]), len(entries)-1; {
		case strings.EqualFold(name, "select"):
			if err := c.selectDatabase(args); err != nil {
				return nil, err
			}
		case strings.EqualFold(name, "multi") && !inMulti:
			inMulti = true
		case strings.EqualFold(name, "exec") && inMulti:
			return entries, nil
		case strings.EqualFold(name, "multi"), strings.EqualFold(name, "exec"):
			return nil, damaged("a misplaced %s", name)
		case last >= 0 && entries[last].DB == c.db:
			entries[last].Commands = append(entries[last].Commands, args)
		default:
			entries = append(entries, Entry{DB: c.db, Commands: [][][]byte{args}, Atomic: inMulti})
		}
		if !inMulti {
			return entries, nil
		}
	}
}

func (c *commandReader) selectDatabase(args [][]byte) error {
	db, err := strconv.ParseUint(string(args[len(args)-1]), 10, 31)
	if err != nil || len(args) != 2 {
		return damaged("a SELECT without a database number")
	}
	c.db = int(db)
	return nil
}

// readCommand reads an array of strings, behind any annotations.
func (c *commandReader) readCommand() (args [][]byte, err error) {
	line, err := c.readLine("*#")
	for err == nil && line[0] == '#' {
		line, err = c.readLine("*#")
	}
	if err != nil {
		return nil, err
	}
	n, err := parseLength(line, 1)
	for ; n > 0 && err == nil; n-- {
		var arg []byte
		arg, err = c.readArgument()
		args = append(args, arg)
	}
	if err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	return args, err
}

func (c *commandReader) readArgument() ([]byte, error) {
	line, err := c.readLine("$")
	if err != nil {
		return nil, err
	}
	n, err := parseLength(line, 0)
	switch {
	case err != nil:
		return nil, err
	case n > c.maxString:
		return nil, damaged("an argument of %d bytes, more than the limit of %d", n, c.maxString)
	case n+2 > c.size-c.offset:
		return nil, io.ErrUnexpectedEOF
	}
	arg := make([]byte, n+2)
	if _, err := io.ReadFull(c.in, arg); err != nil {
		return nil, err
	}
	if c.offset += n + 2; string(arg[n:]) != "\r\n" {
		return nil, damaged("an argument does not have its length of %d bytes", n)
	}
	return arg[:n:n], nil
}

// readLine reads a line that begins with one of the given bytes, and returns it without its CRLF.
func (c *commandReader) readLine(first string) ([]byte, error) {
	line, err := c.in.ReadSlice('\n')
	c.offset += int64(len(line))
	text, complete := bytes.CutSuffix(line, []byte("\r\n"))
	switch {
	case len(line) == 0:
		return nil, err
	case strings.IndexByte(first, line[0]) < 0, err == bufio.ErrBufferFull:
		return nil, damaged("found %.16q, expected %c", line, first[0])
	case err == io.EOF:
		return nil, io.ErrUnexpectedEOF
	case err != nil:
		return nil, err
	case !complete, bytes.HasSuffix(text, []byte("\r")):
		return nil, damaged("a line does not end in one CRLF, as if the file was converted as text")
	}
	return text, nil
}

// parseLength parses the number behind a line's first byte.
func parseLength(line []byte, atLeast int64) (int64, error) {
	n, err := strconv.ParseInt(string(line[1:]), 10, 64)
	if err != nil || n < atLeast {
		return 0, damaged("%.24q is not a valid length", line)
	}
	return n, nil
}

func damaged(format string, args ...any) error {
	return fmt.Errorf("%w: %s", rdbfile.ErrDamaged, fmt.Sprintf(format, args...))
}
