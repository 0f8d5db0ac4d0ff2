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
	"github.com/dynaring/dynaring/resp/admin"
)

// CheckCommand returns `dynaring check`.
func CheckCommand(stdout io.Writer) *ffcli.Command {
	var s settings.Settings
	flags := flag.NewFlagSet("dynaring check", flag.ContinueOnError)
	s.Register(flags)
	skipMissing := flags.Bool("skip-missing-files", false, "accept that certificates or a file of users are not on this machine")
	return &ffcli.Command{
		Name:       "check",
		ShortUsage: "dynaring check [FILE] [--skip-missing-files] [flags of serve]",
		ShortHelp:  "Say whether serve would accept some settings, and start nothing.",
		LongHelp: `It reads the flags, the environment and FILE as serve does, and exits with 0 or 1.
It opens neither a port nor the data directory, so it can run beside the node.`,
		FlagSet: flags,
		Options: s.Sources(flags),
		UsageFunc: func(c *ffcli.Command) string {
			return cli.UsageText(c, append([]cli.FlagGroup{{Title: "The check", Flags: []string{"skip-missing-files"}}}, settings.Groups...))
		},
		Exec: func(_ context.Context, args []string) error {
			if err := cli.NoArgs(args); err != nil {
				return err
			}
			s.Resolve(flags)
			if _, err := os.Stat(s.Node.Users.File); *skipMissing && errors.Is(err, fs.ErrNotExist) {
				s.Node.Users.File = ""
			}
			err := errors.Join(s.Node.Validate(), admin.CheckParameters(s.Node.GivenParameters()))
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
