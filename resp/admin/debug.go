package admin

import (
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/resp/commands/keycmd"
	"github.com/dynaring/dynaring/resp/dispatch"
)

const (
	// errDebug refuses clients from other machines: DEBUG is for tests on one machine.
	errDebug    = fault(`ERR DEBUG command not allowed: this server accepts it only from a local connection`)
	errDebugOff = fault("ERR DEBUG command not allowed: to allow it from local connections, write enable-debug-command local in the redis.conf")
	errProtocol = fault("ERR Wrong protocol type name. Please use one of the following: string|integer|double|bignum|null|array|set|map|attrib|push|verbatim|true|false")
)

// debug is DEBUG, for tests of client libraries.
func (a *Admin) debug(c *dispatch.Caller, args [][]byte) any {
	if a.config.named("enable-debug-command") == no {
		return errDebugOff
	}
	host, _, err := net.SplitHostPort(c.Session.Addr)
	if ip := net.ParseIP(host); err == nil && ip != nil && !ip.IsLoopback() {
		return errDebug
	}
	what, rest := strings.ToUpper(string(args[1])), args[2:]
	switch {
	case len(rest) == 0 && what == "HELP":
		return debugHelp
	case len(rest) == 0 && what == "CHANGE-REPL-ID", len(rest) == 1 && (what == "SET-ACTIVE-EXPIRE" || what == "PAUSE-CRON"):
		return proto.OK // they have no effect in dynaring
	case len(rest) != 1:
	case what == "SLEEP":
		sleep(c, string(rest[0]))
		return proto.OK
	case what == "OBJECT":
		return describeObject(c, rest[0])
	case what == "ERROR":
		return fault(rest[0])
	case what == "LOG":
		a.opts.Logger.Warn("a client's DEBUG LOG", "text", string(rest[0]))
		return proto.OK
	case what == "PROTOCOL":
		if reply, ok := samples[strings.ToLower(string(rest[0]))]; ok {
			if _, isPush := reply.(proto.Push); isPush && c.Proto < proto.RESP3 {
				return fault("ERR RESP2 is not supported by this command")
			}
			return reply
		}
		return errProtocol
	}
	return dispatch.ErrSubcommand(args)
}

// sleep makes only this connection wait. In Redis the whole server waits.
func sleep(c *dispatch.Caller, text string) {
	seconds, _ := strconv.ParseFloat(text, 64)
	timer := time.NewTimer(time.Duration(max(seconds, 0) * float64(time.Second)))
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-c.Context.Done():
	}
}

// describeObject answers how Redis would store a value.
func describeObject(c *dispatch.Caller, key []byte) any {
	v, err := c.Value(key)
	if err != nil {
		return err
	}
	return proto.Simple(fmt.Sprintf("Value at:0x0 refcount:1 encoding:%s serializedlength:%d lru:0 lru_seconds_idle:0", keycmd.EncodingOf(v), len(v)+1))
}

const (
	bigNumber = "1234567999999999999999999999999999999"
	afterward = "Some real reply following the attribute"
)

// samples has a reply of each type, for tests of parsers.
var samples = map[string]any{
	"string":   "Hello World",
	"integer":  12345,
	"double":   proto.Double("3.141"),
	"null":     nil,
	"array":    []any{0, 1, 2},
	"set":      proto.Set{0, 1, 2},
	"map":      proto.Map{0, proto.Boolean(false), 1, proto.Boolean(true), 2, proto.Boolean(false)},
	"bignum":   proto.BigNumber(bigNumber),
	"true":     proto.Boolean(true),
	"false":    proto.Boolean(false),
	"verbatim": proto.Text("This is a verbatim\nstring"),
	"attrib":   proto.Attributed{Attributes: proto.Map{"key-popularity", []any{"key:123", 90}}, Reply: afterward},
	"push":     proto.Push{"server-cpu-usage", 42},
}

// debugHelp is written by hand: as in Redis, the subcommands of DEBUG have no rows of their own.
var debugHelp = []proto.Simple{
	"DEBUG <subcommand> [<argument> ...], where <subcommand> is one of:",
	"CHANGE-REPL-ID",
	"    No effect: there is no replication ID.",
	"ERROR <text>",
	"    Send <text> back as an error reply.",
	"HELP",
	"    List the subcommands.",
	"LOG <text>",
	"    Put <text> in this node's log.",
	"OBJECT <key>",
	"    Describe a string as Redis would store it.",
	"PAUSE-CRON (0 | 1)",
	"    No effect: background work goes on.",
	"PROTOCOL (string | integer | double | bignum | null | array | set | map | attrib | push | verbatim | true | false)",
	"    Send a sample of that RESP type.",
	"SET-ACTIVE-EXPIRE (0 | 1)",
	"    No effect: a key expires when its time is up, on every node.",
	"SLEEP <seconds>",
	"    Block this connection alone; fractions are allowed.",
}
