package dispatch

import (
	"fmt"
	"iter"
	"slices"

	"github.com/dynaring/dynaring/coordinator/command"
)

// Table is every command by its lower-case name, and in order.
type Table struct {
	Rows    []*Command          // without subcommands
	byName  map[string]*Command // subcommands too, by their full names
	longest int
}

// NewTable makes the table. Rows of subcommands have to follow that of their container.
func NewTable(groups ...[]Command) (*Table, error) {
	t := &Table{byName: make(map[string]*Command)}
	rows := slices.Concat(groups...)
	for i := range rows {
		r := &rows[i]
		var err error
		if r.Info, err = r.Compile(); err != nil {
			return nil, err
		}
		if t.byName[r.Name] != nil {
			return nil, fmt.Errorf("resp: the command %s has two rows", r.Name)
		}
		r.complete()
		t.byName[r.Name] = r
		t.longest = max(t.longest, len(r.Name))
		if r.Info.Container == "" {
			t.Rows = append(t.Rows, r)
			continue
		}
		container := t.byName[r.Info.Container]
		if container == nil {
			return nil, fmt.Errorf("resp: the command %s comes before its container", r.Name)
		}
		container.Subcommands = append(container.Subcommands, r)
	}
	return t, nil
}

// Find returns the row of a command or subcommand, nil if there is none.
func (t *Table) Find(args [][]byte) *Command {
	r := t.Named(args[0], nil)
	switch {
	case r == nil || r.Info.Container != "":
		return nil
	case r.Subcommands == nil || len(args) < 2:
		return r
	}
	return t.Named(args[0], args[1])
}

// Named returns the row with a name, or with a name and a subcommand, in upper or lower case.
func (t *Table) Named(name, sub []byte) *Command {
	var room [64]byte
	if len(name)+1+len(sub) > min(t.longest+1, len(room)) {
		return nil
	}
	lower := command.AppendLower(room[:0], name)
	if sub != nil {
		lower = command.AppendLower(append(lower, '|'), sub)
	}
	return t.byName[string(lower)]
}

// Lookup finds the row of a command and checks its arity. Its errors are Redis's. If
// the command exists, Lookup returns the row together with the error.
func (t *Table) Lookup(args [][]byte) (*Command, error) {
	r := t.Find(args)
	switch {
	case r == nil && t.Find(args[:1]) != nil:
		return nil, errUnknownSubcommand(args)
	case r == nil:
		return nil, errUnknownCommand(args)
	case !r.Takes(len(args)):
		return r, command.ErrArity(r.Name)
	case r.Refused != "":
		return r, r.Refused
	}
	return r, nil
}

// All yields all commands. Subcommands follow their container.
func (t *Table) All() iter.Seq[*Command] {
	return func(yield func(*Command) bool) {
		for _, row := range t.Rows {
			for _, r := range append([]*Command{row}, row.Subcommands...) {
				if !yield(r) {
					return
				}
			}
		}
	}
}
