package script

import (
	"bytes"
	"strconv"
	"strings"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/spec"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/lua"
	"github.com/dynaring/dynaring/resp/script/scriptstore"
)

// The commands EVAL, EVALSHA and SCRIPT. runner.go finds the scripts, and run.go runs them.

const (
	errScriptKeys = command.Fault("ERR value is not an integer or out of range")
	errNoScript   = command.Fault("NOSCRIPT No matching script. Please use EVAL.")
	errNoDebugger = command.Fault("ERR there is no debugger for scripts here: try them with redis-server's, as they run there in the same way")
	errFlushMode  = command.Fault("ERR SCRIPT FLUSH only support SYNC|ASYNC option")
)

func (s *Runner) scriptCommands() []dispatch.Command {
	return []dispatch.Command{
		{
			Spec: spec.Spec{
				Name: "eval", Group: "scripting", Since: "2.6.0", Arity: -3,
				Flags:   "noscript stale skip_monitor no_mandatory_keys",
				Syntax:  "script numkeys:int [key...] [arg...]",
				Keys:    spec.Keys{spec.CountedKeys(2, "RW access update")},
				Summary: "Run Lua source as a transaction", Cost: spec.Script,
				MayReplicate: true,
				Differs:      "aborted after a minute; redis.set_repl has no effect",
			},
			IsScript: true, Run: s.runCommand,
		},
		{
			Spec: spec.Spec{
				Name: "eval_ro", Group: "scripting", Since: "7.0.0", Arity: -3,
				Flags:   "readonly noscript stale skip_monitor no_mandatory_keys",
				Syntax:  "script numkeys:int [key...] [arg...]",
				Keys:    spec.Keys{spec.CountedKeys(2, "RO access")},
				Summary: "EVAL that may not write", Cost: spec.Script,
			},
			IsScript: true, Run: s.runCommand,
		},
		{
			Spec: spec.Spec{
				Name: "evalsha", Group: "scripting", Since: "2.6.0", Arity: -3,
				Flags:   "noscript stale skip_monitor no_mandatory_keys",
				Syntax:  "sha1 numkeys:int [key...] [arg...]",
				Keys:    spec.Keys{spec.CountedKeys(2, "RW access update")},
				Summary: "Run a stored script by its SHA-1", Cost: spec.Script,
				MayReplicate: true,
				Differs:      "aborted after a minute; redis.set_repl has no effect",
			},
			IsScript: true, Run: s.runCommand,
		},
		{
			Spec: spec.Spec{
				Name: "evalsha_ro", Group: "scripting", Since: "7.0.0", Arity: -3,
				Flags:   "readonly noscript stale skip_monitor no_mandatory_keys",
				Syntax:  "sha1 numkeys:int [key...] [arg...]",
				Keys:    spec.Keys{spec.CountedKeys(2, "RO access")},
				Summary: "EVALSHA that may not write", Cost: spec.Script,
			},
			IsScript: true, Run: s.runCommand,
		},
		{
			Spec: spec.Spec{
				Name: "script", Group: "scripting", Since: "2.6.0", Arity: -2, HasSubcommands: true,
				Summary: "Manage stored Lua scripts",
			},
		},
		{
			Spec: spec.Spec{
				Name: "script|load", Group: "scripting", Since: "2.6.0", Arity: 3, Flags: "noscript stale",
				Tips:    "request_policy:all_nodes response_policy:all_succeeded",
				Syntax:  "script",
				Summary: "Store a script on all nodes", Cost: spec.AllNodes,
			},
			Run: s.loadScript,
		},
		{
			Spec: spec.Spec{
				Name: "script|exists", Group: "scripting", Since: "2.6.0", Arity: -3, Flags: "noscript",
				Tips:    "request_policy:all_shards response_policy:agg_logical_and",
				Syntax:  "sha1...",
				Summary: "Test which SHA-1s are stored", Cost: spec.Local,
			},
			Run: s.scriptsExist,
		},
		{
			Spec: spec.Spec{
				Name: "script|flush", Group: "scripting", Since: "2.6.0", Arity: -2, Flags: "noscript",
				Tips:    "request_policy:all_nodes response_policy:all_succeeded",
				Syntax:  "async=[ASYNC | SYNC]@6.2.0",
				Summary: "Forget all stored scripts", Cost: spec.AllNodes,
				Differs: "ASYNC has no effect",
			},
			Run: flushScripts,
		},
		{
			Spec: spec.Spec{
				Name: "script|kill", Group: "scripting", Since: "2.6.0", Arity: 2, Flags: "noscript allow_busy",
				Tips:    "request_policy:all_shards response_policy:one_succeeded",
				Summary: "Abort scripts that run too long", Cost: spec.AllNodes,
				Differs: "aborts all that are busy, on every node",
			},
			Run: func(c *dispatch.Caller, _ [][]byte) any { return s.killRunning(c, false) },
		},
		{
			Spec: spec.Spec{
				Name: "script|debug", Group: "scripting", Since: "3.2.0", Arity: 3, Flags: "noscript",
				Syntax:  "mode=(YES | SYNC | NO)",
				Summary: "Debug scripts", Cost: spec.Local,
				Differs: "refused: there is no Lua debugger",
			},
			Refused: errNoDebugger,
		},
		{
			Spec: spec.Spec{
				Name: "script|help", Group: "scripting", Since: "5.0.0", Arity: 2, Flags: "loading stale",
				Summary: "List the subcommands", Cost: spec.Local,
			},
			Run: dispatch.Help,
		},
	}
}

func (s *Runner) eval(c *dispatch.Caller, args [][]byte) (*Job, error) {
	return evaluate(args, func(text string) (*lua.Script, error) { return s.compile(c.Context, text) })
}

func (s *Runner) evalSHA(c *dispatch.Caller, args [][]byte) (*Job, error) {
	if len(args[1]) != shaLength {
		return nil, errNoScript
	}
	return evaluate(args, func(sha string) (*lua.Script, error) {
		if found := s.find(c.Context, strings.ToLower(sha)); found != nil {
			return found, nil
		}
		return nil, errNoScript
	})
}

func evaluate(args [][]byte, find func(string) (*lua.Script, error)) (*Job, error) {
	keys, rest, err := scriptKeys(args, errScriptKeys)
	if err != nil {
		return nil, err
	}
	found, err := find(string(args[1]))
	if err != nil {
		return nil, scriptFault(err)
	}
	return &Job{program: program{name: found.SHA, Flags: found.Flags, script: found}, keys: keys, rest: rest}, nil
}

// scriptFault returns the reply to an error of the engine.
func scriptFault(err error) error {
	if f, ok := err.(lua.Fault); ok {
		return command.Fault(f)
	}
	return err
}

// scriptKeys splits the arguments of a script or function into keys and the rest. It returns
// notNumber if the number of keys is not a number.
func scriptKeys(args [][]byte, notNumber error) (keys, rest [][]byte, err error) {
	n, err := strconv.ParseInt(string(args[2]), 10, 64)
	switch {
	case err != nil:
		return nil, nil, notNumber
	case n > int64(len(args)-3):
		return nil, nil, command.Fault("ERR Number of keys can't be greater than number of args")
	case n < 0:
		return nil, nil, command.Fault("ERR Number of keys can't be negative")
	}
	return args[3 : 3+n], args[3+n:], nil
}

func (s *Runner) loadScript(c *dispatch.Caller, args [][]byte) any {
	found, err := s.compile(c.Context, string(args[2]))
	if err != nil {
		return scriptFault(err)
	}
	if err := c.Server.Cluster.StoreScripts(scriptstore.Scripts, scriptstore.Item{Name: found.SHA, Text: found.Text}); err != nil {
		return err
	}
	return []byte(found.SHA)
}

func (s *Runner) scriptsExist(c *dispatch.Caller, args [][]byte) any {
	found := make([]any, len(args)-2)
	for i, name := range args[2:] {
		found[i] = int64(0)
		if s.find(c.Context, strings.ToLower(string(name))) != nil {
			found[i] = int64(1)
		}
	}
	return found
}

func flushScripts(c *dispatch.Caller, args [][]byte) any {
	if len(args) > 3 || len(args) == 3 && !bytes.EqualFold(args[2], []byte("SYNC")) && !bytes.EqualFold(args[2], []byte("ASYNC")) {
		return errFlushMode
	}
	return orOK(c.Server.Cluster.StoreScripts(scriptstore.Scripts, scriptstore.Item{Name: scriptstore.Everything, Deleted: true}))
}
