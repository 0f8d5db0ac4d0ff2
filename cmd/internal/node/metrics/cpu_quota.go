package metrics

import (
	"fmt"
	"io/fs"
	"path"
	"runtime"
	"slices"
	"strings"
)

// Cores returns how many cores this process may use, by the files under the root directory. Go keeps GOMAXPROCS at 2
// or more under a smaller quota, so that alone would make a saturated container look idle.
func Cores(root fs.FS) float64 {
	read := func(elements ...string) string {
		b, _ := fs.ReadFile(root, path.Join(elements...)) // a missing file sets no quota
		return strings.TrimSpace(string(b))
	}
	cores := float64(runtime.GOMAXPROCS(0))
	limitTo := func(quotaAndPeriod string) {
		var quota, period float64
		if _, err := fmt.Sscan(quotaAndPeriod, &quota, &period); err == nil && quota > 0 && period > 0 {
			cores = min(cores, quota/period)
		}
	}
	for line := range strings.SplitSeq(read("proc/self/cgroup"), "\n") {
		fields := strings.SplitN(line, ":", 3) // the hierarchy, its controllers (none in cgroup v2), the group
		if len(fields) < 3 || fields[1] != "" && !slices.Contains(strings.Split(fields[1], ","), "cpu") {
			continue
		}
		for group, child := fields[2], ""; group != child; group, child = path.Dir(group), group {
			dir := path.Join("sys/fs/cgroup", fields[1], group)
			limitTo(read(dir, "cpu.max"))
			limitTo(read(dir, "cpu.cfs_quota_us") + " " + read(dir, "cpu.cfs_period_us"))
		}
	}
	return cores
}
