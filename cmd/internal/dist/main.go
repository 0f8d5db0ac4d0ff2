package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/dynaring/dynaring/cmd/internal/dist/release"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Args[1:])
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "dist:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) error {
	var o release.Options
	flags := flag.NewFlagSet("dist", flag.ExitOnError)
	flags.StringVar(&o.Root, "root", ".", "the repository's `directory`")
	flags.StringVar(&o.Version, "version", "", "the `version` to build (default: that in cmd/dynaring/VERSION)")
	platforms := flags.String("platforms", "", "a `list` such as linux/amd64,darwin/arm64 (default: all)")
	out := flags.String("out", "dist", "the `directory` for the release")
	err := flags.Parse(args)
	if err != nil {
		return err
	}
	if o.Platforms, err = release.ParsePlatforms(*platforms); err != nil {
		return err
	}
	r, err := release.Build(ctx, o)
	if err != nil {
		return err
	}
	return writeArtifacts(*out, listArtifacts(r))
}
