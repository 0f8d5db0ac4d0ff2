package script

import (
	"bytes"
	"strconv"
	"strings"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/lua"
	"github.com/dynaring/dynaring/resp/scriptstore"
)

// The commands EVAL, EVALSHA and SCRIPT. runner.go finds the scripts, and run.go runs them.

const (
	errScriptKeys = command.Fault("ERR value is not an integer or out of range")
	errNoScript   = command.Fault("NOSCRIPT No matching script. Please use EVAL.")
	errNoDebugger = command.Fault("ERR there is no debugger for scripts here: try them with redis-server's, as they run there in the same way")
	errFlushMode  = command.Fault("ERR SCRIPT FLUSH only support SYNC|ASYNC option")
	partlyLong    = "one that takes more than a minute is ended, and nothing of it is kept"
	partlyScripts = "a script that takes more than a minute is ended, and nothing of it is kept; what PUBLISH answers in a script does not count patterns, and at other nodes those who had subscribed up to a second ago"
	partlyKill    = "if several are busy, on whichever nodes, all of them are ended"
)

func (s *Runner) scriptCommands() []dispatch.Command {
	return []dispatch.Command{
		s.scriptRow("eval", partlyScripts),
		s.scriptRow("eval_ro", ""),
		s.scriptRow("evalsha", partlyScripts),
		s.scriptRow("evalsha_ro", ""),
		{Name: "script"},
		{Name: "script|load", Run: s.loadScript},
		{Name: "script|exists", Run: s.scriptsExist},
		{Name: "script|flush", Run: flushScripts},
		{Name: "script|kill", Run: func(c *dispatch.Caller, _ [][]byte) any { return s.killRunning(c, false) }, Partly: partlyKill},
		{Name: "script|debug", Refused: errNoDebugger},
		{Name: "script|help", Run: dispatch.Always(scriptHelp)},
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

var scriptHelp = dispatch.Help("SCRIPT",
	"DEBUG (YES|SYNC|NO)",
	"    Set the debug mode for subsequent scripts executed.",
	"EXISTS <sha1> [<sha1> ...]",
	"    Return information about the existence of the scripts in the script cache.",
	"FLUSH [ASYNC|SYNC]",
	"    Flush the Lua scripts cache. Very dangerous on replicas.",
	"    When called without the optional mode argument, the behavior is determined by the",
	"    lazyfree-lazy-user-flush configuration directive. Valid modes are:",
	"    * ASYNC: Asynchronously flush the scripts cache.",
	"    * SYNC: Synchronously flush the scripts cache.",
	"KILL",
	"    Kill the currently executing Lua script.",
	"LOAD <script>",
	"    Load a script into the scripts cache without executing it.")
