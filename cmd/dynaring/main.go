package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"runtime"

	"github.com/peterbourgon/ff/v3/ffcli"

	"github.com/dynaring/dynaring/cmd/internal/cli"
	"github.com/dynaring/dynaring/cmd/internal/cli/backup"
	"github.com/dynaring/dynaring/cmd/internal/cli/cluster"
	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy"
	"github.com/dynaring/dynaring/cmd/internal/cli/fork"
	"github.com/dynaring/dynaring/cmd/internal/cli/local"
	"github.com/dynaring/dynaring/cmd/internal/cli/probe"
	"github.com/dynaring/dynaring/cmd/internal/cli/reference"
	"github.com/dynaring/dynaring/cmd/internal/cli/restore"
	"github.com/dynaring/dynaring/cmd/internal/cli/serve"
	"github.com/dynaring/dynaring/cmd/internal/cli/simulate"
)

func main() {
	// The main goroutine keeps its thread: the children of `local` ask the
	// kernel to die with the thread that started them.
	runtime.LockOSThread()
	os.Exit(run(context.Background(), os.Args[1:], os.Stdout, os.Stderr))
}

// run is the whole command: it returns the exit code.
func run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	args = translateAliases(args)
	var usage bytes.Buffer
	root := rootCommand(cli.Output{Stdout: stdout, Stderr: stderr}, args)
	cli.Prepare(root, &usage)
	cli.RejectUnknownVariables(root)
	err := root.ParseAndRun(ctx, moveFlagsFirst(root, args))
	switch {
	case err == nil:
		return 0
	case errors.Is(err, flag.ErrHelp):
		fmt.Fprint(stdout, usage.String())
		return 0
	}
	if code, ok := errors.AsType[cli.ExitCode](err); ok {
		return int(code)
	}
	fmt.Fprintln(stderr, "dynaring: "+cli.Explain(err)+flagAdvice(root, args, err))
	return 1
}

func rootCommand(out cli.Output, args []string) *ffcli.Command {
	root := cli.Group("dynaring", "Amazon's Dynamo as a server that any Redis client can use.",
		serve.Command(out.Stderr, args, currentVersion()),
		serve.CheckCommand(out.Stdout),
		local.Command(out),
		cluster.Command(out),
		probe.Command(out.Stdout),
		backup.Command(out, args),
		restore.Command(out),
		dbcopy.Command(out),
		cli.Group("dynaring ring", "Compare ways to assign the ring to nodes.", simulate.Command(out.Stdout)),
		fork.Command(out.Stdout),
		versionCommand(out.Stdout),
	)
	root.Subcommands = append(root.Subcommands,
		reference.CompletionCommand(out.Stdout, root), reference.ManualCommand(out.Stdout, root, currentVersion()))
	return root
}
