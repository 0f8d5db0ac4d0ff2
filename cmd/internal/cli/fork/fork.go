package fork

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"

	"github.com/peterbourgon/ff/v3/ffcli"

	"github.com/dynaring/dynaring/cmd/internal/node/identity"
	"github.com/dynaring/dynaring/ring/gossip"
)

// Command returns `dynaring fork`.
func Command(stdout io.Writer) *ffcli.Command {
	return &ffcli.Command{
		Name:       "fork",
		ShortUsage: "dynaring fork WORD DATA-DIR…",
		ShortHelp:  "Turn copied data directories into a separate cluster.",
		LongHelp: `Copies belong to the cluster that they come from, and do not start while it runs. This makes
them a cluster of their own, with the same data: for staging, or to look into a backup. Copy the data
directory of each node after a clean stop, and run this for all copies, with the same word, which is to
be new: copies that are forked with one word belong together. The originals are not changed. Then start the copies under their old names, each with --join and the
addresses of the others:

  dynaring fork staging /copies/n1 /copies/n2 /copies/n3`,
		FlagSet: flag.NewFlagSet("dynaring fork", flag.ContinueOnError),
		Exec: func(_ context.Context, args []string) error {
			if len(args) < 2 {
				return errors.New("name a word for the new cluster, and the copied data directories: dynaring fork staging /copies/n1 /copies/n2 /copies/n3")
			}
			for _, dir := range args[1:] { // before anything is changed
				if _, err := os.Stat(dir); err != nil {
					return fmt.Errorf("there is no data directory %s", dir)
				}
			}
			for _, dir := range args[1:] {
				cluster, err := identity.Fork(dir, args[0])
				if errors.Is(err, gossip.ErrNotJoined) {
					return fmt.Errorf("%s is not the data directory of a member: there is nothing to fork", dir)
				}
				if err != nil {
					return err
				}
				fmt.Fprintf(stdout, "%s belongs to the cluster %016x from now on\n", dir, cluster)
			}
			return nil
		},
	}
}
