package blackbox

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/resp/fidelity"
)

// TestMovingFromRedis runs the program that docs/guide/moving-from-redis.md shows.
func TestMovingFromRedis(t *testing.T) {
	t.Parallel()
	dial := startRealRedis(t, fidelity.Needs{})
	conn, err := dial()
	if err != nil {
		t.Fatal(err)
	}
	socket := conn.RemoteAddr().String()
	conn.Close()
	old := redis.NewClient(&redis.Options{Network: "unix", Addr: socket})
	defer old.Close()
	ctx := t.Context()
	for _, err := range []error{
		old.Set(ctx, "name", "ann", 0).Err(), old.Set(ctx, "session", "x", time.Hour).Err(), old.SAdd(ctx, "tags", "a", "b").Err(),
		old.HSet(ctx, "user", "name", "ann", "age", 42).Err(), old.RPush(ctx, "queue", "a", "b", "a").Err(),
		old.ZAdd(ctx, "scores", redis.Z{Score: 1.5, Member: "ann"}).Err(),
		old.XAdd(ctx, &redis.XAddArgs{Stream: "events", Values: []string{"user", "ann"}}).Err(),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	c := startCluster(t, 1)
	for _, b := range blocks(t, "docs/guide/moving-from-redis.md") {
		b.code = strings.ReplaceAll(b.code, "redis://localhost:6379", "unix://"+socket)
		for range 2 { // it can be repeated
			if got := b.run(t, c); got != b.prints {
				t.Errorf("docs/guide/moving-from-redis.md:%d prints\n%s\nand the document says\n%s", b.line, got, b.prints)
			}
		}
	}
	node := c.nodes[0].rdb()
	if got := node.Get(ctx, "name").Val(); got != "ann" || node.TTL(ctx, "name").Val() != -1 {
		t.Errorf("name = %q", got)
	}
	if left := node.TTL(ctx, "session").Val(); left < 50*time.Minute || left > time.Hour {
		t.Errorf("the session expires in %v, not in an hour", left)
	}
	if got := node.SCard(ctx, "tags").Val(); got != 2 {
		t.Errorf("tags has %d members", got)
	}
	if got := node.LRange(ctx, "queue", 0, -1).Val(); strings.Join(got, " ") != "a b a" {
		t.Errorf("queue = %q", got)
	}
	if got := node.ZScore(ctx, "scores", "ann").Val(); got != 1.5 {
		t.Errorf("the score is %v", got)
	}
	if got := node.XRange(ctx, "events", "-", "+").Val(); len(got) != 1 || got[0].Values["user"] != "ann" {
		t.Errorf("events = %v", got)
	}
	if got := node.HGetAll(ctx, "user").Val(); got["age"] != "42" || len(got) != 2 {
		t.Errorf("user = %v", got)
	}
}

// TestServeRedisConf starts a node with the file that Debian's redis-server has, where it is
// installed, and with one that Redis would write itself.
func TestServeRedisConf(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "redis.conf")
	text, err := os.ReadFile("/etc/redis/redis.conf")
	if err != nil {
		text = []byte("bind 127.0.0.1 -::1\ndaemonize yes\nsave 3600 1 300 100\nsupervised systemd\n")
	}
	if err := os.WriteFile(file, append(text, "\nrequirepass \"a b\"\nmaxclients 77\ntimeout 100"...), 0o600); err != nil {
		t.Fatal(err)
	}
	socket := filepath.Join(t.TempDir(), "s")
	s := newServer(t, "n1", freePorts(t, 1), "--config", file, "--unixsocket", socket)
	s.pass = "a b"
	for _, want := range []string{"100", "200"} { // the second start reads what CONFIG REWRITE wrote
		s.start()
		eventually(t, "it serves", func() error { return s.sees(1) })
		got := s.rdb().ConfigGet(t.Context(), "*").Val()
		if got["timeout"] != want || got["maxclients"] != "77" || got["dir"] != s.dataDir() {
			t.Errorf("timeout %s, maxclients %s, dir %s", got["timeout"], got["maxclients"], got["dir"])
		}
		if s.do("CONFIG", "SET", "timeout", "200") != "OK" || s.do("CONFIG", "REWRITE") != "OK" {
			t.Error("CONFIG REWRITE fails")
		}
		local := redis.NewClient(&redis.Options{Network: "unix", Addr: socket, Password: s.pass})
		if err := local.Ping(t.Context()).Err(); err != nil {
			t.Error(err)
		}
		local.Close()
		s.terminate()
	}
}
