package main

import (
	"context"
	_ "embed"
	"flag"
	"fmt"
	"io"
	"regexp"
	"runtime"
	"runtime/debug"
	"strings"

	"github.com/peterbourgon/ff/v3/ffcli"

	"github.com/dynaring/dynaring/cmd/internal/cli"
)

// release is the number of the release that this source belongs to. Packages, image and chart take
// theirs from the same file.
//
//go:embed VERSION
var release string

// version is set by the linker (-X main.version=…), as in `make dist`.
var version = ""

// currentVersion returns what the binary was built from.
func currentVersion() string {
	if version != "" {
		return version
	}
	var module string
	if info, ok := debug.ReadBuildInfo(); ok {
		module = info.Main.Version
	}
	return nameVersion(strings.TrimSpace(release), module)
}

// pseudoVersion matches how the go command names a commit that has no tag.
var pseudoVersion = regexp.MustCompile(`\d{14}-([0-9a-f]{8})[0-9a-f]{4}(\+dirty)?$`)

// nameVersion turns the module's version, as the go command has recorded it, into ours. Only a tag
// gives a plain number: other builds add their commit to the release, as in 0.9.0+44e1fd28.
func nameVersion(release, module string) string {
	if found := pseudoVersion.FindStringSubmatch(module); found != nil {
		return release + "+" + found[1] + strings.Replace(found[2], "+", ".", 1)
	}
	if tag, ok := strings.CutPrefix(module, "v"); ok {
		return tag
	}
	return release + "+devel"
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
