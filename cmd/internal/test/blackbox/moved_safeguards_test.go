package blackbox

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A lone node with min-replicas-to-write says everywhere why it takes no writes, and the advice leaves the safeguard in place.
func TestLoneNodeExplainsNoReplicas(t *testing.T) {
	t.Parallel()
	from, s := startMaster(t), newServer(t, "n1", freePorts(t, 1))
	from.do("SET k v")
	s.takePlaceOfRedis(t.TempDir(), "min-replicas-to-write 1")
	s.start()
	s.awaitStatusText(3, `^Outage: writes get NOREPLICAS at n1: .*add nodes`)
	s.awaitLogged("writes are refused with NOREPLICAS")
	for _, flag := range []string{"--verify", "--follow"} {
		wantFailure(t, flag, dynaring(t, "copy", from.addr, s.addr(), flag), "--redis-config 'min-replicas-to-write 0'")
	}

	s.terminate()
	usual := s.args
	s.args = append(s.args, "--redis-config", "min-replicas-to-write 0")
	s.start()
	s.awaitStatusText(0, `^All is well`)
	wantSummary(t, dynaring(t, "copy", from.addr, s.addr()), "1 key")

	s.terminate()
	s.args = usual
	s.start()
	s.awaitStatusText(3, `^Outage: writes get NOREPLICAS at n1`)
}

func TestRewriteLeavesAFileThatStarts(t *testing.T) {
	t.Parallel()
	s := newServer(t, "n1", freePorts(t, 1))
	s.takePlaceOfRedis(t.TempDir())
	s.start()
	s.firstAnswer("GET", "k")
	s.do("CONFIG", "SET", "min-replicas-to-write", 3)
	if _, err := s.try("CONFIG", "REWRITE"); !strings.Contains(fmt.Sprint(err), "would refuse every write") {
		t.Errorf("CONFIG REWRITE with a number of N: %v", err)
	}
	s.terminate()
	s.start()
	s.firstAnswer("GET", "k")
	s.do("CONFIG", "SET", "min-replicas-to-write", 2)
	s.do("CONFIG", "REWRITE")
}

func TestStatusNamesMembersWithoutSafeguards(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	c.n(1).takePlaceOfRedis(t.TempDir(), "rename-command KEYS secret1", "rename-command secret1 secret2", "min-replicas-to-write 1")
	for _, s := range c.nodes {
		s.start()
	}
	for _, s := range c.nodes {
		s.firstAnswer("ECHO", "started")
	}
	c.n(1).runTool(0, "cluster init")
	c.n(2).awaitStatusText(3, `(?s)^To do: a safeguard of other members is missing at n2: rename-command KEYS, min-replicas-to-write 1\. `+
		`.*note: other members have enable-debug-command no, but not n2`)
	if reply := fmt.Sprint(c.n(2).do("DCLUSTER", "STATUS")); strings.Contains(strings.ToLower(reply), "secret") {
		t.Errorf("the status shows a command's new name: %s", reply)
	}
}

func TestStatusNotesRedisDump(t *testing.T) {
	t.Parallel()
	dir, s := t.TempDir(), newServer(t, "n1", freePorts(t, 1))
	s.takePlaceOfRedis(dir, "save 60 1")
	s.start()
	s.firstAnswer("GET", "k")
	awaitNoNote := func() {
		t.Helper()
		eventually(t, "the status has no note", func() error {
			if o := dynaring(t, "cluster", "status", "-a", s.addr()); o.code != 0 || strings.Contains(o.stdout, "note:") {
				return fmt.Errorf("%v", o)
			}
			return nil
		})
	}
	awaitNoNote()
	dump := filepath.Join(dir, "dump.rdb")
	putFile(t, dump, "of Redis")
	s.awaitStatusText(0, `^All is well.*\n  note: no node updates Redis's file .*dump.rdb at n1`)
	if err := os.Remove(dump); err != nil {
		t.Fatal(err)
	}
	awaitNoNote()

	s.terminate()
	putFile(t, dump, "of Redis")
	s.args = append(s.args, "--save-to", dump)
	s.start()
	awaitNoNote()
	s.do("SAVE")
	if text, err := os.ReadFile(dump); !strings.HasPrefix(string(text), "REDIS") {
		t.Errorf("after SAVE, the file has %q: %v", text, err)
	}
}

func TestBackupExplainsDisabledSync(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"SYNC", "REPLCONF"} {
		s := newServer(t, "n1", freePorts(t, 1), "--rename-command", name)
		s.start()
		s.firstAnswer("GET", "k")
		s.runTool(1, "backup "+filepath.Join(t.TempDir(), "backup.rdb"), "remove their rename-command lines", "--backup-to")
	}
}
