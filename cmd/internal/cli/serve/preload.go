package serve

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"

	"github.com/dynaring/dynaring/cmd/internal/cli/connect"
	"github.com/dynaring/dynaring/cmd/internal/cli/restore"
	"github.com/dynaring/dynaring/cmd/internal/cli/settings"
)

// redisLoader is the [node.Preloader] for the files of the Redis whose place a node takes.
type redisLoader struct {
	settings.RedisData
	dataDir string
	log     *slog.Logger
	stderr  io.Writer // for the progress and the summary
}

func (l redisLoader) Source(isFounder bool, unfinished string) (string, error) {
	if l.Path != "" && !isFounder {
		l.log.Warn("not loading Redis's data, because another node has created the cluster; dynaring restore can load it", "path", l.Path)
		return "", nil
	}
	if l.Path != "" {
		return filepath.Abs(l.Path)
	}
	if _, err := os.Stat(unfinished); unfinished != "" && !errors.Is(err, fs.ErrNotExist) {
		return "", fmt.Errorf("an earlier start has loaded only a part of %s. Start the node with that redis.conf at Redis's port again%s", unfinished, l.otherWays())
	}
	return "", nil
}

func (l redisLoader) Load(ctx context.Context, dial func(context.Context) (net.Conn, error), flush bool) error {
	l.log.Info("loading Redis's data; clients get LOADING until that is done", "path", l.Path)
	o := restore.StartupOptions{Flush: flush, AcceptCutLog: l.AcceptCutLog}
	if err := restore.AtStartup(ctx, connect.InProcess(dial), l.Path, o, l.stderr); err != nil {
		return fmt.Errorf("cannot load %s: %w. Fix that, and start the node again%s", l.Path, err, l.otherWays())
	}
	return nil
}

// otherWays ends the advice for a load that has not finished.
func (l redisLoader) otherWays() string {
	return "; or move that file away, to serve only the keys that were loaded; or start over without " + l.dataDir + " and the other nodes' data directories"
}
