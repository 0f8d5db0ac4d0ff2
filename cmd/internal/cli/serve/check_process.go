package serve

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/dynaring/dynaring/cmd/internal/cli"
)

const processFlag = "running-node"

// checkProcess runs this program's check with the arguments, the environment and the working
// directory of a running `dynaring serve`, which may be of another release. It needs Linux's /proc.
func checkProcess(ctx context.Context, pid int, stdout io.Writer) error {
	proc := filepath.Join("/proc", strconv.Itoa(pid))
	args, errArgs := readNulList(filepath.Join(proc, "cmdline"))
	env, errEnv := readNulList(filepath.Join(proc, "environ"))
	self, errSelf := os.Executable()
	if err := errors.Join(errArgs, errEnv, errSelf); err != nil {
		return fmt.Errorf("--%s %d: %w", processFlag, pid, err)
	}
	if len(args) < 2 || args[1] != "serve" {
		return fmt.Errorf("--%s %d: that process is no dynaring serve", processFlag, pid)
	}
	check := exec.CommandContext(ctx, self, append([]string{"check"}, args[2:]...)...)
	check.Dir, check.Env = filepath.Join(proc, "cwd"), slices.DeleteFunc(env, func(line string) bool { return !isSetting(line) })
	check.Env = append(check.Env, cli.EnvName(rollingFlag)+"=true")
	var findings strings.Builder
	check.Stdout, check.Stderr = stdout, &findings
	err := check.Run()
	if _, refused := errors.AsType[*exec.ExitError](err); refused {
		return errors.New(strings.TrimPrefix(strings.TrimSpace(findings.String()), "dynaring: "))
	}
	return err
}

// isSetting reports whether a line of the environment is a setting of the node. Others, such as LD_PRELOAD,
// must not reach a check that runs as root.
func isSetting(line string) bool {
	name, _, _ := strings.Cut(line, "=")
	return name == "HOME" || strings.HasPrefix(name, "AWS_") || strings.HasPrefix(name, cli.EnvPrefix+"_") && name != cli.EnvName(processFlag)
}

// readNulList reads strings that each end in a zero byte.
func readNulList(file string) ([]string, error) {
	text, err := os.ReadFile(file)
	return strings.Split(strings.TrimSuffix(string(text), "\x00"), "\x00"), err
}
