package settings

import (
	"strings"
	"testing"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

// TestSmallestLimit: a cgroup's limit counts only where the machine has that much memory.
func TestSmallestLimit(t *testing.T) {
	t.Parallel()
	const GiB = 1 << 30
	none := func() (uint64, error) { return 0, memlimit.ErrNoLimit }
	for name, c := range map[string]struct {
		cgroup, machine memlimit.Provider
		want            int64
	}{
		"small container":           {memlimit.Limit(GiB), memlimit.Limit(8 * GiB), GiB},
		"limit beyond the machine":  {memlimit.Limit(64 * GiB), memlimit.Limit(8 * GiB), 8 * GiB},
		"no cgroup":                 {none, memlimit.Limit(8 * GiB), 8 * GiB},
		"machine's size is unknown": {memlimit.Limit(GiB), none, GiB},
		"nothing is known":          {none, none, 0},
	} {
		if got := smallestLimit(c.cgroup, c.machine); got != c.want {
			t.Errorf("%s: %d bytes, want %d", name, got, c.want)
		}
	}
}

// TestDefaultCache: the nodes of a machine share the cache that one node would get, and each gets
// a minimum. In a small container the caches shrink to fit, or startup warns.
func TestDefaultCache(t *testing.T) {
	const MiB = 1 << 20
	for _, c := range []struct {
		memory, cache int64 // in MiB
		nodes         int
		advice        string
	}{
		{0, 128, 3, ""}, {16384, 2048, 1, ""}, {16384, 682, 3, ""}, {1024, 128, 1, ""}, {512, 128, 1, ""},
		{256, 64, 1, ""}, {192, 27, 1, ""}, {100, 8, 1, "may need 158 MiB of memory and has 100 MiB, so the system may kill it: give it more memory"},
	} {
		cache := DefaultCache(c.memory*MiB, c.nodes)
		advice := MemoryWarning(c.memory*MiB, cache, defaultRequestMemory(c.memory*MiB, cache))
		if cache != c.cache*MiB || !strings.HasSuffix(advice, c.advice) || (advice == "") != (c.advice == "") {
			t.Errorf("%d nodes with %d MiB: caches of %d MiB, %q", c.nodes, c.memory, cache/MiB, advice)
		}
	}
	if got := MemoryWarning(192*MiB, 128*MiB, 64*MiB); !strings.Contains(got, "need 368 MiB of memory and has 192 MiB") || !strings.Contains(got, "--cache 27MiB") {
		t.Error(got)
	}
	if got := MemoryWarning(640*MiB, 128*MiB, 1024*MiB); !strings.Contains(got, "need 1328 MiB") || !strings.Contains(got, "--request-memory 336MiB") {
		t.Error(got)
	}
}

// TestZeroCacheIsRefused: a cache of 0 bytes is a mistake, and does not mean the usual size.
func TestZeroCacheIsRefused(t *testing.T) {
	if s, err := parseServe(t, "", "--cache", "0"); err == nil && s.Node.Validate() == nil {
		t.Errorf("serve takes %d bytes", s.Node.CacheBytes)
	}
}
