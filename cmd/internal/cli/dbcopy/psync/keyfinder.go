package psync

import (
	"context"
	"slices"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/endpoint"
)

// keyFinder finds the keys among a command's arguments. It goes by the source's own COMMAND table,
// which has the commands of newer servers and of modules too.
type keyFinder struct {
	master *master
	table  map[string]*redis.CommandInfo
}

func (f keyFinder) findKeys(ctx context.Context, c command) ([][]byte, error) {
	switch info := f.table[c.name]; {
	case c.isMessage() || isServerWide(c):
		return nil, nil
	case c.name == "xgroup": // frequent, and its key follows a subcommand
		return [][]byte{c.arg(2)}, nil
	case c.name == "eval" || c.name == "evalsha":
		return argumentRange(c, 3, 2+parseInt(c.arg(2)), 1), nil
	case info == nil || info.FirstKeyPos <= 0 || slices.Contains(info.Flags, "movablekeys"):
		return f.askForKeys(ctx, c)
	case info.LastKeyPos < 0:
		return argumentRange(c, int(info.FirstKeyPos), len(c.args)+int(info.LastKeyPos), int(info.StepCount)), nil
	default:
		return argumentRange(c, int(info.FirstKeyPos), int(info.LastKeyPos), int(info.StepCount)), nil
	}
}

func argumentRange(c command, first, last, step int) (args [][]byte) {
	for i := first; i <= min(last, len(c.args)-1); i += max(step, 1) {
		args = append(args, c.args[i])
	}
	return args
}

func (f keyFinder) askForKeys(ctx context.Context, c command) (keys [][]byte, err error) {
	var names []string
	err = retry(ctx, func() (err error) {
		client, _, _ := f.master.current()
		names, err = client.CommandGetKeys(ctx, c.request()...).Result()
		return err
	})
	if endpoint.IsReply(err) {
		return nil, nil // it has none
	}
	for _, name := range names {
		keys = append(keys, []byte(name))
	}
	return keys, err
}

// isServerWide reports whether a command changes something else than single keys.
func isServerWide(c command) bool {
	return slices.Contains([]string{"flushall", "flushdb", "sflush", "swapdb", "cluster", "trimslots", "function", "script"}, c.name)
}
