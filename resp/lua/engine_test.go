package lua

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dynaring/dynaring/storage/testenv"
)

// echo is a Caller whose commands answer their last argument.
type echo struct{}

func (echo) Do(_ int, args [][]byte) []byte {
	last := args[len(args)-1]
	return fmt.Appendf(nil, "$%d\r\n%s\r\n", len(last), last)
}

func (echo) Allows([][]byte) (allowed, known bool) { return true, true }
func (echo) Log(int, string)                       {}
func (echo) Poll() error                           { return nil }

// eval returns what a script answers.
func eval(t testing.TB, ctx context.Context, e *Engine, text string) (string, error) {
	t.Helper()
	s, err := e.Compile(t.Context(), text)
	if err != nil {
		t.Fatal(err)
	}
	reply, err := e.Run(ctx, s, [][]byte{[]byte("key")}, [][]byte{[]byte("arg")}, 2, echo{})
	return string(reply), err
}

// The first script of a Lua state gets random numbers, too.
func TestFirstRandomNumber(t *testing.T) {
	t.Parallel()
	seen := map[string]bool{}
	for range 3 {
		reply, _ := eval(t, t.Context(), newEngine(8<<20), "return math.random(1e9)")
		seen[reply] = true
	}
	if len(seen) == 1 {
		t.Errorf("each new state answers %v", seen)
	}
}

// TestMemory: a script that holds too much ends with an error, whatever it holds, and also if it
// catches the error. What it does not hold any more does not count.
func TestMemory(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	e := newEngine(8 << 20)
	for _, text := range []string{
		`local s = 'x' while true do s = s .. s end`,
		`return #('x'):rep(1e9)`,
		`return #('x'):rep(2^31 - 1):rep(2^31 - 1)`,
		`local t = {} while true do t[#t + 1] = 'x' end`,
		`local t = {} while true do t[#t + 1] = {} end`,
		`local t = {} for i = 1, 1e9 do t[i * 1.5] = i end`,
		`local t = {} for i = 1, 1e9 do t['k' .. i] = true end`,
		`local t = {} for i = 1, 1e9 do t = {t} end`,
		`local t = {} for i = 1, 1e9 do t[i] = {[250000] = 1} end`,
		`local t = {} for i = 1, 1e9 do t[i] = {} t[i][250000] = 1 end`,
		`local t = {} for i = 1, 1e9 do t[i] = function() return i end end`,
		`local t = {} for i = 1, 1e9 do t[i] = coroutine.create(function() end) end`,
		`local t = {} for i = 1, 1e9 do t[i] = ('x'):rep(1000) .. i end`,
		`local t = {} for i = 1, 1000 do t[i] = ('x'):rep(10000) end while true do t[#t + 1] = table.concat(t) end`,
		`local s = ('x'):rep(1e6) return #s:gsub('x', s)`,
		`local s = ('x'):rep(1e6) return #s:gsub('x', '%0%0%0%0%0%0%0%0%0%0%0%0%0%0%0%0%0%0%0%0%0%0%0%0%0')`,
		`local s = ('x'):rep(1e6) return #(('%s'):rep(100)):format(unpack((function() local t = {} for i = 1, 100 do t[i] = s end return t end)()))`,
		`local t, s = {}, ('x'):rep(1e6) for i = 1, 1000 do t[i] = s end return #cjson.encode(t)`,
		`local t, s = {}, ('x'):rep(1e6) for i = 1, 1000 do t[i] = s end return #cmsgpack.pack(t)`,
		`local t, s = {}, ('x'):rep(1e6) for i = 1, 1000 do t[i] = s end return t`,
		`local t = {} for i = 1, 100 do t = {t, t} end return t`,
		`local t = {} for i = 1, 100 do t = {t, t} end return cjson.encode(t)`,
		`return cjson.decode(('['):rep(900) .. ('{},'):rep(1e6))`,
		`while true do pcall(string.rep, 'x', 1e9) end`,
		`local f f = function() return pcall(string.rep, 'x', 1e9), f() end return f()`,
		`return coroutine.wrap(function() local s = 'x' while true do s = s .. s end end)()`,
		`return select(2, xpcall(function() return ('x'):rep(1e9) end, function() return 'caught' end))`,
	} {
		reply, err := eval(t, t.Context(), e, text)
		if err != e.errMemory() {
			t.Errorf("%s: %.200q %v", text, reply, err)
		}
	}
	for _, text := range []string{
		`local s for i = 1, 100 do s = ("x"):rep(1e6) .. i end return 1`,
		`local t for i = 1, 3e5 do t = {i, {}} end return 1`,
		`for i = 1, 1e4 do local t = {} t[i % 1000] = i t.x = i end return 1`,
		`local t, s = {}, ('x'):rep(1e6) for i = 1, 1000 do t[i] = s end return 1`,
		`local t = {} t[5000000] = 1 t[100000] = 1 return 1`,
		`for i = 1, 3e4 do redis.call('echo', ('x'):rep(1000)) end return 1`,
	} {
		if reply, err := eval(t, t.Context(), e, text); reply != ":1\r\n" || err != nil {
			t.Errorf("%s: %.200q %v", text, reply, err)
		}
	}
}

// TestCancel: a script ends soon after its context, whatever it does.
func TestCancel(t *testing.T) {
	t.Parallel()
	e := newEngine(DefaultMemory)
	killed := errors.New("killed")
	for _, text := range []string{
		`while true do end`,
		`while true do pcall(function() while true do end end) end`,
		`while true do pcall(error) end`,
		`while true do xpcall(error, function() while true do end end) end`,
		`local f f = function() pcall(f) f() end f()`,
		`coroutine.wrap(function() while true do end end)()`,
		`while true do coroutine.resume(coroutine.create(function() while true do end end)) end`,
		`return (('a'):rep(1e5)):find(('a-'):rep(20) .. 'b')`,
		`return (('a'):rep(1e5)):gsub('.-.-.-.-b', '')`,
		`table.sort({3, 2, 1}, function() while true do end end)`,
		`return ('x'):gsub('x', function() while true do end end)`,
		`return setmetatable({}, {__index = function() while true do end end}).x`,
		`return setmetatable({}, {__tostring = function() while true do end end}) .. ''`,
		`while true do redis.call('echo', 'x') end`,
		`return load(function() return ' ' end)`,
	} {
		ctx, cancel := context.WithCancelCause(t.Context())
		time.AfterFunc(20*time.Millisecond, func() { cancel(killed) })
		start := time.Now()
		reply, err := eval(t, ctx, e, text)
		if strings.Contains(text, "tostring") {
			continue // it fails at once
		}
		if !errors.Is(err, killed) || time.Since(start) > 5*time.Second {
			t.Errorf("%s: %.200q %v after %v", text, reply, err, time.Since(start))
		}
	}
}

// ending is a Caller that ends the script at its second command.
type ending struct {
	echo
	calls int
	end   func()
}

func (c *ending) Do(proto int, args [][]byte) []byte {
	if c.calls++; c.calls == 2 {
		c.end()
	}
	return c.echo.Do(proto, args)
}

func TestCallerEndsScript(t *testing.T) {
	t.Parallel()
	e := newEngine(DefaultMemory)
	s, err := e.Compile(t.Context(), `for i = 1, 10 do pcall(redis.call, 'echo', i) end return 1`)
	if err != nil {
		t.Fatal(err)
	}
	again := errors.New("run it again")
	ctx, cancel := context.WithCancelCause(t.Context())
	c := &ending{end: func() { cancel(again) }}
	if reply, err := e.Run(ctx, s, nil, nil, 2, c); err != again || c.calls != 2 {
		t.Errorf("%q %v after %d calls", reply, err, c.calls)
	}
}

// TestDepth: functions and tables inside each other never take all of the stack.
func TestDepth(t *testing.T) {
	t.Parallel()
	e := newEngine(DefaultMemory)
	for _, text := range []string{
		`local function f() return 1 + f() end return f()`,
		`local t = {} setmetatable(t, {__index = function(t, k) return t[k] end}) return t.x`,
		`local t = {} setmetatable(t, {__newindex = function(t, k, v) t[k] = v end}) t.x = 1`,
		`local t = {} setmetatable(t, {__tostring = tostring}) return tostring(t)`,
		`local t = {} setmetatable(t, {__concat = function(a, b) return a .. b end}) return t .. t`,
		`local function f() return ('x'):gsub('x', f) end return f()`,
		`local function f() table.sort({2, 1}, f) end return f()`,
		`local function f() return coroutine.wrap(f)() end return f()`,
		`local function f() local ok, e = pcall(f) error(e, 0) end return f()`,
		`local function f() xpcall(f, f) error('x') end return f()`,
		`return (('x'):rep(1e6)):match(('(x'):rep(30) .. '.-' .. (')'):rep(30) .. ('x?'):rep(1e5))`,
		`cjson.encode_max_depth(2^31 - 1) local t = {} for i = 1, 1e5 do t = {t} end return cjson.encode(t)`,
		`cjson.decode_max_depth(2^31 - 1) return cjson.decode(('['):rep(1e6))`,
		`return cmsgpack.unpack(('\145'):rep(1e6))`,
		`return loadstring('return ' .. ('{'):rep(1e5))()`,
	} {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		reply, err := eval(t, ctx, e, text)
		if err != nil && !errors.Is(err, context.DeadlineExceeded) || err == nil && reply[0] != '-' {
			t.Errorf("%s: %.100q %v", text, reply, err)
		}
		cancel()
	}
}

// TestNothingIsLeft: a script finds nothing of the ones before it.
func TestNothingIsLeft(t *testing.T) {
	t.Parallel()
	e := newEngine(DefaultMemory)
	for _, text := range []string{
		`cjson.encode_sparse_array(true) cjson.encode_number_precision(3) return 1`,
		`redis.setresp(3) return 1`,
		`KEYS[2] = 'mine' ARGV.x = 'mine' return 1`,
		`pcall(function() getmetatable('').__index = nil end) return 1`,
		`pcall(function() getmetatable('').__add = error end) return 1`,
		`pcall(rawset, string, 'rep', 1) pcall(rawset, getmetatable(_G), '__index', 1) return 1`,
		`pcall(table.insert, string, 1) pcall(table.sort, string) pcall(table.remove, KEYS, 1) return 1`,
		`coroutine.wrap(function() coroutine.yield() end)() return 1`,
		`local x = 5 local function f() x = x + 1 return f end f() error('fails')`,
		`redis.setresp(3) local x = {} coroutine.wrap(function() local y = x table.sort({2, 1}, function() error(y) end) end)()`,
	} {
		if reply, err := eval(t, t.Context(), e, text); reply != ":1\r\n" && reply[0] != '-' || err != nil {
			t.Errorf("%s: %q %v", text, reply, err)
		}
		const check = `return {cjson.encode(1/3), tostring(cjson.encode_sparse_array()), tostring(false), #KEYS, KEYS[1], #ARGV, ARGV.x == nil, ('x'):rep(2), 1 + '1', coroutine.running() == nil}`
		want := "*10\r\n$16\r\n0.33333333333333\r\n$5\r\nfalse\r\n$5\r\nfalse\r\n:1\r\n$3\r\nkey\r\n:1\r\n:1\r\n$2\r\nxx\r\n:2\r\n:1\r\n"
		if reply, err := eval(t, t.Context(), e, check); reply != want || err != nil {
			t.Errorf("after %s: %q %v", text, reply, err)
		}
	}
}

// TestTogether runs one script in many goroutines at once.
func TestTogether(t *testing.T) {
	t.Parallel()
	e := newEngine(DefaultMemory)
	s, err := e.Compile(t.Context(), `local t = {} for i = 1, 100 do t[i] = redis.call('echo', ARGV[1] .. i) end return #table.concat(t)`)
	if err != nil {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	for i := range 8 {
		wg.Go(func() {
			arg := strings.Repeat("x", i)
			for range 50 {
				reply, err := e.Run(t.Context(), s, nil, [][]byte{[]byte(arg)}, 2, echo{})
				if want := fmt.Sprintf(":%d\r\n", 192+100*i); string(reply) != want || err != nil {
					t.Errorf("%q %v instead of %q", reply, err, want)
				}
			}
		})
	}
	wg.Wait()
}

func TestScripts(t *testing.T) {
	t.Parallel()
	e := newEngine(DefaultMemory)
	s, err := e.Compile(t.Context(), "return 1")
	if err != nil || s.SHA != "e0e1f9fabfc9d4800c877a703b823ac0578ff8db" || e.Script(s.SHA) != s {
		t.Errorf("%+v %v", s, err)
	}
	if again, err := e.Compile(t.Context(), "return 1"); again != s || err != nil {
		t.Errorf("it was compiled again: %v", err)
	}
	e.Flush()
	if e.Script(s.SHA) != nil {
		t.Error("a script is known after Flush")
	}
	if _, err := e.Compile(t.Context(), "return "+strings.Repeat("{", 100_000)+strings.Repeat("}", 100_000)); err == nil || !strings.Contains(err.Error(), "too many syntax levels") {
		t.Errorf("a script that is nested too deeply: %v", err)
	}
	small := newEngine(1 << 20)
	for i := range 1000 {
		if _, err := small.Compile(t.Context(), fmt.Sprintf("return '%0100d'", i)); err != nil {
			t.Fatal(err)
		}
	}
	if n := len(small.cache.mu.scripts); n < 100 || n > 1<<20/cacheShare/(100+entrySize) {
		t.Errorf("%d scripts are remembered", n)
	}
	if _, err := small.Compile(t.Context(), strings.Repeat(" ", 1<<20)); err == nil {
		t.Error("a text of 1 MiB is compiled with 1 MiB of memory")
	}
	if s, err = e.Compile(t.Context(), "#!lua flags=no-writes\nreturn 1"); err != nil || !s.Declared || !s.Has("no-writes") || s.Has("allow-oom") {
		t.Errorf("%+v %v", s, err)
	}
}

func BenchmarkTwoCalls(b *testing.B) {
	e := newEngine(DefaultMemory)
	s, err := e.Compile(b.Context(), `
if redis.call('GET', KEYS[1]) == ARGV[1] then
	return redis.call('DEL', KEYS[1])
end
return 0`)
	if err != nil {
		b.Fatal(err)
	}
	keys := [][]byte{[]byte("key")}
	b.ReportAllocs()
	for b.Loop() {
		if _, err := e.Run(b.Context(), s, keys, keys, 2, echo{}); err != nil {
			b.Fatal(err)
		}
	}
}

func BenchmarkWorkloads(b *testing.B) {
	for name, text := range map[string]string{
		"arithmetic": `local h = 5381 for i = 1, 10000 do h = (h * 33 + i) % 4294967291 end return h`,
		"calls":      `local function fib(n) if n < 2 then return n end return fib(n - 1) + fib(n - 2) end return fib(18)`,
		"tables":     `local t, n = {}, 0 for i = 1, 2000 do t['key:' .. i] = {i} end for _, v in pairs(t) do n = n + v[1] end return n`,
		"json":       `for i = 1, 200 do cjson.decode(cjson.encode({id = i, name = 'job', opts = {1, 2, 3}})) end`,
	} {
		b.Run(name, func(b *testing.B) {
			e := newEngine(DefaultMemory)
			b.ReportAllocs()
			for b.Loop() {
				if _, err := eval(b, b.Context(), e, text); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// newEngine returns an engine with the version of the redis-server that tests compare with.
func newEngine(memory int) *Engine { return New(memory, func() string { return "7.0.15" }) }

// Scripts see the version that is announced when they run, though sandboxes are used again.
func TestScriptsSeeTheAnnouncedVersion(t *testing.T) {
	t.Parallel()
	var version string
	e := New(DefaultMemory, func() string { return version })
	for _, want := range []string{"7.0.15 458767", "7.4.7 459783"} {
		version, _, _ = strings.Cut(want, " ")
		reply, err := eval(t, t.Context(), e, "return redis.REDIS_VERSION .. ' ' .. redis.REDIS_VERSION_NUM")
		if err != nil || !strings.Contains(string(reply), want) {
			t.Errorf("got %q, %v, want %s", reply, err, want)
		}
	}
}
