package browser

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/storage/testenv"
)

const (
	// waitLimit bounds every wait. It is long enough for an overloaded machine.
	waitLimit = 2 * time.Minute
	pollEvery = 100 * time.Millisecond
)

// The paths of the programs. chromium is empty if none is installed.
var dynaring, chromium string

func TestMain(m *testing.M) {
	redis.SetLogger(silent{})
	if err := runTests(m); err != nil {
		fmt.Fprintln(os.Stderr, "browser:", err)
		os.Exit(1)
	}
}

func runTests(m *testing.M) error {
	for _, name := range []string{"chromium", "google-chrome"} {
		if path, err := (testenv.Program{Name: name}).Find(); err == nil && chromium == "" {
			chromium = path
		}
	}
	dir, err := os.MkdirTemp("", "browser-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if chromium != "" {
		dynaring = filepath.Join(dir, "node-under-test")
		build := exec.Command("go", "-C", "../../..", "build", "-pgo=off", "-ldflags", "-w", "-o", dynaring, "./cmd/dynaring")
		if out, err := build.CombinedOutput(); err != nil {
			return fmt.Errorf("go build: %w\n%s", err, out)
		}
	}
	m.Run()
	return nil
}

// silent drops what go-redis prints about nodes that are down on purpose.
type silent struct{}

func (silent) Printf(context.Context, string, ...any) {}

// eventually waits until check returns nil.
func eventually(t *testing.T, what string, check func() error) {
	t.Helper()
	deadline := time.Now().Add(waitLimit)
	for err := check(); err != nil; err = check() {
		if time.Now().After(deadline) {
			t.Fatalf("waited %v until %s: %v", waitLimit, what, err)
		}
		time.Sleep(pollEvery)
	}
}
