package admin

import (
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/resp/dispatch"
)

const errCount = fault("ERR count should be greater than or equal to -1")

// slowlogGet answers the latest entries, ten by default.
func slowlogGet(c *dispatch.Caller, args [][]byte) any {
	const byDefault = 10
	if len(args) > 3 {
		return dispatch.ErrSubcommand(args)
	}
	n, err := dispatch.OptionalNumber(args, byDefault)
	if err != nil || n < -1 {
		return errCount
	}
	entries := []any{}
	for _, e := range c.Server.SlowLog.Latest(n) {
		entries = append(entries, []any{e.ID, e.At, e.Took.Microseconds(), e.Args, e.Addr, e.Name})
	}
	return entries
}

func slowlogLen(c *dispatch.Caller, _ [][]byte) any { return len(c.Server.SlowLog.Latest(-1)) }

func slowlogReset(c *dispatch.Caller, _ [][]byte) any {
	c.Server.SlowLog.Reset()
	return proto.OK
}
