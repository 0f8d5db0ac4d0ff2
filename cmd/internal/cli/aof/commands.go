package aof

import (
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/dynaring/dynaring/resp/decode"
	"github.com/dynaring/dynaring/storage/rdb/rdbfile"
)

var errNoExec = errors.New("a MULTI without its EXEC")

// commandReader reads the commands of one file.
type commandReader struct {
	decode.Reader
	size int64
	db   int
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

// readCommand reads a command, behind any annotations.
func (c *commandReader) readCommand() (args [][]byte, err error) {
	for err == nil && args == nil {
		// An error of Peek comes again with the next read.
		if head, _ := c.In.Peek(1); string(head) == "#" {
			_, err = c.Line()
		} else {
			args, err = c.Command()
		}
	}
	if wrong, ok := err.(decode.SyntaxError); ok {
		return nil, damaged("%s", wrong.Reason)
	}
	return args, err
}

func damaged(format string, args ...any) error {
	return fmt.Errorf("%w: %s", rdbfile.ErrDamaged, fmt.Sprintf(format, args...))
}
