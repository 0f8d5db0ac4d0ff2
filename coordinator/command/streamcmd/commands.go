package streamcmd

import (
	"slices"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/replica/peer"
)

// versionRedis8 is the peer protocol version that introduced the stream commands and options of
// Redis 7.4 and 8.
const versionRedis8 peer.Version = 4

// Commands returns the rows of this package.
func Commands() []command.Command {
	return slices.Concat(
		entryCommands, groupCommands, infoCommands, pendingCommands, xRangeCommands,
		readCommands, probeCommands, trimCommands, deleteCommands,
	)
}
