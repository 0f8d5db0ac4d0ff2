package blackbox

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

// binary is the dynaring that the tests run, built once.
var binary string

// root is the repository's folder.
var root string

func TestMain(m *testing.M) {
	redis.SetLogger(silent{})
	os.Exit(runTests(m))
}

// silent drops what go-redis prints about nodes that are down on purpose.
type silent struct{}

func (silent) Printf(context.Context, string, ...any) {}

func runTests(m *testing.M) int {
	dir, err := os.MkdirTemp("", "blackbox-")
	if err == nil {
		defer os.RemoveAll(dir)
		err = errors.Join(liftParallelLimit(), build(dir))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "blackbox:", err)
		return 1
	}
	return m.Run()
}

func build(dir string) error {
	mod, err := exec.Command("go", "env", "GOMOD").Output()
	if err != nil {
		return fmt.Errorf("go env GOMOD: %w", err)
	}
	root = filepath.Dir(strings.TrimSpace(string(mod)))
	binary = filepath.Join(dir, "node-under-test")
	// With the profile, every package would be compiled a second time.
	args := []string{"build", "-pgo=off", "-o", binary, "-ldflags", "-w -X main.version=v0.0.0-blackbox"}
	if raceEnabled {
		args = append(args, "-race")
	}
	cmd := exec.Command("go", append(args, "./cmd/dynaring")...)
	cmd.Dir = root
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("go build: %w\n%s", err, out)
	}
	return nil
}

// needClient returns the path of a client program. If there is none, the test is skipped, or
// fails where all clients have to be installed.
func needClient(t *testing.T, path string, probe ...string) string {
	t.Helper()
	found, err := exec.LookPath(path)
	if err == nil && len(probe) > 0 {
		err = probeOnce(found, probe)
	}
	switch {
	case err == nil:
		return found
	case os.Getenv("DYNARING_TEST_CLIENTS") == "required":
		t.Fatalf("%s %s: %v (make deps installs it)", path, strings.Join(probe, " "), err)
	default:
		t.Skipf("%s is not installed: make deps", path)
	}
	return ""
}

// probes caches a func() error for each check that a client is installed, by command line.
var probes sync.Map

// probeOnce runs a program, unless it has been run with these arguments before: to load a
// client's libraries takes up to a second.
func probeOnce(program string, args []string) error {
	probe, _ := probes.LoadOrStore(fmt.Sprintf("%q %q", program, args), sync.OnceValue(func() error {
		cmd := exec.Command(program, args...)
		cmd.Dir = filepath.Join(root, "testdata", "clients", "js")
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("%w\n%s", err, out)
		}
		return nil
	}))
	return probe.(func() error)()
}

const (
	// waitTimeout bounds every wait for something that must happen.
	waitTimeout = raceSlows * 60 * time.Second
	// pollEvery is the pause between the first checks of a wait. Later pauses are a tenth of
	// the time waited so far, up to pollMost: each check costs time that other tests need.
	pollEvery = 20 * time.Millisecond
	pollMost  = 300 * time.Millisecond
)

// eventually waits until check returns nil.
func eventually(t *testing.T, what string, check func() error) {
	t.Helper()
	begun := time.Now()
	for {
		err := check()
		if err == nil {
			return
		}
		waited := time.Since(begun)
		if waited > waitTimeout {
			t.Fatalf("%s: not after %v: %v", what, waitTimeout, err)
		}
		time.Sleep(min(max(pollEvery, waited/10), pollMost))
	}
}
