package psync

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/dynaring/dynaring/resp/proto"
)

// position is a place in the replication stream between two transactions.
type position struct {
	Offset int64 `json:"offset"`
	DB     int   `json:"db"` // selected there
}

// command is a command of the stream.
type command struct {
	db   int
	name string // in lower case
	args [][]byte
}

// stream parses the replication stream.
type stream struct {
	in *bufio.Reader
	at position
}

// readTransaction returns the next command, or all from MULTI to EXEC. It leaves out those that
// only serve replication, so it may return none.
func (s *stream) readTransaction() ([]command, error) {
	var commands []command
	for inMulti := false; ; {
		args, err := s.readCommand()
		if err != nil {
			return nil, err
		}
		switch name := strings.ToLower(string(args[0])); name {
		case "multi", "exec":
			inMulti = name == "multi"
		case "select":
			if s.at.DB, err = strconv.Atoi(string(args[len(args)-1])); err != nil {
				return nil, s.malformed(args[len(args)-1])
			}
		case "ping", "replconf":
		default:
			commands = append(commands, command{s.at.DB, name, args})
		}
		if !inMulti {
			return commands, nil
		}
	}
}

// readCommand returns at least one argument.
func (s *stream) readCommand() ([][]byte, error) {
	count, err := s.readLength('*', 1)
	var args [][]byte
	for err == nil && len(args) < count {
		var arg []byte
		arg, err = s.readBulk()
		args = append(args, arg)
	}
	return args, err
}

func (s *stream) readBulk() ([]byte, error) {
	size, err := s.readLength('$', 0)
	if err != nil {
		return nil, err
	}
	bulk := make([]byte, size+len("\r\n"))
	if _, err := io.ReadFull(s.in, bulk); err != nil {
		return nil, err
	}
	s.at.Offset += int64(len(bulk))
	return bulk[:size], nil
}

func (s *stream) readLength(marker byte, least int) (int, error) {
	line, err := s.in.ReadSlice('\n')
	if err != nil {
		return 0, err
	}
	n, err := strconv.Atoi(string(bytes.TrimRight(line[1:], "\r\n")))
	if err != nil || line[0] != marker || n < least || n > proto.MaxBulk {
		return 0, s.malformed(line)
	}
	s.at.Offset += int64(len(line))
	return n, nil
}

func (s *stream) malformed(text []byte) error {
	return fmt.Errorf("the replication stream has %.40q at offset %d: try --method scan", text, s.at.Offset)
}
