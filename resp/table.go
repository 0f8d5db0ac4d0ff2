package resp

import (
	"github.com/dynaring/dynaring/coordinator/command"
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
		r := dispatch.Command{Name: c.Name, OnKeys: c, Partly: c.Partly}
		if c.Blocks() && c.Kind != version.Stream {
			r.Run = onBatch(func(b *batch, args [][]byte) any { return b.tryAtOnce(c, args) })
		} else if c.IsMultiKey() {
			r.Run = onBatch(func(b *batch, args [][]byte) any { return b.several(c, args) })
		}
		rows = append(rows, r)
	}
	return rows
}

// anyShard tells how shard channels differ from Redis's.
const anyShard = "any node serves any shard channel, on the cluster view too: no MOVED, no CROSSSLOT"

// sessionCommands are the commands that change the mode of the connection.
func sessionCommands() []dispatch.Command {
	return []dispatch.Command{
		{Name: "hello", Run: onBatch(hello)},
		{Name: "auth", Run: onBatch(auth)},
		{Name: "select", Run: onBatch(selectDB)},
		{Name: "reset", Run: onBatch(reset)},
		{Name: "subscribe", Run: onBatch(subscribe(output.Channel))},
		{Name: "unsubscribe", Run: onBatch(unsubscribe(output.Channel))},
		{Name: "psubscribe", Run: onBatch(subscribe(output.Pattern))},
		{Name: "punsubscribe", Run: onBatch(unsubscribe(output.Pattern))},
		{Name: "ssubscribe", Run: onBatch(subscribe(output.ShardChannel)), Partly: anyShard},
		{Name: "sunsubscribe", Run: onBatch(unsubscribe(output.ShardChannel)), Partly: anyShard},
		{Name: "monitor", Run: onBatch(monitor), Partly: "what clients ask of this node; where a monitor reads too slowly it is cut off, as a subscriber is"},
	}
}

const partlyMulti = "a command on all keys, such as DBSIZE, divides a transaction on keys of several hash slots"

func transactionCommands() []dispatch.Command {
	return []dispatch.Command{
		{Name: "multi", Run: onBatch(multi)},
		{Name: "exec", Run: onBatch(execMulti), Partly: partlyMulti},
		{Name: "discard", Run: onBatch(discard)},
		{Name: "watch", Run: onBatch(watch)},
		{Name: "unwatch", Run: onBatch(unwatch)},
	}
}

// onBatch adapts a handler of this package, which needs the whole batch.
func onBatch(run func(*batch, [][]byte) any) dispatch.Handler {
	return func(c *dispatch.Caller, args [][]byte) any { return run(c.Batch.(*batch), args) }
}
