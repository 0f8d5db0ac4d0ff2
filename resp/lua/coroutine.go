package lua

import lua "github.com/yuin/gopher-lua"

// maxResumed is how many coroutines may be running inside each other: about as many as in Redis.
const maxResumed = 200

// coroutineFunctions returns gopher-lua's coroutines, with Lua's errors and this package's limits.
func (v *vm) coroutineFunctions() map[string]lua.LGFunction {
	v.L.Push(v.L.NewFunction(lua.OpenCoroutine))
	v.L.Call(0, 1)
	functions := map[string]lua.LGFunction{}
	v.L.Get(-1).(*lua.LTable).ForEach(func(name, f lua.LValue) {
		functions[name.String()] = f.(*lua.LFunction).GFunction
	})
	v.L.SetTop(0)
	create, resume := functions["create"], functions["resume"]
	functions["create"] = func(L *lua.LState) int {
		if f, ok := L.Get(1).(*lua.LFunction); !ok || f.IsG {
			failArg(L, 1, "Lua function expected")
		}
		v.grow(coroutineSize)
		create(L)
		thread := L.Get(-1).(*lua.LState)
		thread.SetContext(v)
		keepUpvalues(thread)
		return 1
	}
	functions["resume"] = func(L *lua.LState) int {
		thread, ok := L.Get(1).(*lua.LState)
		if !ok {
			failArg(L, 1, "coroutine expected")
		}
		if state := L.Status(thread); state != "suspended" {
			L.Push(lua.LFalse)
			L.Push(lua.LString("cannot resume " + state + " coroutine"))
			return 2
		}
		if v.resumed == maxResumed {
			L.Push(lua.LFalse)
			L.Push(lua.LString("C stack overflow"))
			return 2
		}
		before := v.tries
		v.tries = tries{}
		v.resumed++
		n := resume(L)
		v.resumed--
		v.tries = before
		if thread.Dead {
			closeUpvalues(thread, 0)
		}
		if v.stopped != nil {
			v.stop()
		}
		return n
	}
	yield := functions["yield"]
	functions["yield"] = func(L *lua.LState) int {
		if L.Parent == nil || v.tries.running > 0 {
			raise(lua.LString("attempt to yield across metamethod/C-call boundary"))
		}
		return yield(L)
	}
	functions["wrap"] = func(L *lua.LState) int {
		functions["create"](L)
		thread := L.Get(-1)
		L.Push(L.NewFunction(func(L *lua.LState) int {
			L.Insert(thread, 1)
			n := functions["resume"](L)
			if L.Get(-n) == lua.LTrue {
				return n - 1
			}
			problem := L.Get(-1)
			if s, ok := toString(problem); ok {
				problem = lua.LString(where(L, 1) + s)
			}
			raise(problem)
			return 0
		}))
		return 1
	}
	return functions
}
