package blackbox

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/storage/testenv"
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
	const stored = 40 + int64(len("key")) + 80_000
	c.n(1).waitForOK("SET", "key", strings.Repeat("v", 80_000))
	c.n(2).waitForOK("CONFIG", "SET", "max-data", "70k", "maxmemory-policy", "volatile-lru")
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
	c.waitForSetting("max-data", "70000")
	c.waitForSetting("maxmemory-policy", "volatile-lru")
	c.waitForSetting("evict-databases", "1,2")
	for _, s := range c.nodes {
		s.waitForData(stored, stored)
		eventually(t, s.name+" refuses a write, and warns of its flag", func() error {
			_, err := s.try("APPEND", "key", "")
			if err == nil || !strings.HasPrefix(err.Error(), "OOM") || !strings.Contains(s.log(), "max-data is 70000, not 1048576") {
				return fmt.Errorf("APPEND: %v", err)
			}
			return nil
		})
	}
	c.n(1).waitForReply("n2 has reached max-data .* with nothing to evict", "DCLUSTER", "STATUS")
	c.n(2).wantLogged("max-data is reached")
	if o := dynaring(t, "cluster", "status", "--verbose", "-a", c.n(1).addr()); !regexp.MustCompile(`Eviction: +by volatile-lru, in databases 1,2`).MatchString(o.stdout) {
		t.Errorf("status --verbose: %v", o)
	}
	c.n(1).waitForReply("^[01]$", "DEL", "key")
	c.n(3).waitForOK("SET", "small", "v")

	// Without a majority the bound cannot be changed. Without a bound, a policy needs no majority.
	c.n(1).waitForOK("CONFIG", "SET", "max-data", "0")
	c.n(2).kill()
	c.n(3).kill()
	if _, err := c.n(1).try("CONFIG", "SET", "max-data", "1mb"); err == nil {
		t.Error("a minority sets max-data")
	}
	c.n(1).wantNoQuorum("CONFIG", "SET", "evict-databases", "3")
	c.n(1).waitForOK("CONFIG", "SET", "maxmemory-policy", "allkeys-lfu")
	c.n(1).waitForReply("allkeys-lfu", "CONFIG", "GET", "maxmemory-policy")
	c.n(2).start()
	c.n(3).start()
	c.waitForSetting("maxmemory-policy", "allkeys-lfu")
}

// wantNoQuorum checks that a change of the cluster's settings is not acknowledged.
func (s *server) wantNoQuorum(command ...any) {
	s.t.Helper()
	if _, err := s.try(command...); !regexp.MustCompile("^(NOQUORUM|UNCERTAIN)").MatchString(fmt.Sprint(err)) {
		s.t.Errorf("%v: %v", command, err)
	}
}

// A node that has missed the deletion of a user lets it log in. Nothing that it sets reaches the
// cluster, or outlasts the login.
func TestProvisionalLoginChangesNoSettingOfTheCluster(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	c.n(1).waitForOK("ACL", "SETUSER", "gone", "on", ">pw", "+@all")
	c.n(3).waitForReply("gone", "ACL", "USERS")
	c.n(3).terminate()
	c.n(1).waitForReply("^[01]$", "ACL", "DELUSER", "gone")
	c.n(1).kill()
	c.n(2).kill()
	c.n(3).start()
	gone := redis.NewClient(&redis.Options{Addr: c.n(3).addr(), Username: "gone", Password: "pw", ReadTimeout: time.Minute})
	defer gone.Close()
	eventually(t, "the policy is set", func() error { return gone.ConfigSet(t.Context(), "maxmemory-policy", "allkeys-lru").Err() })
	if err := gone.ConfigSet(t.Context(), "max-data", "1mb").Err(); !strings.Contains(fmt.Sprint(err), "compare its users") {
		t.Errorf("max-data by a provisional login: %v", err)
	}
	c.n(1).start()
	c.n(2).start()
	c.n(3).waitForReply("noeviction", "CONFIG", "GET", "maxmemory-policy")
	c.n(3).waitForOK("CONFIG", "SET", "max-data", "2mb")
	c.waitForSetting("max-data", "2097152")
	c.waitForSetting("maxmemory-policy", "noeviction")
}

// The databases that one node's flag spares are spared by a bound that is set at another.
func TestEvictDatabasesSeedsTheClusterByItself(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2)
	c.n(2).terminate()
	c.n(2).args = append(c.n(2).args, "--evict-databases", "1")
	c.n(2).start()
	c.waitForSetting("evict-databases", "1")
	c.n(1).waitForOK("CONFIG", "SET", "max-data", "1mb", "maxmemory-policy", "allkeys-lru")
	c.waitForSetting("evict-databases", "1")
}

// A target that is smaller than the data acknowledges every write, or answers OOM. Either way, restore
// and copy fail and name the bound.
func TestMoveIntoASmallerCache(t *testing.T) {
	t.Parallel()
	source := startRedisServer(t)
	source.do("SET dynaring:copy:lease x")
	for i := range 100 {
		source.do(fmt.Sprintf("SETRANGE key%d 4000 x", i))
	}
	c := startCluster(t, 3, "--max-data", "100kb", "--maxmemory-policy", "allkeys-lru", "--evict-databases", "0")
	n1, file := c.n(1), source.savedFile()
	for _, s := range c.nodes {
		s.waitForReply("max_data:102400", "INFO", "memory")
	}
	const remedy = "CONFIG SET max-data 0 there, start over, and set the limit after the move"
	wantFailure(t, "plain copy", dynaring(t, "copy", source.addr, n1.addr()), "evicts keys", "add --verify")
	following := startCopy(t, source.addr, n1.addr(), "--follow", "--verify")
	following.waitFor(remedy)
	wantFailure(t, "copy --follow", following.interrupt(), "EVICTED  ")
	wantFailure(t, "restore", dynaring(t, "restore", file, "-a", n1.addr()), "IN PART", remedy, "1 key of dynaring copy")

	n1.waitForOK("CONFIG", "SET", "max-data", "64kb", "maxmemory-policy", "noeviction")
	eventually(t, "restore is refused", func() error {
		if o := dynaring(t, "restore", file, "-a", n1.addr()); o.code != 1 || !strings.Contains(o.stderr, "raise its max-data") {
			return fmt.Errorf("%v", o)
		}
		return nil
	})
	n1.waitForOK("CONFIG", "SET", "max-data", "10mb", "maxmemory-policy", "allkeys-lru")
	for _, s := range c.nodes {
		s.waitForReply("max_data:10485760", "INFO", "memory")
	}
	eventually(t, "a cache with room is restored", func() error {
		if o := dynaring(t, "restore", file, "-a", n1.addr()); o.code != 0 {
			return fmt.Errorf("%v", o)
		}
		return nil
	})
}

// TestDjangoCache writes several times the bound through Django's cache, while a node is killed
// and after it is back.
func TestDjangoCache(t *testing.T) {
	testenv.Long(t) // writes 6 MB from Python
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
