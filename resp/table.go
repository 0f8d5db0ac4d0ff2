package resp

import (
	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/spec"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/output"
	"github.com/dynaring/dynaring/storage/version"
)

// keyCommands are the commands on keys.
func keyCommands(t *command.Table) (rows []dispatch.Command) {
	for i := range t.Rows {
		c := &t.Rows[i]
		if c.Internal {
			continue
		}
		r := dispatch.Command{Spec: c.Spec, OnKeys: c}
		if c.Blocks() && c.Kind != version.Stream {
			r.Run = onBatch(func(b *batch, args [][]byte) any { return b.tryAtOnce(c, args) })
		} else if c.IsMultiKey() {
			r.Run = onBatch(func(b *batch, args [][]byte) any { return b.multiKey(c, args) })
		} else if c.Name == "object|freq" || c.Name == "object|idletime" {
			r.Run = onBatch(objectUsage)
		}
		rows = append(rows, r)
	}
	return rows
}

// sessionCommands are the commands that change the mode of the connection.
func sessionCommands() []dispatch.Command {
	return []dispatch.Command{
		{
			Spec: spec.Spec{
				Name: "hello", Group: "connection", Since: "6.0.0", Arity: -1,
				Flags:   "noscript loading stale fast no_auth allow_busy",
				Syntax:  "arguments=[protover:int [AUTH (username password)] [SETNAME clientname]]",
				Summary: "Choose RESP2 or RESP3, and maybe log in", Cost: spec.Local,
			},
			Run: onBatch(hello),
		},
		{
			Spec: spec.Spec{
				Name: "auth", Group: "connection", Since: "1.0.0", Arity: -2,
				Flags:   "noscript loading stale fast no_auth allow_busy",
				Syntax:  "[username]@6.0.0 password",
				Summary: "Log in with a password", Cost: spec.Local,
			},
			Run: onBatch(auth),
		},
		{
			Spec: spec.Spec{
				Name: "select", Group: "connection", Since: "1.0.0", Arity: 2, Flags: "loading stale fast",
				Syntax:  "index:int",
				Summary: "Switch to another database", Cost: spec.Local,
			},
			Run: onBatch(selectDB), Immediate: true,
		},
		{
			Spec: spec.Spec{
				Name: "reset", Group: "connection", Since: "6.2.0", Arity: 1,
				Flags:   "noscript loading stale fast no_auth allow_busy",
				Summary: "Return the connection to its initial state", Cost: spec.Local,
			},
			Run: onBatch(reset), WhileSubscribed: true, NeverQueued: true,
		},
		{
			Spec: spec.Spec{
				Name: "subscribe", Group: "pubsub", Since: "2.0.0", Arity: -2, Flags: "pubsub noscript loading stale",
				Syntax:  "channel...",
				Summary: "Receive the messages of channels", Cost: spec.Local,
			},
			Run: onBatch(subscribe(output.Channel)), WhileSubscribed: true, Subscribes: true,
		},
		{
			Spec: spec.Spec{
				Name: "unsubscribe", Group: "pubsub", Since: "2.0.0", Arity: -1, Flags: "pubsub noscript loading stale",
				Syntax:  "[channel...]",
				Summary: "Leave channels", Cost: spec.Local,
			},
			Run: onBatch(unsubscribe(output.Channel)), WhileSubscribed: true, Subscribes: true,
		},
		{
			Spec: spec.Spec{
				Name: "psubscribe", Group: "pubsub", Since: "2.0.0", Arity: -2, Flags: "pubsub noscript loading stale",
				Syntax:  "(pattern:pattern)...",
				Summary: "Receive the messages of channels that fit globs", Cost: spec.Local,
			},
			Run: onBatch(subscribe(output.Pattern)), WhileSubscribed: true, Subscribes: true,
		},
		{
			Spec: spec.Spec{
				Name: "punsubscribe", Group: "pubsub", Since: "2.0.0", Arity: -1,
				Flags:   "pubsub noscript loading stale",
				Syntax:  "[pattern:pattern...]",
				Summary: "Leave globs", Cost: spec.Local,
			},
			Run: onBatch(unsubscribe(output.Pattern)), WhileSubscribed: true, Subscribes: true,
		},
		{
			Spec: spec.Spec{
				Name: "ssubscribe", Group: "pubsub", Since: "7.0.0", Arity: -2, Flags: "pubsub noscript loading stale",
				Syntax:  "shardchannel...",
				Keys:    spec.Keys{spec.KeyRange(1, -1, 1, "not_key")},
				Summary: "Receive the messages of shard channels", Cost: spec.Local,
				Differs: "any node serves any channel: no MOVED, no CROSSSLOT",
			},
			Run: onBatch(subscribe(output.ShardChannel)), WhileSubscribed: true, Subscribes: true,
		},
		{
			Spec: spec.Spec{
				Name: "sunsubscribe", Group: "pubsub", Since: "7.0.0", Arity: -1,
				Flags:   "pubsub noscript loading stale",
				Syntax:  "[shardchannel...]",
				Keys:    spec.Keys{spec.KeyRange(1, -1, 1, "not_key")},
				Summary: "Leave shard channels", Cost: spec.Local,
				Differs: "any node serves any channel: no MOVED, no CROSSSLOT",
			},
			Run: onBatch(unsubscribe(output.ShardChannel)), WhileSubscribed: true, Subscribes: true,
		},
		{
			Spec: spec.Spec{
				Name: "monitor", Group: "server", Since: "1.0.0", Arity: 1, Flags: "admin noscript loading stale",
				Summary: "Stream the commands that clients send", Cost: spec.Local,
				Differs: "only this node's clients; a slow monitor is disconnected",
			},
			Run: onBatch(monitor),
		},
	}
}

func transactionCommands() []dispatch.Command {
	return []dispatch.Command{
		{
			Spec: spec.Spec{
				Name: "multi", Group: "transactions", Since: "1.2.0", Arity: 1,
				Flags:   "noscript loading stale fast allow_busy",
				Summary: "Begin queueing a transaction", Cost: spec.Local,
			},
			Run: onBatch(multi), NeverQueued: true, Immediate: true,
		},
		{
			Spec: spec.Spec{
				Name: "exec", Group: "transactions", Since: "1.2.0", Arity: 1,
				Flags:   "noscript loading stale skip_slowlog",
				Summary: "Run the queued commands atomically", Cost: spec.Script,
				Differs: "refused if MIGRATE or a change of functions comes with other commands or WATCH",
			},
			Run: onBatch(execMulti), NeverQueued: true,
		},
		{
			Spec: spec.Spec{
				Name: "discard", Group: "transactions", Since: "2.0.0", Arity: 1,
				Flags:   "noscript loading stale fast allow_busy",
				Summary: "Drop the queued commands", Cost: spec.Local,
			},
			Run: onBatch(discard), NeverQueued: true,
		},
		{
			Spec: spec.Spec{
				Name: "watch", Group: "transactions", Since: "2.2.0", Arity: -2,
				Flags:   "noscript loading stale fast allow_busy",
				Syntax:  "key...",
				Keys:    spec.Keys{spec.KeyRange(1, -1, 1, "RO")},
				Summary: "Make EXEC fail if one of these keys changes", Cost: spec.Constant,
			},
			Run: onBatch(watch), NeverQueued: true,
		},
		{
			Spec: spec.Spec{
				Name: "unwatch", Group: "transactions", Since: "2.2.0", Arity: 1,
				Flags:   "noscript loading stale fast allow_busy",
				Summary: "Stop watching all keys", Cost: spec.Local,
			},
			Run: onBatch(unwatch),
		},
	}
}

// onBatch adapts a handler of this package, which needs the whole batch.
func onBatch(run func(*batch, [][]byte) any) dispatch.Handler {
	return func(c *dispatch.Caller, args [][]byte) any { return run(c.Batch.(*batch), args) }
}
