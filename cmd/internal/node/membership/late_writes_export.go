package membership

import (
	"bufio"
	"context"
	"io"
	"slices"
	"strconv"

	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/resp/commands/datatype"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
)

// exportLateWrites exports the writes that a removed node accepted after its removal. It writes them
// as commands in the Redis protocol, and returns their number. Only an operator can decide
// whether to replay them (see docs/design/anti-entropy.md). since and now are Unix ms.
func exportLateWrites(ctx context.Context, store *replica.Replica, since, now int64, to io.Writer) (n int, err error) {
	out, db := bufio.NewWriter(to), uint8(0)
	for _, of := range []wire.ScanOf{wire.ScanOwned, wire.ScanHints} {
		req := wire.ScanRequest{Last: storage.Slots - 1, Of: of}
		for {
			page, err := store.Scan(ctx, req)
			if err != nil {
				return n, err
			}
			for _, kc := range page.Cells {
				commands := replayCommands(kc, since, now)
				if len(commands) > 0 && kc.Key.DB != db {
					db = kc.Key.DB
					writeCommand(out, datatype.Command{"SELECT", strconv.Itoa(int(db))})
				}
				for _, args := range commands {
					writeCommand(out, args)
					n++
				}
			}
			if len(page.Next) == 0 {
				break
			}
			req.After = page.Next
		}
	}
	return n, out.Flush()
}

// replayCommands returns the commands that set a cell to its current value, or nil if it was
// not written after since. Increments have no timestamp, so later increments of an older
// counter are not found.
func replayCommands(kc wire.KeyedCell, since, now int64) []datatype.Command {
	if !slices.ContainsFunc(kc.Cell.Versions, func(v version.Version) bool { return v.Time.Millis() > since }) {
		return replayRenewals(kc, since, now)
	}
	kc.Cell = kc.Cell.Joined(now, nil)
	s, alive := kc.Cell.Winner(now)
	if !alive {
		return []datatype.Command{{"DEL", string(kc.Key.Key)}}
	}
	if v, ok := kc.Cell.View(now); ok {
		key, value := string(kc.Key.Key), datatype.DumpWithSiblings(v, now)
		commands := append(datatype.Of(v.Kind).Rebuild(key, &value), datatype.ExpireFields(key, &value)...)
		commands = append(commands, datatype.PutSiblings(key, &value)...)
		if v.Expiry() > 0 {
			commands = append(commands, datatype.Command{"PEXPIREAT", key, strconv.FormatInt(v.Expiry(), 10)})
		}
		return commands
	}
	siblings := kc.Cell.Carry(s, now)
	if !siblings.HasKept() {
		return []datatype.Command{putCommand("SET", kc.Key.Key, s.Value, kc.Cell.ExpiryOf(s, now))}
	}
	var commands []datatype.Command
	for _, s := range siblings { // a SET would replace the siblings that the cluster has got meanwhile
		commands = append(commands, putCommand("DPUT", kc.Key.Key, s.Value, s.Expiry))
	}
	return commands
}

func putCommand(name string, key, value []byte, expiry int64) datatype.Command {
	args := datatype.Command{name, string(key), string(value)}
	if expiry > 0 {
		args = append(args, "PXAT", strconv.FormatInt(expiry, 10))
	}
	return args
}

// replayRenewals is replayCommands for a cell of which at most expiries have changed after since.
func replayRenewals(kc wire.KeyedCell, since, now int64) (commands []datatype.Command) {
	at := slices.IndexFunc(kc.Cell.Versions, func(v version.Version) bool { return v.Renewed.Millis() > since && v.Expiry != version.LongAgo })
	if at < 0 {
		return nil
	}
	key, expiry := string(kc.Key.Key), kc.Cell.Versions[at].Expiry
	if v, ok := kc.Cell.View(now); ok {
		value := datatype.Dump(v, now)
		commands, expiry = datatype.ExpireFields(key, &value), v.Expiry()
	}
	switch {
	case expiry > 0:
		return append(commands, datatype.Command{"PEXPIREAT", key, strconv.FormatInt(expiry, 10)})
	case kc.Cell.Versions[at].Kind() == version.String || kc.Cell.IsPersisted():
		return append(commands, datatype.Command{"PERSIST", key})
	}
	return commands
}

func writeCommand(out *bufio.Writer, args datatype.Command) {
	out.Write(proto.AppendValue(out.AvailableBuffer(), []any(args), proto.RESP2))
}
