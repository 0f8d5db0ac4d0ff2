package sandbox

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/dynaring/dynaring/cmd/internal/dist/image"
	"github.com/dynaring/dynaring/cmd/internal/netlab"
)

// Spec is what a container engine is told besides the image.
type Spec struct {
	Hostname     string
	Addr         string   // that of an earlier container; empty: a new one
	Entrypoint   []string // nil: the image's
	Args         []string // nil: the image's, unless Entrypoint is set
	Env          []string // NAME=VALUE, over the image's
	Search       []string // the search domains of resolv.conf
	Mounts       []Mount
	ReadOnlyRoot bool
}

// Mount shows a file or directory of the machine in a container.
type Mount struct {
	Source, Target string
	ReadOnly       bool
}

// NewVolume returns an empty directory that the image's user can write.
func NewVolume(t testing.TB) string {
	t.Helper()
	dir := t.TempDir()
	check(t, os.Chown(dir, image.User, image.User))
	return dir
}

// Container is a file system, an address and at most one main process.
type Container struct {
	spec    Spec // with the image's defaults filled in
	host    *netlab.Host
	root    string
	workDir string
	logFile string
	main    *process // the latest; nil before Start
}

// process is one run of a container's entrypoint.
type process struct {
	cmd   *exec.Cmd
	ended chan struct{}
}

// Create returns a container that is not started yet. It is killed when the test ends, and its log
// is printed if the test has failed.
func (n *Network) Create(t testing.TB, spec Spec) *Container {
	t.Helper()
	if spec.Entrypoint == nil {
		spec.Entrypoint = n.config.Entrypoint
		if spec.Args == nil {
			spec.Args = n.config.Cmd
		}
	}
	spec.Env = slices.Concat(n.config.Env, []string{"HOSTNAME=" + spec.Hostname}, spec.Env)
	host, err := n.chooseHost(spec.Addr)
	check(t, err)
	dir := t.TempDir()
	c := &Container{
		spec: spec, host: host, workDir: n.config.WorkingDir,
		root: filepath.Join(dir, "root"), logFile: filepath.Join(dir, "log"),
	}
	if out, err := exec.Command("cp", "--archive", "--link", n.files, c.root).CombinedOutput(); err != nil {
		t.Fatalf("copying the image: %v: %s", err, out)
	}
	check(t, c.writeResolverFiles(n.gateway.Addr()))
	check(t, host.Do(c.mountAll))
	t.Cleanup(func() {
		c.Kill()
		if t.Failed() {
			t.Logf("the log of %s at %s:\n%s", spec.Hostname, c.Addr(), c.Log())
		}
	})
	return c
}

func (c *Container) writeResolverFiles(nameserver string) error {
	hosts := fmt.Sprintf("127.0.0.1 localhost\n%s %s\n", c.Addr(), c.spec.Hostname)
	resolver := "nameserver " + nameserver + "\n"
	if len(c.spec.Search) > 0 {
		resolver += "search " + strings.Join(c.spec.Search, " ") + "\noptions ndots:5\n"
	}
	return errors.Join(
		os.WriteFile(filepath.Join(c.root, "etc/hosts"), []byte(hosts), 0o644),
		os.WriteFile(filepath.Join(c.root, "etc/resolv.conf"), []byte(resolver), 0o644),
	)
}

// mountAll must run in the host's mount namespace.
func (c *Container) mountAll() error {
	mounts := append([]Mount{{Source: c.root, Target: "/"}, {Source: "/proc", Target: "/proc"}}, c.spec.Mounts...)
	for _, m := range mounts {
		target := filepath.Join(c.root, m.Target)
		if err := errors.Join(createMountPoint(m.Source, target), bindMount(m.Source, target)); err != nil {
			return fmt.Errorf("mounting %s: %w", m.Target, err)
		}
	}
	// Last, because a mount point may lie in another mount.
	mounts[0].ReadOnly = c.spec.ReadOnlyRoot
	for _, m := range mounts {
		if !m.ReadOnly {
			continue
		}
		if err := remountReadOnly(filepath.Join(c.root, m.Target)); err != nil {
			return fmt.Errorf("making %s read-only: %w", m.Target, err)
		}
	}
	return nil
}

// createMountPoint creates a file or a directory, as the source is one.
func createMountPoint(source, target string) error {
	if _, err := os.Stat(target); err == nil {
		return nil
	}
	info, err := os.Stat(source)
	if err != nil {
		return err
	}
	if info.IsDir() {
		return os.MkdirAll(target, 0o755)
	}
	return errors.Join(os.MkdirAll(filepath.Dir(target), 0o755), os.WriteFile(target, nil, 0o644))
}

// Addr returns the container's IP address.
func (c *Container) Addr() string { return c.host.Addr() }

// newCommand returns a command for runCommand.
func (c *Container) newCommand(ctx context.Context, argv []string) *exec.Cmd {
	path := argv[0]
	if !strings.Contains(path, "/") {
		path = "/usr/bin/" + path // the image's PATH
	}
	cmd := exec.CommandContext(ctx, path, argv[1:]...)
	cmd.Dir, cmd.Env = c.workDir, c.spec.Env
	return cmd
}

// runCommand runs a command in the container, calls started, and waits until the command ends.
func (c *Container) runCommand(cmd *exec.Cmd, started func()) error {
	return c.host.Do(func() error {
		if err := confine(cmd, c.root, c.spec.Hostname); err != nil {
			return err
		}
		if err := cmd.Start(); err != nil {
			return err
		}
		started()
		return cmd.Wait() // on this thread, whose end kills the command
	})
}

// Start starts the entrypoint. After that has ended, Start restarts it.
func (c *Container) Start(t testing.TB) {
	t.Helper()
	log, err := os.OpenFile(c.logFile, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	check(t, err)
	defer log.Close()
	argv := slices.Concat(c.spec.Entrypoint, c.spec.Args)
	p := &process{cmd: c.newCommand(context.Background(), argv), ended: make(chan struct{})}
	p.cmd.Stdout, p.cmd.Stderr = log, log
	started, result := make(chan struct{}), make(chan error, 1)
	go func() {
		defer close(p.ended)
		result <- c.runCommand(p.cmd, func() { close(started) })
	}()
	select {
	case <-started:
	case err := <-result:
		if p.cmd.Process == nil {
			t.Fatalf("starting %s: %v", c.spec.Hostname, err)
		}
	}
	c.main = p
}

// Exec runs another command in the container, and returns its stdout and stderr.
func (c *Container) Exec(ctx context.Context, argv ...string) (string, error) {
	var output strings.Builder
	cmd := c.newCommand(ctx, argv)
	cmd.Stdout, cmd.Stderr = &output, &output
	err := c.runCommand(cmd, func() {})
	return output.String(), err
}

// Wait returns the exit code of the main process, which is -1 if a signal has ended it.
func (c *Container) Wait() int {
	<-c.main.ended
	return c.main.cmd.ProcessState.ExitCode()
}

// Stop sends SIGTERM, and waits.
func (c *Container) Stop() int {
	c.main.cmd.Process.Signal(syscall.SIGTERM) // fails only if the process has ended
	return c.Wait()
}

// Kill ends the main process with SIGKILL, if it runs.
func (c *Container) Kill() {
	if c.main != nil {
		c.main.cmd.Process.Kill()
		c.Wait()
	}
}

// Log returns what all runs of the main process have printed.
func (c *Container) Log() string {
	log, _ := os.ReadFile(c.logFile) // missing before Start
	return string(log)
}
