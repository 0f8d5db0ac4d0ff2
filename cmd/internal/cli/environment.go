package cli

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/peterbourgon/ff/v3/ffcli"
)

// EnvPrefix stands before a flag's name in the environment: --data-dir is
// DYNARING_DATA_DIR.
const EnvPrefix = "DYNARING"

// EnvName returns the environment variable of a flag.
func EnvName(flagName string) string {
	return EnvPrefix + "_" + strings.ToUpper(strings.ReplaceAll(flagName, "-", "_"))
}

// foreignVariables matches variables that have our prefix but are not flags: those of this project's
// tests, and those that Docker and Kubernetes make for a service called dynaring.
var foreignVariables = regexp.MustCompile(`^` + EnvPrefix + `_(TEST_.*|(.*_)?(SERVICE_HOST|SERVICE_PORT(_.*)?|PORT(_\d+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?)?))$`)

// RejectUnknownVariables makes every command that reads the environment refuse variables that
// belong to no command, as it refuses unknown flags. Variables of other commands are
// allowed, because one shell may set those of several commands.
func RejectUnknownVariables(root *ffcli.Command) {
	var known []string
	walk(root, func(c *ffcli.Command) {
		c.FlagSet.VisitAll(func(f *flag.Flag) { known = append(known, EnvName(f.Name)) })
	})
	walk(root, func(c *ffcli.Command) {
		if len(c.Options) == 0 {
			return
		}
		exec := c.Exec
		c.Exec = func(ctx context.Context, args []string) error {
			if err := unknownVariables(os.Environ(), known); err != nil {
				return err
			}
			return exec(ctx, args)
		}
	})
}

func walk(c *ffcli.Command, do func(*ffcli.Command)) {
	do(c)
	for _, sub := range c.Subcommands {
		walk(sub, do)
	}
}

func unknownVariables(env, known []string) error {
	var errs []error
	for _, line := range env {
		name, _, _ := strings.Cut(line, "=")
		rest, ours := strings.CutPrefix(name, EnvPrefix+"_")
		if !ours || slices.Contains(known, name) || foreignVariables.MatchString(name) {
			continue
		}
		flagName := strings.ToLower(strings.ReplaceAll(rest, "_", "-"))
		errs = append(errs, fmt.Errorf("the environment has %s, and there is no flag --%s: correct the name, or unset it", name, flagName))
	}
	return errors.Join(errs...)
}
