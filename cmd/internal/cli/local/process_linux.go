package local

import (
	"syscall"

	"github.com/dynaring/dynaring/cmd/internal/cli"
)

// childAttr keeps the terminal's Ctrl-C from the child, because the parent already tells it
// to stop. It also makes the kernel end the child cleanly when the parent is gone.
func childAttr() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: cli.ParentGone}
}
