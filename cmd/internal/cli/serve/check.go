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

var errTooOldForRolling = fmt.Errorf("the cluster is too old for a rolling upgrade to this release: first upgrade all nodes to %s, "+
	"without --compatible-with, or stop all nodes before you start this release", upgrade.PreviousRelease)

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
			err := errors.Join(s.Node.Validate(), checkDataDir(s.Node, upgrade.PreviousFormat, *rolling))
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
// previousFormat is the newest format under --compatible-with. A directory gets it only once all members speak the
// previous release's protocol, so an older one rules out a rolling upgrade.
func checkDataDir(c config.Config, previousFormat int, rolling bool) error {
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
	case rolling && format < previousFormat && len(c.Join) > 0: // a node without --join may be the only one
		return errTooOldForRolling
	case c.HasOnlyMaxmemory() && clusterconfig.PredatesMaxmemory(format):
		return clusterconfig.ErrChooseBound // also if the cluster has a max-data already, which the format does not show
	}
	return nil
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
