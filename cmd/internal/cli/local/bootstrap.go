package local

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/cmd/internal/cli/cluster"
	"github.com/dynaring/dynaring/cmd/internal/node"
	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/resp/acl/login"
)

// initIfNew founds the cluster if all its nodes are new. If one of them has a cluster
// already, the others join it: a node whose folder was emptied must not found another one.
func (w *watcher) initIfNew(ctx context.Context) error {
	if !w.areNew(ctx, w.configs) {
		return nil
	}
	return cluster.Init(ctx, w.target)
}

// areNew waits until some nodes answer, and reports whether all of them wait for a cluster. It
// returns false if one has stopped, which awaitReady reports.
func (w *watcher) areNew(ctx context.Context, configs []config.Config) bool {
	tick := time.NewTicker(pollEvery)
	defer tick.Stop()
	for {
		isNew := 0
		for _, c := range configs {
			if !w.nodes.supervised(c.Name) {
				return false
			}
			err := w.checkServing(ctx, c, 0)
			if err == nil {
				return false
			}
			if waitsForCluster(err) {
				isNew++
			}
		}
		if isNew == len(configs) {
			return true
		}
		select {
		case <-ctx.Done():
			return false
		case <-tick.C:
		}
	}
}

// waitsForCluster reports whether err is the answer of a new node. A member that restarts answers LOADING too, until it
// has checked its data directory and compared its users.
func waitsForCluster(err error) bool {
	return redis.HasErrorPrefix(err, "LOADING") &&
		!redis.HasErrorPrefix(err, "LOADING "+node.WaitingText) && !redis.HasErrorPrefix(err, string(login.ErrLoading))
}

// foundsItself reports whether the nodes of the first site are to be started with --first-nodes, once,
// so that they found the cluster by themselves. That is for a new cluster with users, who may not allow initIfNew to log in.
func foundsItself(configs []config.Config) bool {
	users := configs[0].Users
	return (users.File != "" || len(users.Lines) > 0) && !slices.ContainsFunc(configs, hasData)
}

// firstNodesFlag returns the flag that names the nodes of the first site.
func firstNodesFlag(configs []config.Config) string {
	var names []string
	for _, c := range bySite(configs)[0] {
		names = append(names, c.Name)
	}
	return "--first-nodes=" + strings.Join(names, ",")
}

// nodeFolder matches the names of the nodes' folders.
var nodeFolder = regexp.MustCompile(`^n[1-9][0-9]*$`)

// checkNoNodeOmitted returns an error if dir has data of other nodes, but none of those that are to be
// started. Then the user wants to start an old cluster again, not a new one.
func checkNoNodeOmitted(dir string, configs []config.Config) error {
	var names []string
	entries, _ := os.ReadDir(dir) // there may be none yet
	for _, e := range entries {
		started := slices.ContainsFunc(configs, func(c config.Config) bool { return c.Name == e.Name() })
		if e.IsDir() && nodeFolder.MatchString(e.Name()) && !started && hasData(config.Config{DataDir: filepath.Join(dir, e.Name())}) {
			names = append(names, e.Name())
		}
	}
	if len(names) == 0 || slices.ContainsFunc(configs, hasData) {
		return nil
	}
	return fmt.Errorf("%s has the data of %s, nodes of a cluster that would not be started: start them too, with --nodes, or choose another --dir",
		dir, strings.Join(names, ", "))
}

func hasData(c config.Config) bool {
	entries, _ := os.ReadDir(c.DataDir)
	return len(entries) > 0
}
