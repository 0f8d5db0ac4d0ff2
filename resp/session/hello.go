package session

import (
	"fmt"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/resp/stats"
)

// Errors in the words of Redis 7.
const (
	errNoProto     = command.Fault("NOPROTO unsupported protocol version")
	errProtoNumber = command.Fault("ERR Protocol version is not an integer or out of range")
)

// ParseHello returns the protocol that a HELLO asks for, which is current if it names none. It
// applies the options in order, by calling auth and setName. As in Redis, they stay applied if a
// later option fails.
func ParseHello(args [][]byte, current int, auth func(user string, password []byte) error, setName func([]byte) error) (protocol int, err error) {
	protocol = current
	if len(args) > 1 {
		n, err := command.ParseInt(args[1])
		switch {
		case err != nil:
			return 0, errProtoNumber
		case n != proto.RESP2 && n != proto.RESP3:
			return 0, errNoProto
		}
		protocol = int(n)
	}
	for i := 2; i < len(args) && err == nil; i++ {
		switch more := len(args) - 1 - i; {
		case command.Is(args[i], "AUTH") && more >= 2:
			err = auth(string(args[i+1]), args[i+2])
			i += 2
		case command.Is(args[i], "SETNAME") && more >= 1:
			i++
			err = setName(args[i])
		default:
			err = command.Fault(fmt.Sprintf("ERR Syntax error in HELLO option '%s'", command.Quote(stats.Redact(args)[i])))
		}
	}
	return protocol, err
}
