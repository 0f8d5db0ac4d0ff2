package admin

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"strconv"
	"strings"
	"sync"

	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/resp/dispatch"
)

// memoryUse remembers how much memory the process used at the start, and at most.
type memoryUse struct {
	mu struct {
		sync.Mutex
		start, peak uint64
	}
}

// memoryState is the process's memory now, in bytes.
type memoryState struct {
	used     uint64 // by objects that are alive or not yet collected
	spans    uint64 // that the allocator has reserved for objects
	resident uint64 // the resident set, including the store's block cache
	start    uint64 // the value of used when the server was made
	peak     uint64 // the highest value of used that read has seen
	machine  uint64 // of the whole machine; 0: not known
}

func (u *memoryUse) read() (m memoryState) {
	samples := []metrics.Sample{
		{Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/memory/classes/heap/unused:bytes"},
		{Name: "/memory/classes/total:bytes"},
		{Name: "/memory/classes/heap/released:bytes"},
	}
	metrics.Read(samples)
	at := func(i int) uint64 { return samples[i].Value.Uint64() }
	m.used, m.spans, m.resident, m.machine = at(0), at(0)+at(1), max(at(2)-at(3), residentMemory()), machineMemory()
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.mu.start == 0 {
		u.mu.start = m.used
	}
	u.mu.peak = max(u.mu.peak, m.used)
	m.start, m.peak = u.mu.start, u.mu.peak
	return m
}

// residentMemory returns how much memory this process has according to Linux, or 0 if that
// is not known. The Go runtime does not know what the store allocates by itself.
func residentMemory() uint64 {
	text, err := os.ReadFile("/proc/self/statm")
	if f := strings.Fields(string(text)); err == nil && len(f) > 1 {
		pages, _ := strconv.ParseUint(f[1], 10, 64)
		return pages * uint64(os.Getpagesize())
	}
	return 0
}

// machineMemory returns how much memory the machine has according to Linux, or 0.
var machineMemory = sync.OnceValue(func() uint64 {
	text, err := os.ReadFile("/proc/meminfo")
	if err != nil {
		return 0
	}
	for l := range strings.Lines(string(text)) {
		if f := strings.Fields(l); len(f) > 1 && f[0] == "MemTotal:" {
			n, _ := strconv.ParseUint(f[1], 10, 64)
			return n << 10
		}
	}
	return 0
})

func ratio(n, of uint64) float64 {
	if of == 0 {
		return 0
	}
	return float64(n) / float64(of)
}

// memoryStats answers the same facts as INFO memory, as a map of numbers.
func (a *Admin) memoryStats(c *dispatch.Caller, _ [][]byte) any {
	m, keys := a.memory.read(), int64(0)
	for _, n := range a.lastCount(c) {
		keys += int64(n.Live)
	}
	dataset, startup := int64(m.used-min(m.used, m.start)), int64(min(m.used, m.start))
	each := int64(0)
	if keys > 0 {
		each = dataset / keys
	}
	used, spans, resident := int64(m.used), int64(m.spans), int64(m.resident)
	return proto.Map{
		"peak.allocated", int64(m.peak), "total.allocated", used, "startup.allocated", int64(m.start),
		"replication.backlog", 0, "clients.slaves", 0, "clients.normal", 0, "cluster.links", 0, "aof.buffer", 0, "lua.caches", 0, "functions.caches", 0,
		"overhead.db.hashtable.lut", 0, "overhead.db.hashtable.rehashing", 0, "overhead.total", startup, "db.dict.rehashing.count", 0,
		"keys.count", keys, "keys.bytes-per-key", each, "dataset.bytes", dataset,
		"dataset.percentage", 100 * ratio(uint64(dataset), uint64(max(dataset, 1))), "peak.percentage", 100 * ratio(m.used, m.peak),
		"allocator.allocated", used, "allocator.active", spans, "allocator.resident", resident, "allocator.muzzy", 0,
		"allocator-fragmentation.ratio", ratio(m.spans, m.used), "allocator-fragmentation.bytes", spans - used,
		"allocator-rss.ratio", ratio(m.resident, m.spans), "allocator-rss.bytes", resident - spans,
		"rss-overhead.ratio", 1.0, "rss-overhead.bytes", 0,
		"fragmentation", ratio(m.resident, m.used), "fragmentation.bytes", resident - used,
	}
}

// memoryDoctor tells whether the memory is used well.
func (a *Admin) memoryDoctor(*dispatch.Caller, [][]byte) any {
	const small, wasteful = 64 << 20, 2.0
	m := a.memory.read()
	switch {
	case m.used < small:
		return proto.Text("This node uses very little memory: no issues were found.\n")
	case ratio(m.resident, m.used) > wasteful:
		return proto.Text("The process keeps more than twice as much memory as it uses. It gives the rest back by itself when the system needs it; MEMORY PURGE gives it back now, a lower GOGC keeps less.\n")
	default:
		return proto.Text("No memory issues were found. Most of the memory is used by the caches, which --cache limits.\n")
	}
}

// memoryMallocStats shows the Go runtime's metrics of memory and garbage collection.
func memoryMallocStats(*dispatch.Caller, [][]byte) any {
	var out strings.Builder
	out.WriteString("___ Begin Go runtime statistics (" + runtime.Version() + ") ___\n")
	var samples []metrics.Sample
	for _, d := range metrics.All() {
		if strings.HasPrefix(d.Name, "/memory/") || strings.HasPrefix(d.Name, "/gc/") {
			samples = append(samples, metrics.Sample{Name: d.Name})
		}
	}
	metrics.Read(samples)
	for _, s := range samples {
		switch s.Value.Kind() {
		case metrics.KindUint64:
			out.WriteString(s.Name + " " + strconv.FormatUint(s.Value.Uint64(), 10) + "\n")
		case metrics.KindFloat64:
			out.WriteString(s.Name + " " + strconv.FormatFloat(s.Value.Float64(), 'g', -1, 64) + "\n")
		}
	}
	out.WriteString("___ End Go runtime statistics ___\n")
	return proto.Text(out.String())
}

// memoryPurge gives unused memory back to the system.
func memoryPurge(*dispatch.Caller, [][]byte) any {
	debug.FreeOSMemory()
	return proto.OK
}
