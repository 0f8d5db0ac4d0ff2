package catalog

import (
	"slices"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/collectioncmd"
	"github.com/dynaring/dynaring/coordinator/command/fieldcmd"
	"github.com/dynaring/dynaring/coordinator/command/keycmd"
	"github.com/dynaring/dynaring/coordinator/command/streamcmd"
	"github.com/dynaring/dynaring/coordinator/command/stringcmd"
)

// NewTable returns the table of all commands on keys.
func NewTable() (*command.Table, error) {
	return command.NewTable(slices.Concat(
		stringcmd.Commands(), keycmd.Commands(), collectioncmd.Commands(), fieldcmd.Commands(), streamcmd.Commands(),
	))
}
