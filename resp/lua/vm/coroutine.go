package vm

// Status is the state of a coroutine.
type Status uint8

// The states of a coroutine. A Normal one has resumed another.
const (
	Suspended Status = iota
	Running
	Normal
	Dead
)

func (s Status) String() string { return [...]string{"suspended", "running", "normal", "dead"}[s] }

// NewCoroutine returns a coroutine that will call a Lua function.
func (th *Thread) NewCoroutine(f Value) *Thread {
	th.Allocate(threadSize + initialStack*valueSize)
	co := newThread(th.m)
	co.Push(f)
	return co
}

// Status returns the state of the thread.
func (th *Thread) Status() Status { return th.status }

// IsMain reports whether the thread is the script itself, and not a coroutine.
func (th *Thread) IsMain() bool { return th == th.m.main }

// Resume runs a coroutine until it yields or ends. It moves so many arguments from the top of the stack
// to the coroutine, and pushes what that yields or returns. If not ok, the only result is the error.
// The coroutine must be reachable from the stack.
func (th *Thread) Resume(co *Thread, args int) (results int, ok bool) {
	if refusal := co.checkResumable(); refusal != "" {
		th.top -= args
		return th.Return(th.String(refusal)), false
	}
	th.moveTo(co, args)
	nesting := th.m.nesting
	th.m.nesting++
	th.status, co.status = Normal, Running
	problem, failed := co.try(func() { co.proceed(args) })
	th.status, th.m.nesting = Running, nesting
	if co.status == Suspended {
		results = co.Top()
	} else if co.status = Dead; !failed {
		results = co.top
	}
	fits := th.HasRoom(results + 1)
	co.moveTo(th, results)
	if co.status == Dead {
		co.reset()
	}
	if failed {
		return th.Return(problem), false
	}
	if !fits {
		th.Fail("too many results to resume")
	}
	return results, true
}

// checkResumable returns why the coroutine cannot be resumed now, or "".
func (th *Thread) checkResumable() string {
	switch {
	case th.status != Suspended:
		return "cannot resume " + th.status.String() + " coroutine"
	case th.m.nesting < MaxNesting:
		return ""
	case len(th.frames) == 0: // as in Lua 5.1, a coroutine that cannot start is lost
		th.status = Dead
	}
	return "C stack overflow"
}

func (th *Thread) moveTo(to *Thread, n int) {
	to.reserve(to.top + n)
	to.top += copy(to.stack[to.top:], th.stack[th.top-n:th.top])
	th.top -= n
}

// proceed starts the coroutine, or returns from the call in which it has yielded.
func (th *Thread) proceed(args int) {
	if len(th.frames) == 0 {
		th.begin(0, All)
	} else {
		want := th.frame().want
		if th.finish(th.top-args, args); want != All {
			th.restoreTop()
		}
	}
	th.execute(0)
}

// Yield suspends the coroutine, and gives all values of the native function to Resume. The native
// function must return the result of Yield at once.
func (th *Thread) Yield() int {
	if th.IsMain() || th.nesting > 0 {
		th.failHere("attempt to yield across metamethod/C-call boundary")
	}
	th.status = Suspended
	return 0
}
