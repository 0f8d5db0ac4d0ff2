package lua

import (
	"context"
	"fmt"
	"sync"

	"github.com/dynaring/dynaring/resp/lua/compiler"
	"github.com/dynaring/dynaring/resp/lua/vm"
)

// DefaultMemory is how many bytes a script may hold, on a node that has enough memory.
const DefaultMemory = 256 << 20

// The chunk names of a script and of a library, as errors show them.
const (
	scriptSource  = "@user_script"
	librarySource = "@user_function"
)

// Caller is a script's interface to the server: it runs commands for the script's client.
type Caller interface {
	// Do runs a command, and returns its reply, encoded in RESP2 or RESP3. Errors are replies
	// too, including the refusal of a command that scripts may not use. Do may keep the
	// arguments, and reuse the reply's memory in its next call.
	Do(proto int, args [][]byte) []byte
	// Poll is called after each command, and every few microseconds of Lua code. Its error aborts the script.
	Poll() error
	// Allows reports whether the client's user may run a command, and whether the command
	// exists.
	Allows(args [][]byte) (allowed, known bool)
	// Log writes what redis.log is given; its level is 0 (debug) to 3 (warning).
	Log(level int, text string)
}

// Fault is an error whose text is an error reply, beginning with its code.
type Fault string

func (f Fault) Error() string { return string(f) }

// Script is a compiled script. It can run many times, also at the same time.
type Script struct {
	SHA  string
	Text string
	Flags
	code *vm.Proto
	size int // bytes that it holds
}

// Engine compiles and runs scripts. It is safe for concurrent use.
//
// A panic of a Caller, or of the engine itself, reaches the goroutine that has called the engine.
// No script can catch it, and the engine stays usable.
type Engine struct {
	memory    int           // bytes that a script may hold
	version   func() string // of Redis, as scripts see it
	sandboxes sync.Pool     // of *sandbox
	cache     cache
}

// All cached scripts together may hold 1/cacheShare of one script's memory limit.
const cacheShare = 4

// New returns an engine whose scripts may hold so many bytes each, while they are compiled and while they run.
// version returns the version of Redis that they see.
func New(memory int, version func() string) *Engine {
	e := &Engine{memory: memory, version: version, cache: cache{capacity: memory / cacheShare}}
	e.Flush()
	return e
}

func (e *Engine) errMemory() Fault {
	return Fault(fmt.Sprintf("ERR not enough memory: a script may hold %d KiB. It was ended, and nothing that it did is kept", e.memory>>10))
}

// Flush empties the cache of scripts.
func (e *Engine) Flush() { e.cache.clear() }

// Cached returns how many scripts the cache has.
func (e *Engine) Cached() int { return e.cache.len() }

// Script returns the cached script that has a SHA1, in lower case, or nil.
func (e *Engine) Script(sha string) *Script { return e.cache.get(sha) }

// Compile returns the script with this text, and caches it. An error is a Fault, or the cause for
// which ctx has ended.
func (e *Engine) Compile(ctx context.Context, text string) (*Script, error) {
	name := sha(text)
	if s := e.Script(name); s != nil {
		return s, nil
	}
	s := &Script{SHA: name, Text: text}
	body, err := s.scriptHeader(text)
	if err != nil {
		return nil, err
	}
	if s.code, err = e.compile(ctx, body, scriptSource, "ERR Error compiling script (new function): "); err != nil {
		return nil, err
	}
	s.size = entrySize + len(text) + s.code.Size()
	e.cache.add(s)
	return s, nil
}

// compile returns code that all sandboxes can share. A syntax error is a Fault with a prefix.
func (e *Engine) compile(ctx context.Context, text, source, prefix string) (code *vm.Proto, err error) {
	var invalid error
	if err := e.inSandbox(ctx, nil, func(_ *sandbox, th *vm.Thread) { code, invalid = compiler.Compile(th, text, source) }); err != nil {
		return nil, err
	}
	if invalid != nil {
		return nil, Fault(errorLine(prefix + invalid.Error()))
	}
	code.Share()
	return code, nil
}

// Run runs a script, and returns its reply, encoded for a client that speaks RESP2 or RESP3. Errors
// of the script are replies too. Run itself fails if ctx ends, with its cause, or with a Fault if the script
// holds too much memory.
func (e *Engine) Run(ctx context.Context, script *Script, keys, args [][]byte, proto int, c Caller) (reply []byte, err error) {
	err = e.inSandbox(ctx, c, func(s *sandbox, th *vm.Thread) {
		globals := s.machine.Globals
		pushList(th, keys)
		th.Set(globals, keysName, th.Pop())
		pushList(th, args)
		th.Set(globals, argsName, th.Pop())
		th.Push(th.Load(script.code, globals, 0))
		result, ok := s.call(th, 0)
		reply = s.reply(th, result, ok, script.SHA, proto)
	})
	return reply, err
}
