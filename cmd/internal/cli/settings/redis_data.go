package settings

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"github.com/dynaring/dynaring/cmd/internal/cli"
	"github.com/dynaring/dynaring/cmd/internal/cli/aof"
	"github.com/dynaring/dynaring/coordinator/backup"
	"github.com/dynaring/dynaring/storage"
)

// dataFile matches the beginning of a snapshot of Redis or Valkey, and of an append-only file or its manifest.
var dataFile = regexp.MustCompile(`^(REDIS\d{4}|VALKEY\d{3}|(#TS:\d+\r\n)?\*\d+\r\n\$\d+\r\n|file \S+ seq \d+ type )`)

// Redis's default names for its data in its dir.
const (
	defaultSnapshot   = "dump.rdb"
	defaultAppendDir  = "appendonlydir"
	defaultAppendFile = "appendonly.aof"
)

const saveToFlag = "save-to"

// restoreHint says how the data of a Redis gets into a cluster.
func restoreHint(path string) string {
	return "load it into a running node with: dynaring restore " + cli.ShellQuote(path) + " -a ADDRESS"
}

// firstExisting returns the path of the first of the names that is in dir, or "".
func firstExisting(dir string, names ...string) string {
	for _, name := range names {
		if path := filepath.Join(dir, name); exists(path) {
			return path
		}
	}
	return ""
}

// findRedisData returns path if it is the data of a Redis, that data if path is Redis's dir, or "".
func findRedisData(path string) string {
	if aof.Detect(path) || dataFile.Match(aof.ReadHead(path)) {
		return path
	}
	return firstExisting(path, defaultAppendDir, defaultAppendFile, defaultSnapshot)
}

// noteRedisData points out the data in a redis.conf's dir. Like Redis, it prefers the append-only
// files only if they are turned on: else they may be stale.
func (c *redisConf) noteRedisData(dir string) {
	names := []string{
		cmp.Or(c.last["appenddirname"].value(), defaultAppendDir),
		cmp.Or(c.last["appendfilename"].value(), defaultAppendFile),
	}
	at := 0
	if strings.EqualFold(c.last["appendonly"].value(), "yes") {
		at = len(names)
	}
	names = slices.Insert(names, at, c.snapshotName())
	if path := firstExisting(dir, names...); path != "" {
		c.note("the keys in %s are not read. If Redis still runs, move them with dynaring copy; else %s", path, restoreHint(path))
	}
}

func (c *redisConf) snapshotName() string {
	return cmp.Or(c.last["dbfilename"].value(), defaultSnapshot)
}

// applyDump tells the node which file Redis would save to. Like that file, the one of the line
// save-to lies in dir.
func (c *redisConf) applyDump(s *backup.Settings) {
	dir := c.last["dir"].value()
	s.RedisDump, _ = filepath.Abs(filepath.Join(dir, c.snapshotName())) // fails only without a working directory
	isRelative := filepath.IsLocal(s.SaveTo) && !strings.ContainsAny(s.SaveTo, "~:")
	if isRelative && !c.given[saveToFlag] {
		s.SaveTo = filepath.Join(dir, s.SaveTo)
	}
}

// ExplainDataDir adds a hint to the error of a node whose data directory is the data of a Redis.
func ExplainDataDir(dir string, err error) error {
	if !errors.Is(err, storage.ErrForeign) && !errors.Is(err, syscall.ENOTDIR) {
		return err
	}
	if path := findRedisData(dir); path != "" {
		return withRedisData(err, path)
	}
	return err
}

func withRedisData(err error, path string) error {
	return fmt.Errorf("%w. %s holds the data of a Redis: %s", err, path, restoreHint(path))
}
