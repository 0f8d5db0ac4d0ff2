package script

import (
	"errors"
	"strings"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/coordinator/command/spec"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/lua"
	"github.com/dynaring/dynaring/resp/script/scriptstore"
	"github.com/dynaring/dynaring/storage/rdb"
)

// The commands FCALL and FUNCTION. libraries.go has the loaded functions, and run.go runs them.

const (
	errNoFunction      = command.Fault("ERR Function not found")
	errNoLibrary       = command.Fault("ERR Library not found")
	errFunctionKeys    = command.Fault("ERR Bad number of keys provided")
	errFunctionFlush   = command.Fault("ERR FUNCTION FLUSH only supports SYNC|ASYNC option")
	errNoFunctionCode  = command.Fault("ERR Function code is missing")
	errNoLibraryName   = command.Fault("ERR library name argument was not given")
	errRestorePolicy   = command.Fault("ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.")
	errRestoreChecksum = command.Fault("ERR DUMP payload version or checksum are wrong")
)

func (s *Runner) functionCommands() []dispatch.Command {
	return []dispatch.Command{
		{
			Spec: spec.Spec{
				Name: "fcall", Group: "scripting", Since: "7.0.0", Arity: -3,
				Flags:   "noscript stale skip_monitor no_mandatory_keys",
				Syntax:  "function numkeys:int [key...] [arg...]",
				Keys:    spec.Keys{spec.CountedKeys(2, "RW access update")},
				Summary: "Run a function of a loaded library", Cost: spec.Script,
				MayReplicate: true,
				Differs:      "aborted after a minute; redis.set_repl has no effect",
			},
			IsScript: true, Run: s.runCommand,
		},
		{
			Spec: spec.Spec{
				Name: "fcall_ro", Group: "scripting", Since: "7.0.0", Arity: -3,
				Flags:   "readonly noscript stale skip_monitor no_mandatory_keys",
				Syntax:  "function numkeys:int [key...] [arg...]",
				Keys:    spec.Keys{spec.CountedKeys(2, "RO access")},
				Summary: "FCALL that may not write", Cost: spec.Script,
			},
			IsScript: true, Run: s.runCommand,
		},
		{
			Spec: spec.Spec{
				Name: "function", Group: "scripting", Since: "7.0.0", Arity: -2, HasSubcommands: true,
				Summary: "Manage libraries of Lua functions",
			},
		},
		{
			Spec: spec.Spec{
				Name: "function|load", Group: "scripting", Since: "7.0.0", Arity: -3, Flags: "write denyoom noscript",
				Tips:    "request_policy:all_shards response_policy:all_succeeded",
				Syntax:  "[REPLACE] function-code",
				Summary: "Install a library on all nodes", Cost: spec.AllNodes,
			},
			Run: s.loadFunctions, AloneInMulti: true,
		},
		{
			Spec: spec.Spec{
				Name: "function|delete", Group: "scripting", Since: "7.0.0", Arity: 3, Flags: "write noscript",
				Tips:    "request_policy:all_shards response_policy:all_succeeded",
				Syntax:  "library-name",
				Summary: "Uninstall a library", Cost: spec.AllNodes,
			},
			Run: s.deleteFunctions, AloneInMulti: true,
		},
		{
			Spec: spec.Spec{
				Name: "function|flush", Group: "scripting", Since: "7.0.0", Arity: -2, Flags: "write noscript",
				Tips:    "request_policy:all_shards response_policy:all_succeeded",
				Syntax:  "async=[ASYNC | SYNC]",
				Summary: "Uninstall all libraries", Cost: spec.AllNodes,
				Differs: "ASYNC has no effect",
			},
			Run: s.flushFunctions, AloneInMulti: true,
		},
		{
			Spec: spec.Spec{
				Name: "function|list", Group: "scripting", Since: "7.0.0", Arity: -2, Flags: "noscript",
				Tips:    "nondeterministic_output_order",
				Syntax:  "[LIBRARYNAME library-name-pattern] [WITHCODE]",
				Summary: "Describe the installed libraries", Cost: spec.Local,
			},
			Run: s.listFunctions,
		},
		{
			Spec: spec.Spec{
				Name: "function|dump", Group: "scripting", Since: "7.0.0", Arity: 2, Flags: "noscript",
				Summary: "Export all libraries", Cost: spec.Local,
			},
			Run: s.dumpFunctions,
		},
		{
			Spec: spec.Spec{
				Name: "function|restore", Group: "scripting", Since: "7.0.0", Arity: -3,
				Flags:   "write denyoom noscript",
				Tips:    "request_policy:all_shards response_policy:all_succeeded",
				Syntax:  "serialized-value policy=[FLUSH | APPEND | REPLACE]",
				Summary: "Import what FUNCTION DUMP exported", Cost: spec.AllNodes,
			},
			Run: s.restoreFunctions, AloneInMulti: true,
		},
		{
			Spec: spec.Spec{
				Name: "function|stats", Group: "scripting", Since: "7.0.0", Arity: 2, Flags: "noscript allow_busy",
				Tips:    "nondeterministic_output request_policy:all_shards response_policy:special",
				Summary: "Count libraries, and show a running function", Cost: spec.Local,
			},
			Run: s.functionStats,
		},
		{
			Spec: spec.Spec{
				Name: "function|kill", Group: "scripting", Since: "7.0.0", Arity: 2, Flags: "noscript allow_busy",
				Tips:    "request_policy:all_shards response_policy:one_succeeded",
				Summary: "Abort functions that run too long", Cost: spec.AllNodes,
				Differs: "aborts all that are busy, on every node",
			},
			Run: func(c *dispatch.Caller, _ [][]byte) any { return s.killRunning(c, true) },
		},
		{
			Spec: spec.Spec{
				Name: "function|help", Group: "scripting", Since: "7.0.0", Arity: 2, Flags: "loading stale",
				Summary: "List the subcommands", Cost: spec.Local,
			},
			Run: dispatch.Help,
		},
	}
}

func (s *Runner) callFunction(args [][]byte) (*Job, error) {
	f := s.functions().byName[strings.ToLower(string(args[1]))]
	if f == nil {
		return nil, errNoFunction
	}
	keys, rest, err := scriptKeys(args, errFunctionKeys)
	if err != nil {
		return nil, err
	}
	return &Job{program: program{name: f.Name, Flags: f.Flags, function: f}, keys: keys, rest: rest}, nil
}

func (s *Runner) loadFunctions(c *dispatch.Caller, args [][]byte) any {
	text, replace := string(args[len(args)-1]), false
	for _, option := range args[2 : len(args)-1] {
		if !command.Is(option, "REPLACE") {
			return command.Fault("ERR Unknown option given: " + command.Quote(option))
		}
		replace = true
	}
	if len(args) > 3 && !replace {
		return errNoFunctionCode
	}
	name, err := lua.LibraryName(text)
	if err != nil {
		return scriptFault(err)
	}
	err = s.changeFunctions(c, func(now *libraries) ([]scriptstore.Item, error) {
		if now.library(name) != nil && !replace {
			if madeElsewhere(c, scriptstore.Item{Name: name, Text: text}) {
				return nil, nil
			}
			return nil, command.Fault("ERR Library '" + name + "' already exists")
		}
		lib, err := s.load(text)
		if err != nil {
			return nil, err
		}
		if _, err := now.join([]*lua.Library{lib}, true); err != nil {
			return nil, err
		}
		return []scriptstore.Item{{Name: name, Text: text}}, nil
	})
	if err != nil {
		return err
	}
	return []byte(name)
}

func (s *Runner) deleteFunctions(c *dispatch.Caller, args [][]byte) any {
	name := string(args[2])
	return orOK(s.changeFunctions(c, func(now *libraries) ([]scriptstore.Item, error) {
		tombstone := scriptstore.Item{Name: name, Deleted: true}
		if madeElsewhere(c, tombstone) {
			return nil, nil
		}
		if now.library(name) == nil {
			return nil, errNoLibrary
		}
		return []scriptstore.Item{tombstone}, nil
	}))
}

// orOK returns err as a reply, or OK if err is nil.
func orOK(err error) any {
	if err != nil {
		return err
	}
	return proto.OK
}

func (s *Runner) flushFunctions(c *dispatch.Caller, args [][]byte) any {
	switch {
	case len(args) > 3:
		return dispatch.ErrSubcommand(args)
	case len(args) == 3 && !command.Is(args[2], "SYNC") && !command.Is(args[2], "ASYNC"):
		return errFunctionFlush
	}
	return orOK(s.changeFunctions(c, func(*libraries) ([]scriptstore.Item, error) {
		return []scriptstore.Item{{Name: scriptstore.Everything, Deleted: true}}, nil
	}))
}

func (s *Runner) listFunctions(c *dispatch.Caller, args [][]byte) any {
	var pattern []byte
	code := false
	for i := 2; i < len(args); i++ {
		switch {
		case !code && command.Is(args[i], "WITHCODE"):
			code = true
		case pattern == nil && command.Is(args[i], "LIBRARYNAME"):
			if i++; i == len(args) {
				return errNoLibraryName
			}
			pattern = []byte(strings.ToLower(string(args[i])))
		default:
			return command.Fault("ERR Unknown argument " + command.Quote(args[i]))
		}
	}
	list := []any{}
	for _, lib := range s.functions().all {
		if pattern != nil && !command.Glob(pattern, []byte(strings.ToLower(lib.Name))) {
			continue
		}
		functions := make([]any, len(lib.Functions))
		for i, f := range lib.Functions {
			var description any
			if f.Description != "" {
				description = f.Description
			}
			flags := proto.Set{}
			for _, name := range f.Names {
				flags = append(flags, proto.Simple(name))
			}
			functions[i] = proto.Map{"name", f.Name, "description", description, "flags", flags}
		}
		about := proto.Map{"library_name", lib.Name, "engine", "LUA", "functions", functions}
		if code {
			about = append(about, "library_code", lib.Text)
		}
		list = append(list, about)
	}
	return list
}

func (s *Runner) dumpFunctions(c *dispatch.Caller, _ [][]byte) any {
	var texts []string
	for _, lib := range s.functions().all {
		texts = append(texts, lib.Text)
	}
	return rdb.AppendLibraries(nil, texts)
}

func (s *Runner) restoreFunctions(c *dispatch.Caller, args [][]byte) any {
	flush, replace := false, false
	switch {
	case len(args) > 4:
		return dispatch.ErrSubcommand(args)
	case len(args) == 3 || command.Is(args[3], "APPEND"):
	case command.Is(args[3], "FLUSH"):
		flush = true
	case command.Is(args[3], "REPLACE"):
		replace = true
	default:
		return errRestorePolicy
	}
	texts, err := rdb.ParseLibraries(args[2], maxLibraries)
	switch {
	case errors.Is(err, rdb.ErrChecksum):
		return errRestoreChecksum
	case err != nil:
		return command.Fault("ERR " + err.Error())
	}
	var items []scriptstore.Item
	if flush {
		items = append(items, scriptstore.Item{Name: scriptstore.Everything, Deleted: true})
	}
	given := newLibraries()
	for _, text := range texts {
		lib, err := s.load(text)
		if err != nil {
			return err
		}
		if given.library(lib.Name) != nil {
			return command.Fault("ERR Library '" + lib.Name + "' already exists")
		}
		if given, err = given.join([]*lua.Library{lib}, false); err != nil {
			return err
		}
		items = append(items, scriptstore.Item{Name: lib.Name, Text: text})
	}
	return orOK(s.changeFunctions(c, func(now *libraries) ([]scriptstore.Item, error) {
		if flush {
			now = newLibraries()
		} else if !replace && madeElsewhere(c, items...) {
			return nil, nil
		}
		_, err := now.join(given.all, replace)
		return items, err
	}))
}

func (s *Runner) functionStats(c *dispatch.Caller, _ [][]byte) any {
	all := s.functions()
	return proto.Map{
		"running_script", s.runningFunction(c),
		"engines", proto.Map{"LUA", proto.Map{"libraries_count", len(all.all), "functions_count", len(all.byName)}},
	}
}
