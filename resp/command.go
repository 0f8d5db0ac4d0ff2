package resp

import (
	"context"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/resp/proto"
)

// Command is a command that another package adds to a server's own: see Options.Commands.
// As for all commands, coordinator/command/docs has its documentation, and says how many
// arguments it takes.
type Command struct {
	Name    string        // lower case; a subcommand's follows its container's: "config|get"
	Refused command.Fault // answers the command whenever it comes; "": Run carries it out
	Partly  string        // how it differs from Redis's, and why, for people; "": it does not

	// Run carries the command out, and returns the reply as a Go value:
	//
	//	nil                          null
	//	error                        an error; if clients may not see its text, it is logged
	//	int, int64, bool             a number; true is 1
	//	float64                      a number with a fraction; in RESP2 a string
	//	string, []byte               a string, as is anything that is not listed here
	//	Simple, Text                 the other kinds of strings
	//	[]any, []string, []Simple    an array, as is [][]byte
	//	Map, Set                     a map, a set; in RESP2 arrays
	//	NullArray, Encoded           see there, and HangUp and HangUpLast too
	//
	// args begin with the command's name. A container has no Run.
	Run func(c *Caller, args [][]byte) any
}

type (
	// HangUp is no reply: the connection ends.
	HangUp struct{}
	// HangUpLast is HangUp, but the client notices it only when [Server.Ended] is called.
	HangUpLast struct{}
	// done is what handlers of this package return that have appended the reply themselves, or
	// have none.
	done struct{}
)

// Caller is the client that has sent a command.
type Caller struct {
	Context     context.Context // of the command
	Server      *Server         // that the client is connected to
	ID          int64
	Addr, Local string // the client's address; the address that it connected to
	View        View
	Proto       int   // 2 or 3
	DB          uint8 // that the client has selected

	b *batch
}

// Value returns the value of a key as a plain read sees it, or an error if there is none.
func (c *Caller) Value(key []byte) ([]byte, error) {
	v, err := c.b.Ask([][]byte{[]byte("get"), key})
	if err == nil && v[0].IsNull() {
		err = command.ErrNoKey
	}
	if err != nil {
		return nil, err
	}
	return v[0].Bytes(), nil
}

// Keyspace counts the keys that the client sees in each database that has some, in order. On the
// cluster view these are those that the node leads.
func (c *Caller) Keyspace(ctx context.Context) ([]wire.DBCount, error) { return c.b.Keyspace(ctx) }

// rowsOf makes rows of commands of other packages.
func rowsOf(commands []Command) (rows []*commandSpec) {
	for _, c := range commands {
		rows = append(rows, &commandSpec{Name: c.Name, Refused: c.Refused, Partly: c.Partly, Run: func(b *batch, args [][]byte) any {
			return c.Run(&Caller{
				Context: b.Context, Server: b.s, ID: b.ss.ID, Addr: b.ss.Addr, Local: b.ss.LocalAddr, View: b.ss.View, Proto: b.Proto, DB: b.ss.DB, b: b,
			}, args)
		}})
	}
	return rows
}

// says returns a handler that always gives the same reply.
func says(reply any) handler { return func(*batch, [][]byte) any { return reply } }

// value appends a reply that is a Go value: see Command.Run.
func (b *batch) value(v any) {
	switch v := v.(type) {
	case done:
	case command.Chunked:
		b.chunked(v)
	case error:
		b.fail(v)
	case []any: // its elements may be errors
		b.buf = proto.AppendArray(b.buf, len(v))
		for _, element := range v {
			b.value(element)
		}
	case HangUp:
		b.ss.Closed = true
	case HangUpLast:
		b.ss.Closed, b.ss.closeLast = true, true
	default:
		b.buf = proto.AppendValue(b.buf, v, b.Proto)
	}
}

// Help is the reply to a container's HELP, in Redis's form.
func Help(name string, lines ...proto.Simple) []proto.Simple {
	all := append([]proto.Simple{proto.Simple(name + " <subcommand> [<arg> [value] [opt] ...]. Subcommands are:")}, lines...)
	return append(all, "HELP", "    Prints this help.")
}
