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
		r := &commandSpec{Name: c.Name, OnKeys: c, Partly: c.Partly}
		if c.Blocks() && c.Kind != version.Stream {
			r.Run = func(b *batch, args [][]byte) any { return b.tryAtOnce(c, args) }
		} else if c.IsMultiKey() {
			r.Run = func(b *batch, args [][]byte) any { return b.several(c, args) }
		}
		rows = append(rows, r)
	}
	return rows
}

// keyspaceCommands are the commands on all keys, and on databases.
func keyspaceCommands() []*commandSpec {
	return []*commandSpec{
		{Name: "scan", Run: scan},
		{Name: "keys", Run: keys},
		{Name: "randomkey", Run: randomKey},
		{Name: "swapdb", Run: swapDB, Partly: "refused, unless both are the same database"},
		{Name: "migrate", Run: migrate, FindKeys: migrateKeys, Partly: partlyMigrate},
		{Name: "object"},
		{Name: "object|help", Run: says(objectHelp)},
		{Name: "xgroup"},
		{Name: "xgroup|help", Run: says(groupHelp)},
		{Name: "xinfo"},
		{Name: "xinfo|help", Run: says(streamHelp)},
	}
}
