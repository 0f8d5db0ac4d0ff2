package blackbox

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
)

// waitForSetting waits until every node has this value of a parameter of CONFIG.
func (c *cluster) waitForSetting(name, value string) {
	c.t.Helper()
	for _, s := range c.nodes {
		s.waitForReply(name+"[ :]"+value+`\]`, "CONFIG", "GET", name)
	}
}

// waitForOK repeats a command while it fails, as one that needs a majority may on an overloaded machine.
func (s *server) waitForOK(command ...any) {
	s.t.Helper()
	s.waitForReply("^OK$", command...)
}

// waitForData waits until a node counts between least and most bytes of data.
func (s *server) waitForData(least, most int64) {
	s.t.Helper()
	eventually(s.t, "the data of "+s.name+" have their size", func() error {
		bytes, err := s.infoNumber("dynaring_data_bytes")
		if err == nil && (bytes < least || bytes > most) {
			return fmt.Errorf("%d bytes, want %d to %d", bytes, least, most)
		}
		return err
	})
}

// A flag seeds max-data once. From then on the cluster's value wins, also after crashes and a lost
// disk, and every node refuses what grows.
func TestMaxDataBelongsToTheCluster(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, "--max-data", "1mb", "--evict-databases", "1-2")
	for _, s := range c.nodes {
		s.waitForReply("max_data:1048576", "INFO", "memory")
	}
	const stored = 40 + int64(len("key")) + 5000
	c.n(1).waitForOK("SET", "key", strings.Repeat("v", 5000))
	c.n(2).waitForOK("CONFIG", "SET", "max-data", "4k", "maxmemory-policy", "volatile-lru")
	for _, s := range c.nodes {
		s.waitForData(stored, stored)
	}
	for _, s := range c.nodes {
		s.kill()
	}
	c.wipe(c.n(3))
	for _, s := range c.nodes {
		s.start()
	}
	c.waitReady()
	c.waitForSetting("max-data", "4000")
	c.waitForSetting("maxmemory-policy", "volatile-lru")
	c.waitForSetting("evict-databases", "1,2")
	for _, s := range c.nodes {
		s.waitForData(stored, stored)
		eventually(t, s.name+" refuses a write, and warns of its flag", func() error {
			_, err := s.try("APPEND", "key", "")
			if err == nil || !strings.HasPrefix(err.Error(), "OOM") || !strings.Contains(s.log(), "max-data is 4000, not 1048576") {
				return fmt.Errorf("APPEND: %v", err)
			}
			return nil
		})
	}
	c.n(1).waitForReply("n2 has reached max-data .* with nothing to evict", "DCLUSTER", "STATUS")
	c.n(1).waitForReply("^[01]$", "DEL", "key")
	c.n(3).waitForOK("SET", "small", "v")

	// Without a majority the bound cannot be changed. Without a bound, a policy needs no majority.
	c.n(1).waitForOK("CONFIG", "SET", "max-data", "0")
	c.n(2).kill()
	c.n(3).kill()
	if _, err := c.n(1).try("CONFIG", "SET", "max-data", "1mb"); err == nil {
		t.Error("a minority sets max-data")
	}
	c.n(1).waitForOK("CONFIG", "SET", "maxmemory-policy", "allkeys-lfu")
	c.n(1).waitForReply("allkeys-lfu", "CONFIG", "GET", "maxmemory-policy")
}

// TestDjangoCache writes several times the bound through Django's cache, while a node is killed
// and after it is back.
func TestDjangoCache(t *testing.T) {
	if testing.Short() {
		t.Skip("writes 6 MB from Python")
	}
	t.Parallel()
	const maxData = 1 << 20
	python := needClient(t, "/usr/bin/python3", "-c", "import django_redis")
	c := startCluster(t, 3, "--max-data", fmt.Sprint(maxData), "--maxmemory-policy", "allkeys-lru", "--durability", "interval")
	fill := func(prefix string, nodes ...*server) {
		runProgram(t, python, filepath.Join(root, "testdata", "clients", "py", "cache.py"), "redis://"+c.n(1).addr(), prefix, "1000")
		for _, s := range nodes {
			s.waitForData(1, maxData)
		}
	}
	fill("before", c.nodes...)
	c.n(3).kill()
	fill("down", c.n(1), c.n(2))
	c.n(3).start()
	c.waitReady()
	fill("back", c.nodes...)
}

// checkMaxData checks that max-data is refused until the last node is upgraded, and that a policy
// alone never is.
func (u *upgrade) checkMaxData() {
	u.t.Helper()
	for _, s := range u.nodes {
		if s.program != binary || !u.mixed() {
			continue
		}
		s.do("CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
		if _, err := s.try("CONFIG", "SET", "max-data", "1"); err == nil || !strings.Contains(err.Error(), "upgrade the others first") {
			u.t.Errorf("%s: max-data beside nodes of an earlier release: %v", s.name, err)
		}
	}
}
