//go:build !linux

package sandbox

import (
	"errors"
	"os/exec"
)

// NewNetwork skips the test before any of these is called.

func confine(*exec.Cmd, string, string) error { return errors.ErrUnsupported }
func bindMount(string, string) error          { return errors.ErrUnsupported }
func remountReadOnly(string) error            { return errors.ErrUnsupported }
