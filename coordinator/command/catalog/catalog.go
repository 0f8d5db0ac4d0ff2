package catalog

import (
	"slices"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/collectioncmd"
	"github.com/dynaring/dynaring/coordinator/command/datatype"
	"github.com/dynaring/dynaring/coordinator/command/fieldcmd"
	"github.com/dynaring/dynaring/coordinator/command/keycmd"
	"github.com/dynaring/dynaring/coordinator/command/streamcmd"
	"github.com/dynaring/dynaring/coordinator/command/stringcmd"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/version"
)

// NewTable returns the table of all commands on keys.
func NewTable() (*command.Table, error) {
	events := map[version.Kind]wire.Events{}
	for _, t := range datatype.All {
		events[t.Kind] = command.EventsOf(t.Events)
	}
	return command.NewTable(slices.Concat(
		stringcmd.Commands(), keycmd.Commands(), collectioncmd.Commands(), fieldcmd.Commands(), streamcmd.Commands(),
	), events)
}
