package antientropy

import (
	"bufio"
	"context"
	"io"
	"slices"
	"strconv"

	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/coordinator/command/stream"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
)

// LateWrites exports the writes that a removed node accepted after its removal. It writes them
// as commands in the Redis protocol, and returns their number. Only an operator can decide
// whether to replay them (see docs/design/anti-entropy.md). since and now are Unix ms.
func LateWrites(ctx context.Context, store *replica.Replica, since, now int64, to io.Writer) (n int, err error) {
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
					writeCommand(out, []string{"SELECT", strconv.Itoa(int(db))})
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
func replayCommands(kc wire.KeyedCell, since, now int64) [][]string {
	if !slices.ContainsFunc(kc.Cell.Versions, func(v version.Version) bool { return v.Time.Millis() > since }) {
		return replayRenewals(kc, since, now)
	}
	s, alive := kc.Cell.Winner(now)
	if !alive {
		return [][]string{{"DEL", string(kc.Key.Key)}}
	}
	if v, ok := kc.Cell.View(now); ok {
		commands, key := [][]string(nil), string(kc.Key.Key)
		if v.Kind == version.Stream {
			commands = replayStream(key, v)
		} else {
			commands = replayCollection(key, v)
		}
		if v.Expiry() > 0 {
			commands = append(commands, []string{"PEXPIREAT", key, strconv.FormatInt(v.Expiry(), 10)})
		}
		return commands
	}
	args := []string{"SET", string(kc.Key.Key), string(s.Value)}
	if expiry := kc.Cell.ExpiryOf(s, now); expiry > 0 {
		args = append(args, "PXAT", strconv.FormatInt(expiry, 10))
	}
	return [][]string{args}
}

// replayRenewals is replayCommands for a cell of which at most expiries have changed after since.
func replayRenewals(kc wire.KeyedCell, since, now int64) (commands [][]string) {
	at := slices.IndexFunc(kc.Cell.Versions, func(v version.Version) bool { return v.Renewed.Millis() > since && v.Expiry != version.LongAgo })
	if at < 0 {
		return nil
	}
	key, expiry := string(kc.Key.Key), kc.Cell.Versions[at].Expiry
	if v, ok := kc.Cell.View(now); ok {
		commands, expiry = replayFieldExpiries(key, v), v.Expiry()
	}
	switch {
	case expiry > 0:
		return append(commands, []string{"PEXPIREAT", key, strconv.FormatInt(expiry, 10)})
	case kc.Cell.Versions[at].Kind() == version.String || kc.Cell.IsPersisted():
		return append(commands, []string{"PERSIST", key})
	}
	return commands
}

// replayStream returns the commands that add a stream's entries, and create its consumer groups
// at their current positions.
func replayStream(key string, v version.View) (commands [][]string) {
	for name := range v.All() {
		value := v.Lookup(name)
		switch {
		case stream.IsEntry(name):
			args := []string{"XADD", key, stream.IDOf(name).String()}
			for _, word := range stream.DecodeEntry(value.Value()).Pairs() {
				args = append(args, string(word))
			}
			commands = append(commands, args)
		case stream.IsGroup(name):
			group := stream.DecodeGroup(value)
			commands = append(commands, []string{"XGROUP", "CREATE", key, string(name[1:]), group.Last().String(), "MKSTREAM"})
		}
	}
	return commands
}

// replayCollection returns the commands that add all elements of a collection to the key.
func replayCollection(key string, v version.View) [][]string {
	args := []string{"SADD", key}
	switch v.Kind {
	case version.Hash:
		args[0] = "HSET"
	case version.List:
		args[0] = "RPUSH"
	case version.SortedSet:
		args[0] = "ZADD"
	}
	for name, value := range v.All() {
		if v.Kind == version.SortedSet {
			args = append(args, string(value), string(name))
			continue
		}
		if v.Kind != version.List {
			args = append(args, string(name))
		}
		if v.Kind != version.Set {
			args = append(args, string(value))
		}
	}
	return append([][]string{args}, replayFieldExpiries(key, v)...)
}

// replayFieldExpiries returns the commands that give the fields of a hash their expiries.
func replayFieldExpiries(key string, v version.View) (commands [][]string) {
	if !v.HasFieldExpiries() {
		return nil
	}
	for name := range v.All() {
		if expiry, _ := v.FieldExpiry(name); expiry != 0 {
			commands = append(commands, []string{"HPEXPIREAT", key, strconv.FormatInt(expiry, 10), "FIELDS", "1", string(name)})
		}
	}
	return commands
}

func writeCommand(out *bufio.Writer, args []string) {
	out.Write(proto.AppendValue(out.AvailableBuffer(), args, proto.RESP2))
}
