package lua

import (
	"crypto/sha1"
	"encoding/hex"
	"strconv"
	"strings"

	"github.com/dynaring/dynaring/resp/lua/number"
	"github.com/dynaring/dynaring/resp/lua/stdlib"
	"github.com/dynaring/dynaring/resp/lua/vm"
)

// redisLibrary returns the table redis.
func (s *sandbox) redisLibrary(th *vm.Thread) *vm.Table {
	t := stdlib.Functions{
		"call":               func(th *vm.Thread) int { return s.command(th, true) },
		"pcall":              func(th *vm.Thread) int { return s.command(th, false) },
		"sha1hex":            sha1Hex,
		"error_reply":        errorReply,
		"status_reply":       statusReply,
		"setresp":            s.setProto,
		"set_repl":           setReplication,
		"acl_check_cmd":      s.mayCall,
		"replicate_commands": func(th *vm.Thread) int { return th.Return(vm.True) },
		"breakpoint":         func(th *vm.Thread) int { return th.Return(vm.False) },
		"debug":              func(*vm.Thread) int { return 0 },
	}.Table(th)
	for i, name := range []string{"REPL_NONE", "REPL_AOF", "REPL_REPLICA", "REPL_ALL"} {
		th.SetField(t, name, vm.Int(i))
	}
	th.SetField(t, "REPL_SLAVE", t.Field("REPL_REPLICA"))
	s.complete(th, t)
	return t
}

// loadingGlobals returns what a library's text sees while it is loaded: a smaller table redis, and
// nothing else. strict is the metatable that makes a missing name an error.
func (s *sandbox) loadingGlobals(th *vm.Thread, strict *vm.Table) *vm.Table {
	redis := stdlib.Functions{"register_function": s.registerFunction}.Table(th)
	redis.SetMetatable(strict)
	s.complete(th, redis)
	globals := record(th, th.String("redis"), redis.Value())
	globals.SetMetatable(strict)
	globals.Freeze()
	return globals
}

// complete adds what both variants of the table redis have, and makes the table read-only.
func (s *sandbox) complete(th *vm.Thread, t *vm.Table) {
	th.SetField(t, "log", th.NewNative(s.log))
	for i, name := range []string{"LOG_DEBUG", "LOG_VERBOSE", "LOG_NOTICE", "LOG_WARNING"} {
		th.SetField(t, name, vm.Int(i))
	}
	th.SetField(t, "REDIS_VERSION", th.String(s.version))
	th.SetField(t, "REDIS_VERSION_NUM", vm.Int(versionNumber(s.version)))
	t.Freeze()
}

// versionNumber packs a version such as "7.4.7" into a byte for each of its numbers.
func versionNumber(version string) (packed int) {
	for part := range strings.SplitSeq(version, ".") {
		n, _ := strconv.Atoi(part)
		packed = packed<<8 | n
	}
	return packed
}

// errorTable returns an error as redis.pcall does. The text begins with a code.
func errorTable(th *vm.Thread, text string) *vm.Table { return record(th, errField, th.String(text)) }

// refuse raises an error of Redis's own functions.
func refuse(th *vm.Thread, text string) { th.Raise(errorTable(th, "ERR "+text).Value()) }

// command is redis.call, and redis.pcall, which returns errors.
func (s *sandbox) command(th *vm.Thread, raises bool) int {
	args, problem := arguments(th)
	var result vm.Value
	if problem != "" {
		result = errorTable(th, "ERR "+problem).Value()
	} else {
		reply := s.Do(s.proto, args)
		th.Poll()
		raises = raises && len(reply) > 0 && reply[0] == '-'
		result = decodeReply(th, reply)
	}
	if raises {
		th.Raise(result)
	}
	return th.Return(result)
}

// arguments returns the running function's arguments as those of a command.
func arguments(th *vm.Thread) (args [][]byte, problem string) {
	n := th.Top()
	if n == 0 {
		return nil, "Please specify at least one argument for this redis lib call"
	}
	args = make([][]byte, n)
	size := 0
	for i := range args {
		if s, ok := th.Arg(i + 1).AsString(); ok {
			size += len(s)
		}
	}
	th.Allocate(size)
	all := make([]byte, 0, size+24*n)
	for i := range args {
		start := len(all)
		if s, ok := th.Arg(i + 1).AsString(); ok {
			all = append(all, s...)
		} else if f, ok := th.Arg(i + 1).AsNumber(); ok {
			all = number.Append(all, f, number.ExactDigits)
		} else {
			return nil, "Lua redis lib command arguments must be strings or integers"
		}
		args[i] = all[start:len(all):len(all)]
	}
	return args, ""
}

func (s *sandbox) mayCall(th *vm.Thread) int {
	args, problem := arguments(th)
	if problem != "" {
		refuse(th, problem)
	}
	allowed, known := s.Allows(args)
	if !known {
		refuse(th, "Invalid command passed to redis.acl_check_cmd()")
	}
	return th.Return(vm.Bool(allowed))
}

func sha1Hex(th *vm.Thread) int {
	if th.Top() != 1 {
		refuse(th, "wrong number of arguments")
	}
	s, _ := th.Arg(1).ToString()
	th.Scan(len(s))
	return th.Return(th.String(sha(s)))
}

// sha returns the name of a script.
func sha(s string) string {
	sum := sha1.Sum([]byte(s))
	return hex.EncodeToString(sum[:])
}

func errorReply(th *vm.Thread) int {
	text, ok := th.Arg(1).AsString()
	if !ok || th.Top() != 1 {
		return th.Return(errorTable(th, "ERR wrong number or type of arguments").Value())
	}
	return th.Return(errorTable(th, errorText(strings.TrimPrefix(stdlib.CString(text), "-"))).Value())
}

// errorText returns what scripts see of an error.
func errorText(s string) string {
	code, text, ok := strings.Cut(s, " ")
	if !ok {
		code, text = "ERR", s
	}
	return code + " " + strings.Trim(text, "\r\n")
}

func statusReply(th *vm.Thread) int {
	if th.Arg(1).Kind() != vm.KindString || th.Top() != 1 {
		return th.Return(errorTable(th, "ERR wrong number or type of arguments").Value())
	}
	return th.Return(record(th, okField, th.Arg(1)).Value())
}

func (s *sandbox) setProto(th *vm.Thread) int {
	if th.Top() != 1 {
		refuse(th, "redis.setresp() requires one argument.")
	}
	f, _ := th.Arg(1).ToNumber()
	if proto := int(f); proto != 2 && proto != 3 {
		refuse(th, "RESP version must be 2 or 3.")
	}
	s.proto = int(f)
	return 0
}

// setReplication checks its argument, and has no effect: what a script writes is always replicated.
func setReplication(th *vm.Thread) int {
	if th.Top() != 1 {
		refuse(th, "redis.set_repl() requires two arguments.")
	}
	if f, _ := th.Arg(1).ToNumber(); int(f)&^3 != 0 {
		refuse(th, "Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.")
	}
	return 0
}

func (s *sandbox) log(th *vm.Thread) int {
	if th.Top() < 2 {
		refuse(th, "redis.log() requires two arguments or more.")
	}
	f, ok := th.Arg(1).ToNumber()
	if !ok {
		refuse(th, "First argument must be a number (log level).")
	}
	if f < 0 || f >= 4 {
		refuse(th, "Invalid debug level.")
	}
	line := th.NewBuffer()
	for i := 2; i <= th.Top(); i++ {
		if word, ok := th.Arg(i).ToString(); ok {
			line.Add(" ")
			line.Add(word)
		}
	}
	s.Log(int(f), strings.TrimPrefix(line.Finish().String(), " "))
	return 0
}
