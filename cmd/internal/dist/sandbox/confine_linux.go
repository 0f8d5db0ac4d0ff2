package sandbox

import (
	"os/exec"
	"syscall"

	"github.com/dynaring/dynaring/cmd/internal/dist/image"
)

// confine prepares a command to run under a root directory and a host name, as the image's user.
// The calling thread must start the command, and must not be used for anything else afterwards.
func confine(cmd *exec.Cmd, root, hostname string) error {
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Chroot:     root,
		Credential: &syscall.Credential{Uid: image.User, Gid: image.User},
		Pdeathsig:  syscall.SIGKILL,
	}
	if err := syscall.Unshare(syscall.CLONE_NEWUTS); err != nil {
		return err
	}
	return syscall.Sethostname([]byte(hostname))
}

func bindMount(source, target string) error {
	return syscall.Mount(source, target, "", syscall.MS_BIND|syscall.MS_REC, "")
}

func remountReadOnly(target string) error {
	return syscall.Mount("", target, "", syscall.MS_BIND|syscall.MS_REMOUNT|syscall.MS_RDONLY, "")
}
