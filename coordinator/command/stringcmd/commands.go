package stringcmd

import (
	"slices"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/ring/peer"
)

// checkUpgraded refuses a newer command while it might be forwarded to an older node.
func checkUpgraded(c *command.Call) error {
	return c.Env.CheckUpgraded(peer.VersionNewerCommands, c.Title())
}

// Commands returns the rows of this package.
func Commands() []command.Command {
	return slices.Concat(
		stringCommands, counterCommands, rangeCommands, bitmapCommands, bitFieldCommands,
		bitOpCommands, lcsCommands, hyperLogLogCommands, compareCommands, msetExCommands,
	)
}
