package lua

import (
	"context"
	"testing"
	"time"
)

// runOn runs a script on bytes of any kind, and fails if that breaks the engine.
func runOn(t *testing.T, e *Engine, text string, args ...string) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	s, err := e.Compile(t.Context(), text)
	if err != nil {
		return
	}
	reply, err := e.Run(ctx, s, nil, command(args...), 3, echo{})
	if err == nil && len(reply) == 0 || err != nil && err != e.errMemory() && ctx.Err() == nil {
		t.Fatalf("%q %q: %q %v", text, args, reply, err)
	}
}

func FuzzDecoders(f *testing.F) {
	for _, s := range []string{`{"a":[1,"\u00e9\ud83d\ude00",null]}`, "\x93\x01\xa1a\x81\xa1k\xcb\x7f\xf0\x00\x00\x00\x00\x00\x00", "-1.5e3", "%b()%f[%a](.-)%1[^%w-]*$", "!4 >i3 d s c0", "%-5.3f%q%s%x"} {
		f.Add(s, s)
	}
	e := newEngine(16 << 20)
	f.Fuzz(func(t *testing.T, a, b string) {
		runOn(t, e, `local a, b = ARGV[1], ARGV[2]
			local out = {}
			for _, f in ipairs({cjson.decode, cmsgpack.unpack, tonumber, string.upper, loadstring}) do
				local ok, v = pcall(f, a)
				out[#out + 1] = v
				pcall(cjson.encode, v) pcall(cmsgpack.pack, v)
			end
			for _, f in ipairs({string.find, string.match, string.gsub, struct.unpack, struct.pack, string.format}) do
				out[#out + 1] = select(2, pcall(f, a, b, b)) or false
				out[#out + 1] = select(2, pcall(f, b, a, 1)) or false
			end
			return out`, a, b)
	})
}

func FuzzScript(f *testing.F) {
	for _, s := range []string{
		"return {KEYS, ARGV}", "local a, b = 1, {2} a, b[1] = b, a return a .. b[1]", "for i = 1, 3 do local x = i .. '' end",
		"#!lua flags=no-writes\nreturn redis.call('x', 1)", "local t = setmetatable({}, {__index = function(t, k) return k end}) return t.x",
		"goto a ::a:: return", "function x:y(...) return ... end", "repeat local x = 1 until x return [==[x]==]", "return coroutine.wrap(function() coroutine.yield(1) end)()",
	} {
		f.Add(s)
	}
	f.Add(randomProgram(1))
	e := newEngine(16 << 20)
	f.Fuzz(func(t *testing.T, text string) { runOn(t, e, text, "x") })
}
