package blackbox

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
)

// saveText writes a file that a node reads.
func saveText(t *testing.T, file, text string) {
	t.Helper()
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// awaitLogin waits until AUTH with a user and a password answers want.
func (s *server) awaitLogin(user, password, want string) {
	s.t.Helper()
	eventually(s.t, fmt.Sprintf("%s answers %s to %s", s.name, want, user), func() error {
		client := redis.NewClient(&redis.Options{Addr: s.addr(), MaxRetries: -1, DialerRetries: 1})
		defer client.Close()
		if got := fmt.Sprint(client.Do(s.t.Context(), "AUTH", user, password).Result()); !strings.Contains(got, want) {
			return fmt.Errorf("it answers %s", got)
		}
		return nil
	})
}

// awaitLogged waits until the node's log has a text.
func (s *server) awaitLogged(text string) {
	s.t.Helper()
	eventually(s.t, s.name+"'s log", func() error { return localCluster{s}.says(text) })
}

// awaitStatus waits until `cluster status` ends with a code, and says a text.
func (s *server) awaitStatus(code int, text string) {
	s.t.Helper()
	eventually(s.t, "cluster status says "+text, func() error {
		if o := dynaring(s.t, "cluster", "status", "-a", s.addr(), "--pass", s.pass); o.code != code || !strings.Contains(o.stdout, text) {
			return fmt.Errorf("%v", o)
		}
		return nil
	})
}

// followAdvice runs a command that a finding names, and waits until all is well.
func (s *server) followAdvice(finding, command, subcommand string) {
	s.t.Helper()
	s.awaitStatus(3, finding)
	s.awaitStatus(3, "run "+command+" "+subcommand)
	s.do(command, subcommand)
	s.awaitStatus(0, "All is well")
}

// restartWithUsers restarts a node whose ACL file is users.acl.
func (s *server) restartWithUsers(text string) {
	s.t.Helper()
	s.terminate()
	saveText(s.t, filepath.Join(s.dir, "users.acl"), text)
	s.start()
}

// TestACLFile follows three nodes, each with its own copy of an ACL file: the seed, a new disk with
// an outdated file, SIGHUP, ACL SAVE, ACL LOAD, restarts with changed files, and new disks with an old one.
func TestACLFile(t *testing.T) {
	t.Parallel()
	const users = "\ufeff# saved on Windows\r\nuser ann on >s3cret-a ~* +@all\r\nuser bob on >s3cret-b ~* +@all\r\n"
	c := newCluster(t, 3, "--aclfile", "users.acl", "--requirepass", "s3cret-node")
	file := func(i int) string { return filepath.Join(c.n(i).dir, "users.acl") }
	for i := range c.nodes {
		saveText(t, file(i+1), users)
	}
	c.found()
	c.n(1).do("ACL", "DELUSER", "bob")
	c.n(2).awaitLogin("bob", "s3cret-b", "WRONGPASS")

	c.n(2).terminate()
	if err := os.RemoveAll(c.n(2).dataDir()); err != nil {
		t.Fatal(err)
	}
	before := strings.Count(c.n(2).log(), "users=bob\n")
	c.n(2).start()
	c.waitReady()
	eventually(t, "n2 warns that its file has bob", func() error {
		if strings.Count(c.n(2).log(), "users=bob\n") == before {
			return os.ErrNotExist
		}
		return nil
	})
	saveText(t, file(2), "user bob on >s3cret-b\n")
	c.n(2).hangUp("users=ann,bob\n")
	c.n(2).awaitLogin("bob", "s3cret-b", "WRONGPASS")
	c.n(1).awaitStatus(3, "the ACL file at n2 is not applied: it has changed since the node's start")

	c.n(1).do("ACL", "SAVE")
	saved, err := os.ReadFile(file(1))
	hash := func(password string) string { return fmt.Sprintf("#%x", sha256.Sum256([]byte(password))) }
	if text := string(saved); err != nil || !strings.Contains(text, hash("s3cret-a")) || !strings.Contains(text, hash("s3cret-node")) || strings.Contains(text, "bob") {
		t.Errorf("ACL SAVE has written %q, %v", text, err)
	}
	saveText(t, file(1), "user cy on >s3cret-c +@all\nuser dee on >s3cret d\n")
	if _, err := c.n(1).try("ACL", "LOAD"); !strings.HasPrefix(fmt.Sprint(err), "ERR users.acl:2: ") {
		t.Errorf("ACL LOAD of a wrong file: %v", err)
	}
	c.n(1).awaitLogin("ann", "s3cret-a", "OK")
	const loaded = "user cy on >s3cret-c +ping\n"
	for i := range c.nodes {
		saveText(t, file(i+1), loaded)
	}
	c.n(1).do("ACL", "LOAD")
	c.n(3).awaitLogin("cy", "s3cret-c", "OK")
	c.n(3).awaitLogin("ann", "s3cret-a", "WRONGPASS")
	c.n(1).awaitStatus(0, "All is well")

	c.n(3).restartWithUsers("user cy on >s3cret-new +ping\n")
	c.n(1).awaitLogin("cy", "s3cret-c", "WRONGPASS")
	c.n(1).awaitStatus(0, "All is well")
	c.n(3).restartWithUsers("user default on nopass ~* &* +@all\n")
	if code, last := c.n(3).wait(), lastLine(c.n(3).log()); code != 1 || !strings.Contains(last, "users.acl: it defines no users") {
		t.Errorf("a node with an emptied file ends with exit code %d and %q", code, last)
	}
	onNewDisk := func() {
		c.wipe(c.n(3))
		saveText(t, file(3), loaded)
		c.n(3).start()
	}
	onNewDisk()
	c.n(1).awaitStatus(3, "the ACL file at n3 is not applied: it was applied before")
	c.n(3).awaitLogin("cy", "s3cret-new", "OK")
	c.n(3).followAdvice("the ACL file at n3 is not applied", "ACL", "SAVE")
	c.n(3).terminate()
	onNewDisk()
	c.n(3).followAdvice("the ACL file at n3 is not applied", "ACL", "LOAD")
	c.n(1).awaitLogin("cy", "s3cret-c", "OK")
	c.n(1).awaitLogin("default", "guess", "WRONGPASS")
	for _, s := range c.nodes {
		if strings.Contains(s.log(), "s3cret") {
			t.Errorf("%s has logged a password", s.name)
		}
	}
}

// TestDifferentFilesSeedOnce: of nodes that start together with different users, one seeds the
// cluster, and the others say so.
func TestDifferentFilesSeedOnce(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	for _, s := range c.nodes {
		s.args = append(s.args, "--acl-user", s.name+" on nopass")
	}
	c.found()
	eventually(t, "the nodes agree, and two have warned", func() error {
		lists, warned := map[string]bool{}, 0
		for _, s := range c.nodes {
			lists[fmt.Sprint(s.try("ACL", "USERS"))] = true
			warned += strings.Count(s.log(), "the cluster wins")
		}
		if len(lists) != 1 || warned != 2 {
			return fmt.Errorf("%v, %d warnings", lists, warned)
		}
		return nil
	})
}

// TestUserLinesOfRedisConf: the line that Valkey generates for the default user does not keep an old
// requirepass valid. A rescue password ends a lock-out, and leaves nothing behind.
func TestUserLinesOfRedisConf(t *testing.T) {
	t.Parallel()
	s := newServer(t, "n1", freePorts(t, 1), "--config", "redis.conf")
	file := filepath.Join(s.dir, "redis.conf")
	generated := fmt.Sprintf("user default on #%x ~* &* alldbs +@all\n", sha256.Sum256([]byte("old")))
	saveText(t, file, generated+"requirepass old\n")
	s.start()
	s.wantReady("ok", "")
	saveText(t, file, generated+"requirepass new\n")
	s.hangUp("SIGHUP: the settings were reloaded")
	s.awaitLogin("default", "old", "WRONGPASS")

	s.pass = "new"
	s.do("ACL", "SETUSER", "default", "off")
	s.awaitLogin("default", "new", "WRONGPASS")
	saveText(t, file, "user ops on >o +@all\nrescue-password s3cret\n")
	s.hangUp("SIGHUP: the settings were reloaded")
	s.awaitLogin("ops", "o", "WRONGPASS")
	s.awaitLogin("rescue", "guess", "WRONGPASS")
	client := redis.NewClient(&redis.Options{Addr: s.addr(), Username: "rescue", Password: "s3cret", MaxRetries: -1})
	defer client.Close()
	rescue := client.Conn()
	defer rescue.Close()
	if err := rescue.Do(t.Context(), "ACL", "LOAD").Err(); err != nil {
		t.Fatal(err)
	}
	s.awaitLogin("ops", "o", "OK")
	if got := fmt.Sprint(rescue.Do(t.Context(), "ACL", "USERS").Result()); got != "[default ops] <nil>" {
		t.Errorf("ACL USERS answers %s", got)
	}
	saveText(t, file, "user ops on >o +@all\n")
	s.hangUp("SIGHUP: the settings were reloaded")
	s.awaitLogin("rescue", "s3cret", "WRONGPASS")
	if err := rescue.Ping(t.Context()).Err(); err == nil {
		t.Error("the connection of rescue is still open")
	}
	if log := s.log(); strings.Contains(log, "s3cret") || !strings.Contains(log, "--rescue-password is set") {
		t.Error("the log has the password, or no warning")
	}
}
