package goclient

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9/logging"

	"github.com/dynaring/dynaring/cmd/internal/test/launch"
)

// root is the repository's folder.
const root = "../../../.."

// programs is the folder into which the tests build.
var programs string

func TestMain(m *testing.M) {
	logging.Disable() // go-redis would report the nodes that are down on purpose
	var err error
	if programs, err = os.MkdirTemp("", "goclient-"); err != nil {
		fmt.Fprintln(os.Stderr, "goclient:", err)
		os.Exit(1)
	}
	defer os.RemoveAll(programs)
	m.Run()
}

var buildNode = sync.OnceValues(func() (string, error) {
	program := filepath.Join(programs, "node-under-test")
	return program, launch.Build(root, program, "")
})

var buildCart = sync.OnceValues(func() (string, error) {
	program := filepath.Join(programs, "cart")
	if out, err := exec.Command("go", "build", "-o", program, "github.com/dynaring/dynaring/siblings/examples/cart").CombinedOutput(); err != nil {
		return "", fmt.Errorf("go build: %w\n%s", err, out)
	}
	return program, nil
})

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// poll has a limit that is long enough for an overloaded machine.
var poll = launch.Poll{Limit: time.Minute, MinPause: 20 * time.Millisecond, MaxPause: 300 * time.Millisecond}

// eventually waits until check returns nil.
func eventually(t *testing.T, what string, check func() error) {
	t.Helper()
	if err := poll.Until(t.Context(), check); err != nil {
		t.Fatalf("%s: %v", what, err)
	}
}
