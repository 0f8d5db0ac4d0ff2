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
	"time"

	"github.com/redis/go-redis/v9"
)

// copyTools is a folder with copy_keys.py and backup.sh, as the manual prints them.
type copyTools struct {
	t           *testing.T
	dir, python string
}

func saveCopyTools(t *testing.T) copyTools {
	t.Helper()
	needClient(t, "redis-server", "--version")
	tools := copyTools{t, t.TempDir(), needClient(t, "/usr/bin/python3", "-c", "import redis")}
	for name, page := range map[string]string{"copy_keys.py": "docs/guide/moving-from-redis.md", "backup.sh": "docs/operate/backup.md"} {
		if err := os.WriteFile(filepath.Join(tools.dir, name), []byte(blocks(t, page)[0].code), 0o600); err != nil {
			t.Fatal(err)
		}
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

func (c copyTools) backUp(s *server) outcome { return c.run("bash", "backup.sh", s.url()) }

func (c copyTools) backups() []string {
	files, _ := filepath.Glob(filepath.Join(c.dir, "backup-*.rdb"))
	return files
}

// load starts a redis-server on a dump, and returns its URL.
func (c copyTools) load(dump string) string {
	c.t.Helper()
	socket := filepath.Join(c.t.TempDir(), "s")
	cmd := exec.CommandContext(c.t.Context(), "redis-server", "--port", "0", "--unixsocket", socket, "--databases", "256", "--save", "",
		"--dir", c.dir, "--dbfilename", filepath.Base(dump))
	if err := cmd.Start(); err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { _ = cmd.Wait() }) // the end of the context has killed it
	client := redis.NewClient(&redis.Options{Network: "unix", Addr: socket})
	defer client.Close()
	eventually(c.t, "redis-server has loaded the backup", func() error { return client.DBSize(c.t.Context()).Err() })
	return "unix://" + socket
}

func (s *server) url() string { return "redis://" + s.addr() }

// database returns a client of one of the node's databases.
func (s *server) database(db int) *redis.Client {
	o := s.options()
	o.DB = db
	client := redis.NewClient(o)
	s.t.Cleanup(func() { client.Close() })
	return client
}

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

func wantFailure(t *testing.T, what string, o outcome, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if o.code != 1 || !strings.Contains(o.stderr, text) {
			t.Errorf("%s: want exit code 1 and %q, got %v", what, text, o)
		}
	}
}

// TestBackup: the manual's backup script saves and restores all databases and the functions. If
// the cluster cannot be read, the script fails and leaves no backup.
func TestBackup(t *testing.T) {
	t.Parallel()
	tools, c, ctx := saveCopyTools(t), startCluster(t, 3), t.Context()
	n1 := c.n(1)
	n1.do("SET", "session", "x", "EX", 3600)
	n1.do("RPUSH", "queue", "a", "b")
	n1.do("FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('one', function() return 1 end)")
	if err := n1.database(15).Set(ctx, "last", "db", 0).Err(); err != nil {
		t.Fatal(err)
	}
	if o := tools.backUp(n1); o.code != 0 || o.stdout != "3 keys are copied\n" || len(tools.backups()) != 1 {
		t.Fatalf("%v\nbackups: %v", o, tools.backups())
	}
	n1.do("FLUSHALL")
	n1.do("FUNCTION", "FLUSH")
	if o := tools.copyKeys(tools.load(tools.backups()[0]), n1.url()); o.code != 0 {
		t.Fatal(o)
	}
	if n1.do("LLEN", "queue") != int64(2) || n1.rdb().TTL(ctx, "session").Val() < time.Minute ||
		n1.database(15).Get(ctx, "last").Val() != "db" || n1.do("FCALL", "one", 0) != int64(1) {
		t.Error("not everything is back")
	}

	if err := os.Remove(tools.backups()[0]); err != nil {
		t.Fatal(err)
	}
	c.n(2).kill()
	c.n(3).kill()
	wantFailure(t, "without a quorum", tools.backUp(n1), "NOQUORUM", "NO BACKUP")
	wantFailure(t, "of a dead node", tools.backUp(c.n(2)), "NO BACKUP")
	if files := tools.backups(); len(files) > 0 {
		t.Errorf("failed backups have left %v", files)
	}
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
