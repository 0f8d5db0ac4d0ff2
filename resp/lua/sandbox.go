package lua

import (
	"context"
	"fmt"
	"strings"

	"github.com/dynaring/dynaring/resp/lua/stdlib"
	"github.com/dynaring/dynaring/resp/lua/vm"
)

// sandbox is a machine with everything that a script finds in it. It runs one script at a time.
// All its tables are read-only, so it can be used again for the next script.
type sandbox struct {
	machine   *vm.Machine
	version   string // of Redis, as the table redis has it
	libraries *stdlib.State
	loading   *vm.Table // what the text of a function library sees while it is loaded

	run
}

// run is the state of one execution.
type run struct {
	Caller
	proto    int           // that redis.setresp has chosen
	failedAt string        // source and line of the error that has ended the script
	register *registration // nil unless a function library is being loaded
}

var (
	keysName = vm.Constant("KEYS")
	argsName = vm.Constant("ARGV")
)

// open adds the globals, when the sandbox is first used.
func (s *sandbox) open(th *vm.Thread) {
	s.libraries = stdlib.Open(th)
	strict := stdlib.Functions{"__index": missingGlobal}.Table(th)
	strict.Freeze()
	globals := s.machine.Globals
	th.SetField(globals, "redis", s.redisLibrary(th).Value())
	th.Set(globals, keysName, vm.Nil)
	th.Set(globals, argsName, vm.Nil)
	globals.SetMetatable(strict)
	globals.Freeze()
	s.loading = s.loadingGlobals(th, strict)
}

func missingGlobal(th *vm.Thread) int {
	name, ok := th.Arg(2).ToString()
	if !ok {
		th.Fail("Second argument to luaProtectedTableError must be a string or number")
	}
	th.Fail("Script attempted to access nonexistent global variable '%s'", stdlib.CString(name))
	return 0
}

// inSandbox calls f in a sandbox, and fails if ctx ends or the memory limit is reached. A sandbox
// that a panic has passed through is dropped.
func (e *Engine) inSandbox(ctx context.Context, c Caller, f func(*sandbox, *vm.Thread)) error {
	s, ok := e.sandboxes.Get().(*sandbox)
	if version := e.version(); !ok || s.version != version {
		s = &sandbox{machine: vm.New(e.memory), version: version}
	}
	s.run, s.machine.Host = run{Caller: c, proto: 2}, c
	err := s.machine.Run(ctx, func(th *vm.Thread) {
		if s.libraries == nil {
			s.open(th)
		}
		f(s, th)
		th.Set(s.machine.Globals, keysName, vm.Nil)
		th.Set(s.machine.Globals, argsName, vm.Nil)
	})
	switch err {
	case nil:
		s.run, s.machine.Host = run{}, nil
		s.libraries.Reset()
		e.sandboxes.Put(s)
	case vm.ErrMemory:
		return e.errMemory()
	}
	return err
}

// call calls the function below so many arguments. It returns the first result, which stays on the
// stack, or the error.
func (s *sandbox) call(th *vm.Thread, args int) (result vm.Value, ok bool) {
	first := th.Top() - args
	problem, ok := th.ProtectedCall(args, func(problem vm.Value) vm.Value {
		// The position is that of the failed function, or of its caller if it is native.
		source, line := th.Position(0)
		if line < 0 {
			source, line = th.Position(1)
		}
		if source != "" {
			s.failedAt = fmt.Sprintf("%s:%d", source, line)
		}
		return problem
	})
	if !ok {
		return problem, false
	}
	th.SetTop(first)
	return th.Arg(first), true
}

// describe returns the error that has ended a script as the text of a reply, code first.
func describe(problem vm.Value) string {
	if t, ok := problem.AsTable(); ok {
		if text, ok := t.Field("err").ToString(); ok {
			return text
		}
		return "ERR unknown error"
	}
	return "ERR " + problem.String()
}

// errorLine returns a text as the line of an error reply.
func errorLine(text string) string { return oneLine(strings.TrimRight(text, "\r\n")) }

// pushList pushes a table of strings.
func pushList(th *vm.Thread, elements [][]byte) {
	t := th.NewList(len(elements))
	th.Push(t.Value())
	for i, e := range elements {
		th.SetAt(t, i+1, th.Bytes(e))
	}
}
