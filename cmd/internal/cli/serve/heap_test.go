package serve

import "testing"

func TestGarbageFollowsTheScannedHeap(t *testing.T) {
	t.Parallel()
	const mib = 1 << 20
	for _, test := range []struct {
		name string
		heap heapSize
		want int
	}{
		{"before the first collection", heapSize{}, maxGCPercent},
		{"an empty node", heapSize{live: 8 * mib, scanned: 4 * mib}, maxGCPercent},
		{"a few small keys", heapSize{live: 32 * mib, scanned: 4 * mib}, 50},
		{"many small keys", heapSize{live: 4096 * mib, scanned: 16 * mib}, minGCPercent},
		{"decoded collections", heapSize{live: 400 * mib, scanned: 158 * mib}, 150},
	} {
		if got := test.heap.gcPercent(0); got != test.want {
			t.Errorf("%s: GOGC=%d, want %d", test.name, got, test.want)
		}
	}
}

func TestGarbageTakesSpareRoom(t *testing.T) {
	t.Parallel()
	const mib = 1 << 20
	heap := heapSize{live: 32 * mib, scanned: 4 * mib, overhead: 16 * mib}
	for limit, want := range map[int64]int{38: 50, 128: 125, 800: 300} {
		if got := heap.gcPercent(limit * mib); got != want {
			t.Errorf("with a limit of %d MiB: GOGC=%d, want %d", limit, got, want)
		}
	}
}

// Without room for garbage, an idle node would collect all the time.
func TestLimitLeavesRoomForGarbage(t *testing.T) {
	t.Parallel()
	const mib = 1 << 20
	for _, test := range []struct {
		name        string
		heap        heapSize
		limit, want int64
	}{
		{"within the limit", heapSize{live: 64 * mib, overhead: 20 * mib}, 128 * mib, 128 * mib},
		{"very many clients", heapSize{live: 200 * mib, overhead: 40 * mib}, 128 * mib, 300 * mib},
		{"a large request", heapSize{live: 400 * mib, overhead: 40 * mib}, 128 * mib, 512 * mib},
		{"beyond the memory", heapSize{live: 500 * mib, overhead: 40 * mib}, 128 * mib, 548 * mib},
		{"a small cache and many peers", heapSize{live: 16 * mib, overhead: 12 * mib}, 24 * mib, 36 * mib},
	} {
		if got := test.heap.memoryLimit(test.limit, 512*mib); got != test.want {
			t.Errorf("%s: GOMEMLIMIT=%d MiB, want %d", test.name, got/mib, test.want/mib)
		}
	}
}

func TestEnvironmentOverridesPacing(t *testing.T) {
	for value, want := range map[string]int{"": 2, "50": 0} {
		t.Setenv("GOGC", value)
		calls := 0
		set := runtimeSetter("GOGC", func(int) int { calls++; return 0 })
		set(200)
		set(200)
		set(100)
		if calls != want {
			t.Errorf("GOGC=%q: the runtime was told %d times, want %d", value, calls, want)
		}
	}
}
