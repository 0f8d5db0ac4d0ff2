//go:build !linux

package process

import "os/exec"

// DieWithParent has no effect: only Linux can kill a command when its parent ends.
func DieWithParent(*exec.Cmd) {}
