package handlers

import (
	"slices"
	"strings"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/coordinator/command/spec"
	"github.com/dynaring/dynaring/resp/dispatch"
)

// commandAll answers COMMAND: every command's row.
func commandAll(c *dispatch.Caller, _ [][]byte) any { return []any(infos(c.Server.Table.Rows)) }

func infos(rows []*dispatch.Command) proto.Set {
	all := make(proto.Set, len(rows))
	for i, r := range rows {
		all[i] = infoOf(r)
	}
	return all
}

func commandCount(c *dispatch.Caller, _ [][]byte) any { return len(c.Server.Table.Rows) }

func commandInfo(c *dispatch.Caller, args [][]byte) any {
	if len(args) == 2 {
		return commandAll(c, args)
	}
	all := make([]any, len(args)-2)
	for i, name := range args[2:] {
		if r := c.Server.Table.Named(name); r != nil {
			all[i] = infoOf(r)
		}
	}
	return all
}

// infoOf returns a command as COMMAND INFO shows it.
func infoOf(r *dispatch.Command) []any {
	keys := make(proto.Set, len(r.Info.Keys))
	for i := range r.Info.Keys {
		keys[i] = keySpec(&r.Info.Keys[i])
	}
	return []any{
		r.Name, r.Arity, setOf[proto.Simple](r.Info.Flags), r.FirstKey, r.LastKey, r.KeyStep, setOf[proto.Simple](r.Info.Categories),
		setOf[string](r.Info.Tips), keys, infos(r.Subcommands),
	}
}

// setOf returns a set of simple strings or of bulk strings, depending on T.
func setOf[T ~string](words []string) proto.Set {
	set := make(proto.Set, len(words))
	for i, w := range words {
		set[i] = T(w)
	}
	return set
}

// keySpec returns a key specification as COMMAND INFO shows it.
func keySpec(k *spec.KeySpec) proto.Map {
	begin := proto.Map{"type", "index", "spec", proto.Map{"index", k.Index}}
	find := proto.Map{"type", "range", "spec", proto.Map{"lastkey", k.LastKey, "keystep", k.Step, "limit", k.Limit}}
	switch {
	case k.Unknown():
		begin = proto.Map{"type", "unknown", "spec", proto.Map{}}
		find = begin
	case k.Counted:
		find = proto.Map{"type", "keynum", "spec", proto.Map{"keynumidx", 0, "firstkey", 1, "keystep", k.Step}}
	case k.Keyword != "":
		begin = proto.Map{"type", "keyword", "spec", proto.Map{"keyword", k.Keyword, "startfrom", k.Index}}
	}
	return proto.Map{"flags", setOf[proto.Simple](strings.Fields(k.Access)), "begin_search", begin, "find_keys", find}
}

// commandList answers the names of commands and their subcommands.
func commandList(c *dispatch.Caller, args [][]byte) any {
	wants := func(*dispatch.Command) bool { return true }
	switch {
	case len(args) == 2:
	case len(args) != 5 || !command.Is(args[2], "FILTERBY"):
		return command.ErrSyntax
	case command.Is(args[3], "MODULE"):
		wants = func(*dispatch.Command) bool { return false }
	case command.Is(args[3], "ACLCAT"):
		category := "@" + strings.ToLower(string(args[4]))
		wants = func(r *dispatch.Command) bool { return r.InCategory(category) }
	case command.Is(args[3], "PATTERN"):
		p := command.AppendLower(nil, args[4])
		wants = func(r *dispatch.Command) bool { return command.Glob(p, []byte(r.Name)) }
	default:
		return command.ErrSyntax
	}
	names := []string{}
	for r := range c.Server.Table.All() {
		if wants(r) && !r.Disabled {
			names = append(names, r.Name)
		}
	}
	return names
}

func commandGetKeys(c *dispatch.Caller, args [][]byte) any { return keysOf(c, args[2:], false) }

func commandGetKeysAndFlags(c *dispatch.Caller, args [][]byte) any { return keysOf(c, args[2:], true) }

func keysOf(c *dispatch.Caller, args [][]byte, flags bool) any {
	r := c.Server.Table.Find(args)
	switch {
	case r == nil:
		return command.Fault("ERR Invalid command specified")
	case r.KeyRanges == nil:
		return command.Fault("ERR The command has no key arguments")
	case !r.Takes(len(args)):
		return command.Fault("ERR Invalid number of arguments specified for command")
	case !r.IsScript && slices.ContainsFunc(r.KeyRanges, func(k dispatch.KeyRange) bool { return k.IsEmpty(args) }): // a script needs no keys
		return command.Fault("ERR Invalid arguments specified for command") // as for PFMERGE without sources
	}
	var keys []any
	for at, k := range r.Keys(args) {
		if flags {
			keys = append(keys, []any{args[at], setOf[proto.Simple](strings.Fields(k.AccessFor(args)))})
		} else {
			keys = append(keys, args[at])
		}
	}
	return keys
}
