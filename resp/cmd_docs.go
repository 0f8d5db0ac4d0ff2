package resp

import "github.com/dynaring/dynaring/coordinator/command"

// commandDocs answers COMMAND DOCS, from which redis-cli makes its hints.
func commandDocs(b *batch, args [][]byte) any {
	rows := b.s.table.rows
	if len(args) > 2 {
		rows = nil
		for _, name := range args[2:] {
			if r := b.s.table.named(name, nil); r != nil {
				rows = append(rows, r)
			}
		}
	}
	return docs(rows)
}

func docs(rows []*commandSpec) (all Map) {
	for _, r := range rows {
		all = append(all, r.name, r.doc())
	}
	return all
}

// addIf adds an entry, if there is a value.
func (m *Map) addIf(is bool, name string, value any) {
	if is {
		*m = append(*m, name, value)
	}
}

func (r *commandSpec) doc() Map {
	i := r.info
	history := make(Set, len(i.History))
	for at, h := range i.History {
		history[at] = []string{h[0], h[1]}
	}
	d := Map{"summary", i.Summary, "since", i.Since, "group", i.Group}
	d.addIf(i.Complexity != "", "complexity", i.Complexity)
	d.addIf(len(i.DocFlags) > 0, "doc_flags", setOf[Simple](i.DocFlags))
	d.addIf(i.DeprecatedSince != "", "deprecated_since", i.DeprecatedSince)
	d.addIf(i.ReplacedBy != "", "replaced_by", i.ReplacedBy)
	d.addIf(len(history) > 0, "history", history)
	d.addIf(len(i.Arguments) > 0, "arguments", arguments(i.Arguments))
	d.addIf(len(r.subs) > 0, "subcommands", docs(r.subs))
	return d
}

func arguments(args []command.Argument) []any {
	all := make([]any, len(args))
	for i := range args {
		a := &args[i]
		var flags Set
		for _, f := range []struct {
			is   bool
			name Simple
		}{{a.Optional, "optional"}, {a.Multiple, "multiple"}, {a.MultipleToken, "multiple_token"}} {
			if f.is {
				flags = append(flags, f.name)
			}
		}
		d := Map{"name", a.Name, "type", a.Type}
		d.addIf(a.Type == "key" || a.KeySpec > 0, "key_spec_index", a.KeySpec)
		d.addIf(a.Token != "" || a.Type == "pure-token", "token", a.Token)
		d.addIf(a.Since != "", "since", a.Since)
		d.addIf(a.DeprecatedSince != "", "deprecated_since", a.DeprecatedSince)
		d.addIf(flags != nil, "flags", flags)
		d.addIf(len(a.Arguments) > 0, "arguments", arguments(a.Arguments))
		all[i] = d
	}
	return all
}
