package dispatch

import (
	"errors"
	"fmt"
	"strings"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/resp/stats"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// ErrOOM refuses a command that grows data beyond max-data. Clients know it by Redis's words.
const ErrOOM = command.Fault("OOM command not allowed when used memory > 'maxmemory'.")

// Refusal wraps an error whose text clients may see. It is sent with the code ERR.
type Refusal struct{ Err error }

func (r Refusal) Error() string { return r.Err.Error() }

// Unwrap returns what was wrong.
func (r Refusal) Unwrap() error { return r.Err }

// How many bytes of a client's own words an error quotes, as in Redis.
const (
	MaxQuoted  = 128
	quotedArgs = 128
)

func errUnknownCommand(args [][]byte) command.Fault {
	args = stats.Redact(args) // AUTH or CONFIG may be disabled
	var b strings.Builder
	fmt.Fprintf(&b, "ERR unknown command '%s', with args beginning with: ", Quote(args[0], MaxQuoted))
	for n, i := 0, 1; i < len(args) && n < quotedArgs; i++ {
		arg := "'" + Quote(args[i], quotedArgs-n) + "' "
		b.WriteString(arg)
		n += len(arg)
	}
	if strings.EqualFold(string(args[0]), "sentinel") {
		b.WriteString("(this is a data port: clients of Sentinel connect to the node's --sentinel-addr)")
	}
	return command.Fault(b.String())
}

func errUnknownSubcommand(args [][]byte) command.Fault {
	return command.Fault(fmt.Sprintf("ERR unknown subcommand '%s'. Try %s HELP.",
		Quote(args[1], MaxQuoted), strings.ToUpper(Quote(args[0], MaxQuoted))))
}

// ErrSubcommand is Redis's error for a subcommand with too many arguments.
func ErrSubcommand(args [][]byte) command.Fault {
	return command.Fault(fmt.Sprintf("ERR unknown subcommand or wrong number of arguments for '%s'. Try %s HELP.",
		Quote(args[1], MaxQuoted), strings.ToUpper(Quote(args[0], MaxQuoted))))
}

// OptionalNumber returns the number that may follow a subcommand.
func OptionalNumber(args [][]byte, byDefault int64) (int64, error) {
	switch len(args) {
	case 2:
		return byDefault, nil
	case 3:
		return command.ParseInt(args[2])
	}
	return 0, ErrSubcommand(args)
}

// Quote returns the first n bytes of a client's argument for an error text, but, like Redis,
// nothing after a zero byte.
func Quote(b []byte, n int) string { return command.Quote(b[:min(n, len(b))]) }

// ErrorText returns the text that a client gets for an error. name returns the name of an
// actor. known is false if the text hides the error from the client: the caller should log the
// error then.
func ErrorText(err error, name func(vclock.Actor) string) (text string, known bool) {
	if refusal, ok := errors.AsType[Refusal](err); ok {
		return "ERR " + strings.ReplaceAll(refusal.Error(), "\n", " "), true
	}
	return route.Fault(err, name)
}
