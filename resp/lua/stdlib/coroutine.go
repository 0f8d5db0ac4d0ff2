package stdlib

import "github.com/dynaring/dynaring/resp/lua/vm"

var coroutineFunctions = Functions{
	"create":  func(th *vm.Thread) int { return th.Return(newCoroutine(th).Value()) },
	"resume":  resume,
	"running": running,
	"status":  func(th *vm.Thread) int { return th.Return(th.String(checkCoroutine(th).Status().String())) },
	"wrap":    wrap,
	"yield":   (*vm.Thread).Yield,
}

func newCoroutine(th *vm.Thread) *vm.Thread {
	if !th.Arg(1).IsLuaFunction() {
		th.FailArg(1, "Lua function expected")
	}
	return th.NewCoroutine(th.Arg(1))
}

func checkCoroutine(th *vm.Thread) *vm.Thread {
	co, ok := th.Arg(1).AsThread()
	if !ok {
		th.FailArg(1, "coroutine expected")
	}
	return co
}

func resume(th *vm.Thread) int {
	results, ok := th.Resume(checkCoroutine(th), th.Top()-1)
	th.Insert(2, vm.Bool(ok))
	return 1 + results
}

func running(th *vm.Thread) int {
	if th.IsMain() {
		return th.Return(vm.Nil)
	}
	return th.Return(th.Value())
}

func wrap(th *vm.Thread) int {
	co := newCoroutine(th)
	return th.Return(th.NewNative(func(th *vm.Thread) int {
		results, ok := th.Resume(co, th.Top())
		if !ok {
			th.Raise(withPosition(th, th.Pop(), 1))
		}
		return results
	}, co.Value()))
}
