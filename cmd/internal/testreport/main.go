package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "testreport:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	cmd := exec.Command("go", slices.Concat([]string{"test"}, args, []string{"-json"})...) // -C has to be first
	cmd.Stderr = os.Stderr
	events, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	if err = report(events, os.Stdout); err != nil {
		events.Close() // or go test would wait for a reader
	}
	return errors.Join(err, cmd.Wait())
}
