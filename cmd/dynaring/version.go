package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"runtime"
	"runtime/debug"

	"github.com/peterbourgon/ff/v3/ffcli"

	"github.com/dynaring/dynaring/cmd/internal/cli"
)

// version is set by the linker: -X main.version=….
var version = ""

// currentVersion returns what the binary was built from.
func currentVersion() string {
	if version != "" {
		return version
	}
	if info, ok := debug.ReadBuildInfo(); ok && info.Main.Version != "" && info.Main.Version != "(devel)" {
		return info.Main.Version
	}
	return "devel"
}

func versionCommand(stdout io.Writer) *ffcli.Command {
	return &ffcli.Command{
		Name:       "version",
		ShortUsage: "dynaring version",
		ShortHelp:  "Print the version.",
		FlagSet:    flag.NewFlagSet("dynaring version", flag.ContinueOnError),
		Exec: func(_ context.Context, args []string) error {
			if err := cli.NoArgs(args); err != nil {
				return err
			}
			fmt.Fprintf(stdout, "dynaring %s (%s, %s/%s)\n", currentVersion(), runtime.Version(), runtime.GOOS, runtime.GOARCH)
			return nil
		},
	}
}
