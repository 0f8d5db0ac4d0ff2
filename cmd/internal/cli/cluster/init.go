package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/peterbourgon/ff/v3/ffcli"

	"github.com/dynaring/dynaring/cmd/internal/cli/connect"
)

// initTimeout bounds the founding of a cluster. A node gives up earlier than that.
const initTimeout = 20 * time.Second

// initCommand founds a cluster.
func (a commands) initCommand() *ffcli.Command {
	c, node := nodeCommand("init", "[-a HOST:PORT]", "Create a new cluster from its running nodes.")
	c.LongHelp = `Start all nodes with the same --join, which lists them; then run this once, at any one
of them. More than half of the listed nodes have to run. All that answer own their
slots from the start, and the others join when they are started. Where there is a
cluster already, it says so and changes nothing: it does no harm to repeat it.

A node that has lost its disk needs no init. It joins its cluster by itself.`
	c.Exec = withTarget(node, func(ctx context.Context, t connect.Target) error {
		return t.Explain(initCluster(ctx, t, a.Stdout))
	})
	return c
}

// initCluster asks a node to found the cluster, and prints its answer.
func initCluster(ctx context.Context, t connect.Target, w io.Writer) error {
	client := t.Client(initTimeout)
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, initTimeout)
	defer cancel()
	said, err := client.Do(ctx, "DCLUSTER", "INIT").Text()
	if err != nil {
		if why, ok := strings.CutPrefix(err.Error(), "ERR "); ok {
			return errors.New(why)
		}
		return err
	}
	fmt.Fprintln(w, said)
	return nil
}

// Init founds a cluster through the node t, unless the cluster exists.
func Init(ctx context.Context, t connect.Target) error {
	return initCluster(ctx, t, io.Discard)
}
