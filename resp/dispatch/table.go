package dispatch

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/resp/acl"
)

// Table is every command by its lower-case name, and in order. Clients know a command by its own
// name unless [Table.Rename] has changed that. The server itself, and the rules of users, always
// use its own name.
type Table struct {
	Rows    []*Command   // that clients can use, without subcommands
	Catalog *acl.Catalog // all commands, as the rules of users name them

	all          []*Command          // Rows, and those that are disabled
	byName       map[string]*Command // subcommands too, by their full names
	byClientName map[string]*Command // likewise, but renamed and without those that are disabled
}

// maxName is how many bytes the name of a command may have, including that of a subcommand.
const maxName = 256

// NewTable makes the table. Rows of subcommands have to follow that of their container.
func NewTable(groups ...[]Command) (*Table, error) {
	t := &Table{Catalog: acl.NewCatalog(), byName: make(map[string]*Command)}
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
		if r.Info.Container == "" {
			t.all = append(t.all, r)
		} else if container := t.byName[r.Info.Container]; container != nil {
			container.Subcommands = append(container.Subcommands, r)
		} else {
			return nil, fmt.Errorf("resp: the command %s comes before its container", r.Name)
		}
		r.Permission = t.Catalog.Add(r.Info, r.FindKeys)
	}
	t.Rows, t.byClientName = slices.Clone(t.all), maps.Clone(t.byName)
	return t, nil
}

// Rename is a line rename-command of redis.conf.
type Rename struct {
	From string // the name that clients use so far
	To   string // "": the command is disabled
}

// onlyInRedis are the commands of Redis that have no row. A hardened redis.conf may well name them,
// whereas any other unknown name is a typo that would leave a command open.
var onlyInRedis = []string{"failover", "pfdebug", "pfselftest", "psync"}

// Rename changes the names under which clients and their scripts know commands, with all their
// subcommands. One of our own commands is disabled with any of its counterparts, unless it is renamed
// itself. Rename must be called once, before the table is in use.
func (t *Table) Rename(renames ...Rename) error {
	for _, rename := range renames {
		if err := t.applyRename(rename); err != nil {
			return err
		}
	}
	isRenamed := func(name string) bool { return t.byName[name] != nil && t.byName[name].renamed }
	for _, r := range t.all {
		if !r.renamed && slices.ContainsFunc(strings.Fields(r.Counterparts), isRenamed) {
			t.setClientName(r, "")
		}
	}
	return nil
}

func (t *Table) applyRename(rename Rename) error {
	r, to := t.Find([][]byte{[]byte(rename.From)}), string(command.AppendLower(nil, []byte(rename.To)))
	switch {
	case r == nil && slices.Contains(onlyInRedis, strings.ToLower(rename.From)):
		return nil
	case r == nil:
		return fmt.Errorf("rename-command %s: there is no such command, or it is renamed already", rename.From)
	case len(to) > maxName/2 || strings.Contains(to, "|"):
		return fmt.Errorf("rename-command %s: the new name must have at most %d bytes, and no |", rename.From, maxName/2)
	case t.byClientName[to] != nil && t.byClientName[to] != r:
		return fmt.Errorf("rename-command %s: another command has the new name", rename.From)
	}
	t.setClientName(r, to)
	return nil
}

// setClientName renames a command, or disables it if to is empty.
func (t *Table) setClientName(r *Command, to string) {
	for _, row := range withSubcommands(r) {
		maps.DeleteFunc(t.byClientName, func(_ string, other *Command) bool { return other == row })
		row.Disabled, row.renamed = to == "", true
		if !row.Disabled {
			t.byClientName[to+strings.TrimPrefix(row.Name, r.Name)] = row
		}
	}
	t.Rows = slices.DeleteFunc(t.Rows, func(row *Command) bool { return row.Disabled })
}

// Renamed returns the own names, in upper case and sorted, of the commands that are renamed or disabled.
func (t *Table) Renamed() (names []string) {
	for _, row := range t.byName {
		if row.renamed && !strings.Contains(row.Name, "|") {
			names = append(names, strings.ToUpper(row.Name))
		}
	}
	slices.Sort(names)
	return names
}

// Find returns the row of a client's command or subcommand, nil if there is none.
func (t *Table) Find(args [][]byte) *Command { return findRow(t.byClientName, args) }

// FindInternal is Find for a command under its own name, such as one that has passed Lookup. It
// also finds those that are disabled.
func (t *Table) FindInternal(args [][]byte) *Command { return findRow(t.byName, args) }

// Named returns the row that clients know by a name, such as "GET" or "client|id".
func (t *Table) Named(name []byte) *Command { return namedRow(t.byClientName, name, nil) }

func findRow(rows map[string]*Command, args [][]byte) *Command {
	r := namedRow(rows, args[0], nil)
	switch {
	case r == nil || r.Info.Container != "":
		return nil
	case r.Subcommands == nil || len(args) < 2:
		return r
	}
	return namedRow(rows, args[0], args[1])
}

// namedRow returns the row with a name, or with a name and a subcommand, in upper or lower case.
func namedRow(rows map[string]*Command, name, sub []byte) *Command {
	if len(name)+1+len(sub) > maxName {
		return nil
	}
	var room [64]byte
	lower := command.AppendLower(room[:0], name)
	if sub != nil {
		lower = command.AppendLower(append(lower, '|'), sub)
	}
	return rows[string(lower)]
}

// Lookup finds the row of a command and checks its arity. Its errors are Redis's. If
// the command exists, Lookup returns the row together with the error. If it was renamed,
// Lookup puts its own name into args: handlers and other nodes know no other, and no log is to
// show the new one.
func (t *Table) Lookup(args [][]byte) (*Command, error) {
	r := t.Find(args)
	if r != nil && r.renamed {
		args[0] = []byte(cmp.Or(r.Info.Container, r.Name))
	}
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

// All yields all commands, also those that are disabled. Subcommands follow their container.
func (t *Table) All() iter.Seq[*Command] {
	return func(yield func(*Command) bool) {
		for _, row := range t.all {
			for _, r := range withSubcommands(row) {
				if !yield(r) {
					return
				}
			}
		}
	}
}

func withSubcommands(r *Command) []*Command { return append([]*Command{r}, r.Subcommands...) }
