package aclcmd

import (
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/resp/dispatch"
)

// showLog answers this node's latest denials and failed logins, ten by default.
func showLog(c *dispatch.Caller, args [][]byte) any {
	const byDefault = 10
	if len(args) == 3 && command.Is(args[2], "RESET") {
		c.Server.Denials.Reset()
		return proto.OK
	}
	n, err := dispatch.OptionalNumber(args, byDefault)
	if err != nil {
		return err
	}
	entries, now := []any{}, c.Server.Now().UnixMilli()
	for _, e := range c.Server.Denials.Latest(max(n, 0)) {
		entries = append(entries, proto.Map{
			"count", e.Count, "reason", e.Reason.String(), "context", string(e.Context), "object", e.Object, "username", e.User,
			"age-seconds", float64(now-e.At) / float64(time.Second/time.Millisecond), "client-info", e.ClientInfo,
			"entry-id", e.ID, "timestamp-created", e.CreatedAt, "timestamp-last-updated", e.At,
		})
	}
	return entries
}
