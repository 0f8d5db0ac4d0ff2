package lua

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/dynaring/dynaring/resp/lua/vm"
)

// Library is what FUNCTION LOAD loads: functions that clients can call by name.
type Library struct {
	Name, Text string
	Functions  []*Function // in the order in which they are registered
	code       *vm.Proto
	sha        string
}

// Function is one of a library's functions.
type Function struct {
	Name, Description string
	Flags
	library *Library
}

// LibrarySHA returns the SHA1 of the text of the function's library.
func (f *Function) LibrarySHA() string { return f.library.sha }

// maxLoading is how long a library's text may run.
const maxLoading = 500 * time.Millisecond

const errLoading = Fault("ERR Error registering functions: ERR FUNCTION LOAD timeout")

// Load runs a library's text, and returns the functions that it registers. An error is a Fault, or
// the cause for which ctx has ended.
func (e *Engine) Load(ctx context.Context, text string, c Caller) (*Library, error) {
	name, body, err := libraryHeader(text)
	if err != nil {
		return nil, err
	}
	l := &Library{Name: name, Text: text, sha: sha(text)}
	if l.code, err = e.compile(ctx, body, librarySource, "ERR Error compiling function: "); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, maxLoading, errLoading)
	defer cancel()
	var failed error
	err = e.inSandbox(ctx, c, func(s *sandbox, th *vm.Thread) {
		r, problem, ok := s.load(th, l)
		if l.Functions = r.functions; !ok {
			failed = Fault(errorLine("ERR Error registering functions: " + describe(problem)))
		} else if len(l.Functions) == 0 {
			failed = Fault("ERR No functions registered")
		}
	})
	if err = cmp.Or(err, failed); err != nil {
		return nil, err
	}
	return l, nil
}

// registration is what the text of a library has registered.
type registration struct {
	library   *Library
	functions []*Function
	callbacks *vm.Table // by name
}

var indexName = vm.Constant("__index")

// load runs a library's text. Every function call runs it again, so no call sees what another
// call has left in the library's variables.
func (s *sandbox) load(th *vm.Thread, l *Library) (r *registration, problem vm.Value, ok bool) {
	r = &registration{library: l, callbacks: th.NewTable(0, 0)}
	th.Push(r.callbacks.Value())
	// The library's globals are a proxy: first for the globals of loading, then for the usual
	// ones.
	globals, proxy := th.NewTable(0, 0), record(th, indexName, s.loading.Value())
	globals.SetMetatable(proxy)
	globals.Freeze()
	th.Push(th.Load(l.code, globals, 0))
	s.register = r
	problem, ok = th.ProtectedCall(0, nil)
	s.register = nil
	th.Set(proxy, indexName, s.machine.Globals.Value())
	return r, problem, ok
}

// Call runs a function, as Run runs a script.
func (e *Engine) Call(ctx context.Context, f *Function, keys, args [][]byte, proto int, c Caller) (reply []byte, err error) {
	err = e.inSandbox(ctx, c, func(s *sandbox, th *vm.Thread) {
		r, result, ok := s.load(th, f.library)
		if ok {
			th.Push(r.callbacks.Field(f.Name))
			pushList(th, keys)
			pushList(th, args)
			result, ok = s.call(th, 2)
		}
		reply = s.reply(th, result, ok, f.Name, proto)
	})
	return reply, err
}

// functionSize is about what a Function holds besides its texts.
const functionSize = 128

// registerFunction is redis.register_function.
func (s *sandbox) registerFunction(th *vm.Thread) int {
	r := s.register
	if r == nil {
		refuse(th, "redis.register_function can only be called on FUNCTION LOAD command")
	}
	f := &Function{library: r.library, Flags: Flags{Declared: true}}
	var callback vm.Value
	switch th.Top() {
	case 1:
		callback = f.named(th, th.Arg(1))
	case 2:
		name, ok := th.Arg(1).ToString()
		if !ok {
			refuse(th, "first argument to redis.register_function must be a string")
		}
		if f.Name, callback = name, th.Arg(2); callback.Kind() != vm.KindFunction {
			refuse(th, "second argument to redis.register_function must be a function")
		}
	default:
		refuse(th, "wrong number of arguments to redis.register_function")
	}
	if !isName(f.Name) {
		th.Raise(errorTable(th, string(errName)).Value())
	}
	if !r.callbacks.Field(f.Name).IsNil() {
		refuse(th, "Function already exists in the library")
	}
	th.Pin(functionSize + len(f.Description))
	th.SetField(r.callbacks, f.Name, callback)
	r.functions = append(r.functions, f)
	return 0
}

// named reads the arguments of register_function{function_name = …, callback = …}.
func (f *Function) named(th *vm.Thread, arguments vm.Value) (callback vm.Value) {
	t, ok := arguments.AsTable()
	if !ok {
		refuse(th, "calling redis.register_function with a single argument is only applicable to Lua table (representing named arguments).")
	}
	named := false
	for key, value := range th.Pairs(t) {
		name, ok := key.ToString()
		if !ok {
			refuse(th, "named argument key given to redis.register_function is not a string")
		}
		switch strings.ToLower(name) {
		case "function_name":
			if f.Name, named = value.ToString(); !named {
				refuse(th, "function_name argument given to redis.register_function must be a string")
			}
		case "description":
			if f.Description, ok = value.ToString(); !ok {
				refuse(th, "description argument given to redis.register_function must be a string")
			}
		case "callback":
			if callback = value; callback.Kind() != vm.KindFunction {
				refuse(th, "callback argument given to redis.register_function must be a function")
			}
		case "flags":
			f.setFlags(th, value)
		default:
			refuse(th, "unknown argument given to redis.register_function")
		}
	}
	if !named {
		refuse(th, "redis.register_function must get a function name argument")
	}
	if callback.IsNil() {
		refuse(th, "redis.register_function must get a callback argument")
	}
	return callback
}

func (f *Function) setFlags(th *vm.Thread, value vm.Value) {
	list, ok := value.AsTable()
	if !ok {
		refuse(th, "flags argument to redis.register_function must be a table representing function flags")
	}
	for i := 1; !list.At(i).IsNil(); i++ {
		if name, ok := list.At(i).ToString(); !ok || !f.add(strings.ToLower(name)) {
			refuse(th, "unknown flag given")
		}
	}
}
