package browser

import (
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/storage/testenv"
)

// Ports are counted up from a random one, above those of the black-box tests and below the kernel's
// ephemeral range, so that a node can be started again on its own.
var (
	firstPort = 27000 + rand.IntN(5000)
	usedPorts atomic.Int32
)

// freeAddress returns an address on which nothing listens, and that no other test gets.
func freeAddress(t *testing.T) (addr string) {
	eventually(t, "a port is free", func() error {
		addr = fmt.Sprintf("127.0.0.1:%d", firstPort+int(usedPorts.Add(1)))
		ln, err := net.Listen("tcp", addr)
		if err != nil {
			return err
		}
		return ln.Close()
	})
	return addr
}

// node is a dynaring process.
type node struct {
	t       *testing.T
	name    string
	console string // its URL, with the last slash
	dir     string
	args    []string
	cmd     *exec.Cmd // nil: it is not running
	client  *redis.Client
}

// startCluster runs a cluster of the nodes n1, n2 ... until the test ends. It skips the test if
// there is no browser.
func startCluster(t *testing.T, size int, password string, args ...string) []*node {
	if chromium == "" {
		testenv.Need(t, "chromium") // ends the test
	}
	var names, seeds []string
	for i := range size {
		names, seeds = append(names, fmt.Sprint("n", i+1)), append(seeds, freeAddress(t))
	}
	var nodes []*node
	for i, name := range names {
		addr, httpAddr := freeAddress(t), freeAddress(t)
		n := &node{t: t, name: name, console: "http://" + httpAddr + "/", dir: t.TempDir()}
		n.args = append([]string{
			"serve", "--name", name, "--data-dir", filepath.Join(n.dir, "data"), "--timeout", "2s", "--requirepass", password,
			"--addr", addr, "--http-addr", httpAddr, "--gossip-addr", seeds[i], "--peer-addr", freeAddress(t), "--cluster-addr", freeAddress(t),
		}, args...)
		if size > 1 {
			n.args = append(n.args, "--join", strings.Join(seeds, ","), "--first-nodes", strings.Join(names, ","))
		}
		n.client = redis.NewClient(&redis.Options{Addr: addr, Password: password, Protocol: 2, MaxRetries: -1, ReadTimeout: waitLimit})
		t.Cleanup(n.cleanUp)
		n.start()
		nodes = append(nodes, n)
	}
	for _, n := range nodes {
		n.do("DBSIZE")
	}
	return nodes
}

func (n *node) start() {
	log, err := os.OpenFile(filepath.Join(n.dir, "log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		n.t.Fatal(err)
	}
	defer log.Close()
	cmd := exec.Command(dynaring, n.args...)
	cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "DYNARING_") })
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		n.t.Fatal(err)
	}
	n.cmd = cmd
}

// kill sends SIGKILL, and waits for the process to end.
func (n *node) kill() {
	if n.cmd != nil {
		_ = n.cmd.Process.Kill() // it may have ended already
		_ = n.cmd.Wait()         // the error says that it was killed
		n.cmd = nil
	}
}

func (n *node) cleanUp() {
	n.client.Close()
	n.kill()
	if log, err := os.ReadFile(filepath.Join(n.dir, "log")); err == nil && n.t.Failed() {
		n.t.Logf("the log of %s ends with:\n%s", n.name, log[max(0, len(log)-4000):])
	}
}

// do repeats a command until it succeeds, as it may time out on an overloaded machine. So the test
// must hold if the command runs more than once.
func (n *node) do(args ...any) (reply any) {
	n.t.Helper()
	eventually(n.t, fmt.Sprintf("%s runs %v", n.name, args[0]), func() (err error) {
		if reply, err = n.client.Do(n.t.Context(), args...).Result(); err == redis.Nil {
			return nil
		}
		return err
	})
	return reply
}

// heatKeys reads some keys so often that sampling notices them. Whoever waits for that repeats it.
func (n *node) heatKeys(keys ...string) {
	pipe := n.client.Pipeline()
	for range 500 {
		for _, key := range keys {
			pipe.Type(n.t.Context(), key)
		}
	}
	_, _ = pipe.Exec(n.t.Context())
}
