package handlers

import (
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/coordinator/command/spec"
	"github.com/dynaring/dynaring/resp/dispatch"
)

// commandDocs answers COMMAND DOCS, from which redis-cli makes its hints.
func commandDocs(c *dispatch.Caller, args [][]byte) any {
	rows := c.Server.Table.Rows
	if len(args) > 2 {
		rows = nil
		for _, name := range args[2:] {
			if r := c.Server.Table.Named(name); r != nil {
				rows = append(rows, r)
			}
		}
	}
	return docs(rows)
}

func docs(rows []*dispatch.Command) (all proto.Map) {
	for _, r := range rows {
		all = append(all, r.Name, docOf(r))
	}
	return all
}

// addIf adds an entry, if there is a value.
func addIf(m *proto.Map, is bool, name string, value any) {
	if is {
		*m = append(*m, name, value)
	}
}

func docOf(r *dispatch.Command) proto.Map {
	i := r.Info
	d := proto.Map{"summary", i.Summary, "since", i.Since, "group", i.Group}
	addIf(&d, i.Cost != 0, "complexity", i.Complexity())
	addIf(&d, len(i.DocFlags) > 0, "doc_flags", setOf[proto.Simple](i.DocFlags))
	addIf(&d, i.Deprecated != "", "deprecated_since", i.Deprecated)
	addIf(&d, i.ReplacedBy != "", "replaced_by", i.ReplacedBy)
	addIf(&d, len(i.Arguments) > 0, "arguments", arguments(i.Arguments))
	addIf(&d, len(r.Subcommands) > 0, "subcommands", docs(r.Subcommands))
	return d
}

func arguments(args []spec.Argument) []any {
	all := make([]any, len(args))
	for i := range args {
		a := &args[i]
		var flags proto.Set
		for _, f := range []struct {
			is   bool
			name proto.Simple
		}{{a.Optional, "optional"}, {a.Multiple, "multiple"}, {a.MultipleToken, "multiple_token"}} {
			if f.is {
				flags = append(flags, f.name)
			}
		}
		d := proto.Map{"name", a.Name, "type", a.Type}
		addIf(&d, a.Type == "key" || a.KeySpec > 0, "key_spec_index", a.KeySpec)
		addIf(&d, a.Token != "" || a.Type == "pure-token", "token", a.Token)
		addIf(&d, a.Since != "", "since", a.Since)
		addIf(&d, a.DeprecatedSince != "", "deprecated_since", a.DeprecatedSince)
		addIf(&d, flags != nil, "flags", flags)
		addIf(&d, len(a.Arguments) > 0, "arguments", arguments(a.Arguments))
		all[i] = d
	}
	return all
}
