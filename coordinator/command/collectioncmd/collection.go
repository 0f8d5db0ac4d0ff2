package collectioncmd

import (
	"fmt"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/resp/proto"
)

func elementCount(tx *command.Tx, c *command.Call) command.Reply {
	return command.Int(int64(tx.Collection(c.Kind).Len()))
}

func hasElement(tx *command.Tx, c *command.Call) command.Reply {
	_, known := tx.Collection(c.Kind).Get(c.Args[2])
	return command.Bool(known)
}

func removeNamed(tx *command.Tx, c *command.Call) command.Reply {
	return command.Int(int64(tx.RemoveElements(c.Kind, c.Args[2:])))
}

// nameReplies returns the names of all elements.
func nameReplies(tx *command.Tx, c *command.Call) []command.Reply {
	v := tx.Collection(c.Kind)
	list := make([]command.Reply, 0, v.Len())
	for name := range v.All() {
		list = append(list, command.Bulk(name))
	}
	return list
}

// boundedReply returns r, or fails the command if r exceeds the limit on replies.
func boundedReply(tx *command.Tx, r command.Reply) command.Reply {
	size := 0
	for i := range r.List() {
		if size += command.PartBytes + len(r.List()[i].Bytes()); size > proto.MaxBulk {
			return tx.Fail(errLongReply)
		}
	}
	return r
}

// The functions below are values of NeedsNames: they pick element names from the arguments.

func oneName(args [][]byte) [][]byte { return args[2:3] }

func secondName(args [][]byte) [][]byte { return args[3:4] }

func allNames(args [][]byte) [][]byte { return args[2:] }

func everySecondName(args [][]byte) (names [][]byte) {
	if len(args) == 4 {
		return args[2:3]
	}
	for i := 2; i < len(args); i += 2 {
		names = append(names, args[i])
	}
	return names
}

var errLongReply = command.Fault(fmt.Sprintf("ERR the reply would be longer than the limit of %d bytes: ask for fewer elements at a time", proto.MaxBulk))
