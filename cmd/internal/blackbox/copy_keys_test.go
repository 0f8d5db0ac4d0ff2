package blackbox

import (
	"errors"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// copyTools is a folder with copy_keys.py, as the manual prints it.
type copyTools struct {
	t           *testing.T
	dir, python string
}

func saveCopyTools(t *testing.T) copyTools {
	t.Helper()
	needClient(t, "redis-server", "--version")
	tools := copyTools{t, t.TempDir(), needClient(t, "/usr/bin/python3", "-c", "import redis")}
	code := blocks(t, "docs/guide/moving-from-redis.md")[0].code
	if err := os.WriteFile(filepath.Join(tools.dir, "copy_keys.py"), []byte(code), 0o600); err != nil {
		t.Fatal(err)
	}
	return tools
}

func (c copyTools) run(program string, args ...string) outcome {
	c.t.Helper()
	cmd := exec.CommandContext(c.t.Context(), program, args...)
	cmd.Dir, cmd.Env = c.dir, append(os.Environ(), "PATH="+filepath.Dir(c.python)+":"+os.Getenv("PATH"))
	var stdout, stderr strings.Builder
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	if err, exit := cmd.Run(), (*exec.ExitError)(nil); err != nil && !errors.As(err, &exit) {
		c.t.Fatal(err)
	}
	return outcome{stdout.String(), stderr.String(), cmd.ProcessState.ExitCode()}
}

func (c copyTools) copyKeys(source, target string) outcome {
	return c.run(c.python, "copy_keys.py", source, target)
}

func (s *server) url() string { return "redis://" + s.addr() }

// proxyTo returns the URL of a TCP proxy in front of a node.
func proxyTo(t *testing.T, s *server) string {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	t.Cleanup(func() { ln.Close(); running.Wait() })
	forward := func(to, from net.Conn) {
		defer to.Close()
		io.Copy(to, from)
	}
	running.Go(func() {
		for client, err := ln.Accept(); err == nil; client, err = ln.Accept() {
			node, err := net.Dial("tcp", s.addr())
			if err != nil {
				client.Close()
				continue
			}
			running.Go(func() { forward(node, client) })
			running.Go(func() { forward(client, node) })
		}
	})
	return "redis://" + ln.Addr().String()
}

// TestCopyKeysFailsLoudly: a copy that would be harmful is refused, and one that is incomplete says so.
func TestCopyKeysFailsLoudly(t *testing.T) {
	t.Parallel()
	tools, c := saveCopyTools(t), startCluster(t, 2)
	n1, small := c.n(1), startCluster(t, 1, "--max-value", "1MiB", "--databases", "2").n(1)
	n1.do("SET", "fits", "v")
	wantFailure(t, "onto itself", tools.copyKeys(n1.url(), n1.url()), "the same server or cluster")
	wantFailure(t, "onto another node, through a proxy", tools.copyKeys(n1.url(), proxyTo(t, c.n(2))), "the same server or cluster")
	wantFailure(t, "of one node's slots", tools.copyKeys("redis://"+n1.clusterAddr(), small.url()), "only a part")

	n1.do("SET", "large", strings.Repeat("x", 2<<20))
	wantFailure(t, "with a value that is too large", tools.copyKeys(n1.url(), small.url()), "INCOMPLETE", "b'large' of database 0 is NOT copied")
	n1.do("DEL", "large")
	if err := n1.database(5).Set(t.Context(), "k", "v", 0).Err(); err != nil {
		t.Fatal(err)
	}
	wantFailure(t, "with a database that the target lacks", tools.copyKeys(n1.url(), small.url()), "INCOMPLETE", "DB index")
	if small.do("GET", "fits") != "v" {
		t.Error("the keys that could be copied were not")
	}
}
