package lua

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/dynaring/dynaring/storage/testenv"
)

// The tests that measure the heap are not parallel.

func liveHeap() int {
	runtime.GC()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc)
}

// gauge is a Caller that measures the heap at each command.
type gauge struct {
	echo
	peak int
}

func (g *gauge) Do(int, [][]byte) []byte {
	g.peak = max(g.peak, liveHeap())
	return []byte(":1\r\n")
}

// TestMemoryLimitIsTrue: whatever a script piles up, it is ended before Go's heap holds twice the limit
// for it, and not long before the limit. A table that doubles needs three times its size at that moment.
func TestMemoryLimitIsTrue(t *testing.T) {
	testenv.Medium(t)
	const limit = 2 << 20
	for _, item := range []string{
		`i`, `{}`, `{i, x = i}`, `'key:' .. i`, `(i .. long):sub(1, 8) .. long:sub(1, 300)`, `(i .. long):match('.' .. ('.'):rep(300))`,
		`cjson.decode('["' .. long:sub(1, 300) .. '","' .. long .. '"]')[1]`, `(cmsgpack.unpack(cmsgpack.pack(long:sub(1, 300), long)))`,
		`(struct.unpack('c300', i .. long))`, `function() return i end`, `coroutine.create(function() end)`, `(i .. long):gmatch('x')`,
		`(function() local f = coroutine.wrap(function(s) coroutine.yield() end) f(i .. long) return f end)()`,
		`loadstring('return function() return ' .. i .. ' end --' .. long)()`, `loadstring('return "' .. long .. '"')()`, `cjson.new()`,
	} {
		e := newEngine(limit)
		s, err := e.Compile(t.Context(), `local t, long, look = {}, ('x'):rep(4000), 1
			for i = 1, 1e9 do
				t[i] = `+item+`
				if i >= look and collectgarbage('count') > 400 then look = i * 1.25 redis.call('measure') end
			end`)
		if err != nil {
			t.Fatal(err)
		}
		before, g := liveHeap(), new(gauge)
		_, err = e.Run(t.Context(), s, nil, nil, 2, g)
		if held := g.peak - before; err != e.errMemory() || held > 2*limit || held < limit/3 {
			t.Errorf("%s: ended by %v, holding %d KiB of %d", item, err, held>>10, limit>>10)
		}
	}
}

// TestGarbageDoesNotCount: a script that holds little is never ended, however much it has dropped.
func TestGarbageDoesNotCount(t *testing.T) {
	t.Parallel()
	e := newEngine(1 << 20)
	for _, round := range []string{
		`kept[i] = (i .. long):sub(1, 8)`,
		`kept[i] = long`,
		`weak[i] = {i .. long}`,
		`local key = {i .. long} kept[key] = true kept[key] = nil`,
		`pcall(cjson.encode, {long, long, pcall})`,
		`coroutine.resume(coroutine.create(function() table.concat({long, long, {}}) end))`,
		`loadstring('return "' .. long .. '" +')`,
		`long:gsub('^x', 'y')`,
		`redis.log(redis.LOG_DEBUG, long)`,
	} {
		text := `local kept, weak, long = {}, setmetatable({}, {__mode = 'v'}), ('x'):rep(50000)
			for i = 1, 100 do ` + round + ` end return 1`
		if reply, err := eval(t, t.Context(), e, text); reply != ":1\r\n" || err != nil {
			t.Errorf("%s: %.200q %v", round, reply, err)
		}
	}
}

// TestCacheIsBoundedByWhatItHolds: the size that the cache counts is the size on Go's heap.
func TestCacheIsBoundedByWhatItHolds(t *testing.T) {
	e := newEngine(8 << 20)
	before := liveHeap()
	for i := range 5000 {
		if _, err := e.Compile(t.Context(), fmt.Sprintf("return redis.call('SET', KEYS[1], 'visitor %010d', 'EX', 10)", i)); err != nil {
			t.Fatal(err)
		}
	}
	held, scripts := liveHeap()-before, len(e.cache.mu.scripts)
	if t.Logf("%d scripts hold %d bytes each", scripts, held/scripts); held > e.cache.capacity*5/4 || held/scripts > 2048 {
		t.Errorf("the cache holds %d bytes, and may hold %d", held, e.cache.capacity)
	}
}

// polled is a context that counts how often it is polled, which is a measure of work. It ends at a poll.
type polled struct {
	context.Context
	polls, endAt int
}

func (c *polled) Err() error {
	if c.polls++; c.endAt > 0 && c.polls >= c.endAt {
		return context.Canceled
	}
	return nil
}

// largeScripts make a script of n parts.
var largeScripts = map[string]func(n int) string{
	"constants": func(n int) string { return "local t = {} " + numbered(n, "t.k%d = 1\n") },
	"items":     func(n int) string { return "return {" + numbered(n, "%d.5, ") + "}" },
	"or":        func(n int) string { return "local x return " + numbered(n, "x == %d or ") + "x" },
	"sum":       func(n int) string { return "return " + numbered(n, "%d + ") + "#ARGV" },
	"path":      func(n int) string { return "return ARGV" + numbered(n, ".k%d") },
	"elseif":    func(n int) string { return "local x if x then " + numbered(n, "elseif x == %d then x = 1 ") + "end" },
	"breaks":    func(n int) string { return "local x while x do " + numbered(n, "if x == %d then break end ") + "end" },
	"functions": func(n int) string { return "local f " + numbered(n, "f = function() return f, %d end ") },
}

func numbered(n int, format string) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, format, i)
	}
	return b.String()
}

// TestCompilingIsLinearAndBounded: work and allocations follow the size of the text, and compiling
// ends at the memory limit and with its context.
func TestCompilingIsLinearAndBounded(t *testing.T) {
	for name, script := range largeScripts {
		cost := func(n int) (polls, bytes int) {
			ctx, text := &polled{Context: t.Context()}, script(n)
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			if _, err := newEngine(DefaultMemory).Compile(ctx, text); err != nil {
				t.Fatal(name, err)
			}
			runtime.ReadMemStats(&after)
			return ctx.polls, int(after.TotalAlloc - before.TotalAlloc)
		}
		polls, bytes := cost(2000)
		if morePolls, moreBytes := cost(16000); morePolls > 16*polls || moreBytes > 16*bytes {
			t.Errorf("%s: 8 times the text takes %d polls and %d bytes instead of %d and %d", name, morePolls, moreBytes, polls, bytes)
		}
		text := script(16000)
		ctx := &polled{Context: context.Background(), endAt: 2}
		if _, err := newEngine(DefaultMemory).Compile(ctx, text); !errors.Is(err, context.Canceled) {
			t.Errorf("%s: compiling is not canceled: %v", name, err)
		}
		small := newEngine(1 << 19)
		if _, err := small.Compile(t.Context(), text); err != small.errMemory() {
			t.Errorf("%s: compiling exceeds the memory limit: %v", name, err)
		}
	}
}

// broken is a Caller with a bug.
type broken struct{ echo }

var errBug = errors.New("a bug")

func (broken) Do(int, [][]byte) []byte { panic(errBug) }

// TestPanicsPassThrough: no script can catch a panic of Go, and the engine works afterwards.
func TestPanicsPassThrough(t *testing.T) {
	t.Parallel()
	e := newEngine(DefaultMemory)
	for _, text := range []string{
		`redis.call('x')`,
		`pcall(redis.pcall, 'x')`,
		`xpcall(error, function() redis.call('x') end)`,
		`xpcall(function() redis.call('x') end, function() end)`,
		`coroutine.resume(coroutine.create(function() pcall(coroutine.wrap(function() redis.call('x') end)) end))`,
		`load(function() redis.call('x') end)`,
		`pcall(table.foreach, {1}, function() redis.call('x') end)`,
	} {
		s, err := e.Compile(t.Context(), "cjson.encode_number_precision(1) "+text)
		if err != nil {
			t.Fatal(err)
		}
		func() {
			defer func() {
				if r := recover(); r != errBug {
					t.Errorf("%s: recovered %v", text, r)
				}
			}()
			_, _ = e.Run(t.Context(), s, nil, nil, 2, broken{})
		}()
		if reply, err := eval(t, t.Context(), e, "return cjson.encode(0.25)"); reply != "$4\r\n0.25\r\n" || err != nil {
			t.Errorf("after %s: %q %v", text, reply, err)
		}
	}
}
