package process

import (
	"os/exec"
	"syscall"
)

// DieWithParent has the kernel kill a command when this process ends, even if the command is frozen.
func DieWithParent(cmd *exec.Cmd) { cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} }
