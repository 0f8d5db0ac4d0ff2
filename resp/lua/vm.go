package lua

import (
	"math"
	"math/rand/v2"
	"time"

	lua "github.com/yuin/gopher-lua"
)

const (
	// maxArray is how many elements of a table may be in its array; the others are in its map.
	// gopher-lua fills an array up to the largest index: 4 MiB at most.
	maxArray = 1 << 18

	// maxCalls is how many functions may be running inside each other. As look checks that, a
	// few more must have room.
	maxCalls     = 20000
	maxRegisters = 1 << 20 // local variables and values of all running functions
)

func init() { lua.MaxArrayIndex = maxArray + 1 }

// vm is a Lua state, and what a script finds in it. It runs one script at a time.
type vm struct {
	L         *lua.LState
	globals   *lua.LTable
	loading   *lua.LTable // the globals of a library's text
	functions *lua.LTable // the globals of a library: at first loading, then globals
	lock      *lua.LTable // the metatable of tables that nobody may change
	missing   *lua.LTable // another one, of tables in which a missing name is an error
	operators map[string]*lua.Upvalue
	random    random
	json      jsonOptions
	null      *lua.LUserData // cjson.null
	tries
	resumed int // coroutines that are running
	// gaps are the tables that got an element beyond their end, with their length before that.
	gaps map[*lua.LTable]int

	// The functions that are called with an error while the functions that it ends are still there.
	// Without one, gopher-lua would describe the whole stack for each error.
	same, locate *lua.LFunction

	run *run // nil: no script is running
	meter
}

// run is one execution of a script.
type run struct {
	Caller
	proto    int                       // that redis.setresp has chosen
	library  *Library                  // that is being loaded; nil: none
	loaded   map[string]*lua.LFunction // what it has registered
	again    bool                      // it has been loaded before
	failedAt string                    // where the script has failed
}

func newVM(limit int) *vm {
	v := &vm{L: lua.NewState(lua.Options{
		SkipOpenLibs: true, MinimizeStackMemory: true, CallStackSize: maxCalls + 2*stepsAtOnce,
		RegistrySize: 1024, RegistryMaxSize: maxRegisters, RegistryGrowStep: 4096,
	})}
	v.meter.limit = limit
	v.L.SetContext(v)
	v.lock = new(lua.LTable)
	v.lock.Metatable = v.lock
	v.null = &lua.LUserData{Metatable: lua.LNil}
	v.globals = v.L.G.Global
	v.missing = v.table(map[string]lua.LGFunction{"__index": missingGlobal})
	v.protect(v.missing)
	v.operators = map[string]*lua.Upvalue{}
	v.gaps = map[*lua.LTable]int{}
	for name, f := range v.operatorFunctions() {
		u := new(lua.Upvalue)
		u.Close()
		u.SetValue(v.L.NewFunction(f))
		v.operators[name] = u
	}
	v.same = v.L.NewFunction(func(L *lua.LState) int { L.Push(v.end(L)); return 1 })
	v.locate = v.L.NewFunction(v.noteFailure)
	v.openLibraries()
	v.openTypes()
	v.globals.Metatable = v.missing
	v.reset() // the first script finds what every later one does
	return v
}

func (v *vm) openLibraries() {
	v.fill(v.globals, baseFunctions(v))
	v.globals.RawSetString("_G", v.globals)
	v.globals.RawSetString("_VERSION", lua.LString("Lua 5.1"))
	strings := v.table(stringFunctions(v))
	v.library("string", strings)
	v.library("table", v.table(tableFunctions(v)))
	v.library("math", v.mathLibrary())
	v.library("bit", v.table(bitFunctions))
	v.library("struct", v.table(structFunctions(v)))
	v.library("cmsgpack", v.msgpackLibrary())
	v.library("coroutine", v.table(v.coroutineFunctions()))
	v.library("cjson", v.jsonLibrary(&v.json))
	v.library("redis", v.redisLibrary())
	v.loading = v.loadingGlobals()
	v.functions = v.table(nil)
	v.functions.Metatable = v.table(nil)

	meta := v.table(nil)
	meta.RawSetString("__index", strings)
	v.L.SetMetatable(lua.LString(""), meta)
}

func (v *vm) library(name string, t *lua.LTable) {
	v.protect(t)
	v.globals.RawSetString(name, t)
}

func (v *vm) table(functions map[string]lua.LGFunction) *lua.LTable {
	t := v.L.CreateTable(0, len(functions))
	v.fill(t, functions)
	return t
}

func (v *vm) fill(t *lua.LTable, functions map[string]lua.LGFunction) {
	for name, f := range functions {
		t.RawSetString(name, v.L.NewFunction(f))
	}
}

// protect makes a table one that scripts can read only.
func (v *vm) protect(t *lua.LTable) { t.Metatable = v.lock }

func (v *vm) isProtected(t *lua.LTable) bool {
	return t.Metatable == v.lock || t.Metatable == v.missing
}

const readOnly = "Attempt to modify a readonly table"

// checkWritable is for library functions, whose errors do not name a place.
func (v *vm) checkWritable(t *lua.LTable) {
	if v.isProtected(t) {
		raise(lua.LString(readOnly))
	}
}

func missingGlobal(L *lua.LState) int {
	fail(L, "Script attempted to access nonexistent global variable '%s'", L.Get(2).String())
	return 0
}

// function makes a function of compiled code, which may call the operators.
func (v *vm) function(code *lua.FunctionProto) *lua.LFunction {
	f := v.L.NewFunctionFromProto(code)
	for i, name := range code.DbgUpvalues {
		f.Upvalues[i] = v.operators[name]
	}
	return f
}

// reset forgets everything of the last script.
func (v *vm) reset() {
	v.run = nil
	clear(v.gaps)
	v.tries, v.resumed = tries{}, 0
	v.json = defaultJSON
	v.random.seed(rand.Int32())
	v.globals.RawSetString("KEYS", lua.LNil)
	v.globals.RawSetString("ARGV", lua.LNil)
	v.L.SetTop(0)
}

// The vm is the context of its Lua state, which asks it before each instruction whether to go on.

func (v *vm) Deadline() (time.Time, bool) { return time.Time{}, false }
func (v *vm) Value(any) any               { return nil }
func (v *vm) Err() error                  { return v.stopped }

func (v *vm) Done() <-chan struct{} {
	if v.steps--; v.steps > 0 {
		return nil
	}
	return v.look()
}

// steps of a script are looked at together.
const stepsAtOnce = 4096

var closed = func() chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}()

func truncate(f float64) int64 {
	if math.IsNaN(f) || f >= math.MaxInt64 || f < math.MinInt64 {
		return math.MinInt64
	}
	return int64(f)
}
