package metrics

import (
	"runtime"
	"testing"
	"testing/fstest"
)

func TestCores(t *testing.T) {
	t.Parallel()
	all := float64(runtime.GOMAXPROCS(0))
	for _, c := range []struct {
		name, groups string
		files        map[string]string
		want         float64
	}{
		{"no cgroups", "", nil, all},
		{"no quota", "0::/\n", map[string]string{"cpu.max": "max 100000\n"}, all},
		{"a container", "0::/\n", map[string]string{"cpu.max": "10000 100000\n"}, 0.1},
		{"a parent's quota", "0::/a/b\n", map[string]string{"a/cpu.max": "25000 100000\n", "a/b/cpu.max": "50000 100000\n"}, 0.25},
		{"v1, mounted at its own group", "4:memory:/x\n2:cpu,cpuacct:/docker/x\n", map[string]string{"cpu,cpuacct/cpu.cfs_quota_us": "50000\n", "cpu,cpuacct/cpu.cfs_period_us": "100000\n"}, 0.5},
		{"v1 without a quota", "1:cpu:/\n", map[string]string{"cpu/cpu.cfs_quota_us": "-1\n", "cpu/cpu.cfs_period_us": "100000\n"}, all},
	} {
		root := fstest.MapFS{"proc/self/cgroup": {Data: []byte(c.groups)}}
		for name, text := range c.files {
			root["sys/fs/cgroup/"+name] = &fstest.MapFile{Data: []byte(text)}
		}
		if got := Cores(root); got != c.want {
			t.Errorf("%s: %v cores, want %v", c.name, got, c.want)
		}
	}
}
