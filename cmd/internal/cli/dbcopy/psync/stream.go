package psync

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/dynaring/dynaring/resp/decode"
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
	decode.Reader
	at position
}

// readTransaction returns the next command, or all from MULTI to EXEC. It leaves out those that
// only serve replication, so it may return none.
func (s *stream) readTransaction() ([]command, error) {
	var commands []command
	for inMulti := false; ; {
		args, err := s.Command()
		if wrong, ok := err.(decode.SyntaxError); ok {
			return nil, malformed(wrong.Found, wrong.Offset)
		} else if err != nil {
			return nil, err
		}
		s.at.Offset = s.Offset
		switch name := strings.ToLower(string(args[0])); name {
		case "multi", "exec":
			inMulti = name == "multi"
		case "select":
			if s.at.DB, err = strconv.Atoi(string(args[len(args)-1])); err != nil {
				return nil, malformed(string(args[len(args)-1]), s.Offset)
			}
		case "ping", "replconf":
		case "rreplay": // of an active replica that has passed for a master
			return nil, malformed(string(args[0]), s.Offset)
		default:
			commands = append(commands, command{s.at.DB, name, args})
		}
		if !inMulti {
			return commands, nil
		}
	}
}

func malformed(text string, offset int64) error {
	return fmt.Errorf("the replication stream has %.40q at offset %d: try --method scan", text, offset)
}
