package resp

import (
	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/storage/version"
)

// keyCommands are the commands on keys.
func keyCommands(t *command.Table) (rows []*commandSpec) {
	for i := range t.Rows {
		c := &t.Rows[i]
		if c.Internal {
			continue
		}
		r := &commandSpec{name: c.Name, on: c, partly: c.Partly}
		if c.Blocks() && c.Kind != version.Stream {
			r.exec = func(b *batch, args [][]byte) any { return b.tryAtOnce(c, args) }
		} else if c.IsMultiKey() {
			r.exec = func(b *batch, args [][]byte) any { return b.several(c, args) }
		}
		rows = append(rows, r)
	}
	return rows
}

// keyspaceCommands are the commands on all keys, and on databases.
func keyspaceCommands() []*commandSpec {
	return []*commandSpec{
		{name: "scan", exec: scan},
		{name: "keys", exec: keys},
		{name: "randomkey", exec: randomKey},
		{name: "swapdb", exec: swapDB, partly: "refused, unless both are the same database"},
		{name: "migrate", exec: migrate, where: migrateKeys, partly: partlyMigrate},
		{name: "object"},
		{name: "object|help", exec: says(objectHelp)},
		{name: "xgroup"},
		{name: "xgroup|help", exec: says(groupHelp)},
		{name: "xinfo"},
		{name: "xinfo|help", exec: says(streamHelp)},
	}
}
