//go:build !linux

package local

import "syscall"

// childAttr keeps the terminal's Ctrl-C from the child, because the parent already tells it
// to stop.
func childAttr() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true}
}
