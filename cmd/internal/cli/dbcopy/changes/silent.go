package changes

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/endpoint"
)

// The commands of Redis that change data without naming a key to subscribers. A name stands for
// its subcommands too.
var (
	databaseCommands = []string{"flushall", "flushdb", "swapdb", "debug", "sflush", "trimslots", "cluster|flushslot"}
	// groupCommands change only streams that have consumer groups.
	groupCommands = []string{"xreadgroup", "xack", "xackdel", "xdelex", "xnack", "xclaim", "xautoclaim"}
	// streamCommands change any stream. Client tracking misses them all, and keyspace events some.
	streamCommands = []string{"xgroup", "xsetid", "xcfgset"}
	// keyDBCommands change a key of KeyDB without a keyspace event.
	keyDBCommands = []string{"expiremember", "expirememberat", "pexpirememberat", "keydb.hrename", "keydb.cron", "keydb.nhset"}
)

// calls is how often a server has run the silent commands.
type calls struct {
	database, group, stream, keyDB int64
	flushAll                       int64 // these count for database too
	configSet                      int64 // before Redis 7 it is not told from CONFIG GET, and stays 0
	info                           int64 // grows with each of our looks, unless the counts were reset
}

func readCalls(ctx context.Context, client *redis.Client) (calls, error) {
	text, err := client.Info(ctx, "commandstats").Result()
	stats := endpoint.ParseInfo(text)
	if err == nil && len(stats) == 0 {
		err = errNoCommandStats
	}
	return countCalls(stats), err
}

func countCalls(stats endpoint.Info) (c calls) {
	for field, value := range stats {
		name := strings.TrimPrefix(field, "cmdstat_")
		container, _, _ := strings.Cut(name, "|")
		text, _, _ := strings.Cut(strings.TrimPrefix(value, "calls="), ",")
		n, _ := strconv.ParseInt(text, 10, 64)
		if name == "flushall" {
			c.flushAll = n
		}
		switch {
		case slices.Contains(databaseCommands, name):
			c.database += n
		case slices.Contains(groupCommands, name):
			c.group += n
		case slices.Contains(streamCommands, container):
			c.stream += n
		case slices.Contains(keyDBCommands, name):
			c.keyDB += n
		case name == "config|set":
			c.configSet = n
		case name == "info":
			c.info = n
		}
	}
	return c
}

// wholesaleChange says why any key may have changed since an earlier look; "" if nothing has that effect.
func (c calls) wholesaleChange(before calls) string {
	switch {
	case c.info < before.info:
		return "the source has run CONFIG RESETSTAT, which could hide a FLUSHALL"
	case c.database != before.database:
		return "the source has run a command on whole databases, such as FLUSHALL, FLUSHDB, SWAPDB or DEBUG"
	case c.keyDB != before.keyDB:
		return "the source has run a command of KeyDB that announces no key, such as EXPIREMEMBER or KEYDB.HRENAME"
	}
	return ""
}
