package serve

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/peterbourgon/ff/v3/ffcli"

	"github.com/dynaring/dynaring/cmd/internal/cli"
	"github.com/dynaring/dynaring/cmd/internal/cli/settings"
	"github.com/dynaring/dynaring/cmd/internal/node/clusterconfig"
	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/ring/upgrade"
	"github.com/dynaring/dynaring/storage"
)

const rollingFlag = "rolling"

// CheckCommand returns `dynaring check`.
func CheckCommand(stdout io.Writer) *ffcli.Command {
	var s settings.Settings
	flags := flag.NewFlagSet("dynaring check", flag.ContinueOnError)
	s.Register(flags)
	skipMissing := flags.Bool("skip-missing-files", false, "do not fail if certificates or the ACL file are not on this machine")
	rolling := flags.Bool(rollingFlag, false, "also fail if the node's release is too old for a rolling upgrade\n(implied by --"+processFlag+")")
	pid := flags.Int(processFlag, 0, "`PID` take the flags and the environment of this running node (Linux)")
	return &ffcli.Command{
		Name:       "check",
		ShortUsage: "dynaring check [FILE] [--rolling] [--skip-missing-files] [flags of serve]\n  dynaring check --running-node PID",
		ShortHelp:  "Validate the settings of serve, and start nothing.",
		LongHelp: `It reads the flags, the environment and FILE as serve does, and exits with 0 or 1.
It opens no port and changes nothing, so it can run while the node does. Before an upgrade,
run the new release's check on each node.`,
		FlagSet: flags,
		Options: s.Sources(flags),
		UsageFunc: func(c *ffcli.Command) string {
			return cli.UsageText(c, append([]cli.FlagGroup{{Title: "The check", Flags: []string{rollingFlag, "skip-missing-files", processFlag}}}, settings.Groups...))
		},
		Exec: func(ctx context.Context, args []string) error {
			if err := cli.NoArgs(args); err != nil {
				return err
			}
			if *pid != 0 {
				return checkProcess(ctx, *pid, stdout)
			}
			s.Resolve(flags)
			if _, err := os.Stat(s.Node.Users.File); *skipMissing && errors.Is(err, fs.ErrNotExist) {
				s.Node.Users.File = ""
			}
			err := errors.Join(s.Node.Validate(), checkDataDir(s.Node, upgrade.PreviousFormat))
			if *rolling {
				err = errors.Join(err, checkRolling(s.Node, upgrade.PreviousFormat))
			}
			if *skipMissing {
				err = withoutMissingFiles(err)
			}
			if err == nil {
				fmt.Fprintln(stdout, "the settings are valid")
			}
			return err
		},
	}
}

// checkDataDir reports what serve refuses because of the format of the data directory, or because there is none yet.
// previousFormat is the newest format under --compatible-with.
func checkDataDir(c config.Config, previousFormat int) error {
	c, err := c.Complete()
	if err != nil {
		return nil // Validate reports the error
	}
	maxFormat := storage.Format
	if c.HoldsUpgrade() {
		maxFormat = previousFormat
	}
	switch format, err := storage.ReadFormat(c.DataDir, maxFormat); {
	case errors.Is(err, fs.ErrPermission) && !c.HoldsUpgrade() && !c.HasOnlyMaxmemory():
		return nil // the node may run as another user, and no setting depends on the format
	case err != nil:
		return fmt.Errorf("data directory %s: %w", c.DataDir, err)
	case format == 0:
		return c.Users.ValidateForNewNode()
	case c.HasOnlyMaxmemory() && clusterconfig.PredatesMaxmemory(format):
		return clusterconfig.ErrChooseBound // also if the cluster has a max-data already, which the format does not show
	}
	return nil
}

// checkRolling fails for a node that this release could not restart beside its running cluster. The data directory gets
// previousFormat only once all members speak the previous release's protocol. A node without --join may be the only one.
func checkRolling(c config.Config, previousFormat int) error {
	c, err := c.Complete()
	if err != nil || len(c.Join) == 0 {
		return nil // Validate reports the error
	}
	if format, _ := storage.ReadFormat(c.DataDir, storage.Format); format == 0 || format >= previousFormat {
		return nil // checkDataDir reports a directory that cannot be read
	}
	return fmt.Errorf("the cluster is too old for a rolling upgrade to this release: first upgrade all nodes to %s, "+
		"without --compatible-with, or stop all nodes before you start this release", upgrade.PreviousRelease)
}

// withoutMissingFiles returns those of some joined errors that have another cause than a missing file.
func withoutMissingFiles(err error) error {
	joined, isJoined := err.(interface{ Unwrap() []error })
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	} else if !isJoined {
		return nil
	}
	var others []error
	for _, each := range joined.Unwrap() {
		others = append(others, withoutMissingFiles(each))
	}
	return errors.Join(others...)
}
