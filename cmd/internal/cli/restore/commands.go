package restore

import (
	"context"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/coordinator/command/spec"
)

// listCommands returns the names, flags and categories of a server's commands, each container
// before its subcommands.
func listCommands(ctx context.Context, client *redis.Client) ([]*spec.Info, error) {
	reply, err := client.Do(ctx, "command").Result()
	return appendCommands(nil, reply), err
}

func appendCommands(all []*spec.Info, reply any) []*spec.Info {
	const name, flags, categories, subcommands = 0, 2, 6, 9 // positions in the reply of COMMAND
	rows, _ := reply.([]any)
	for _, item := range rows {
		row, _ := item.([]any)
		if len(row) <= subcommands {
			continue
		}
		info := &spec.Info{Flags: wordsOf(row[flags]), Categories: wordsOf(row[categories])}
		info.Name, _ = row[name].(string)
		if container, _, isSub := strings.Cut(info.Name, "|"); isSub {
			info.Container = container
		}
		all = appendCommands(append(all, info), row[subcommands])
	}
	return all
}

func wordsOf(reply any) (words []string) {
	items, _ := reply.([]any)
	for _, item := range items {
		word, _ := item.(string)
		words = append(words, word)
	}
	return words
}
