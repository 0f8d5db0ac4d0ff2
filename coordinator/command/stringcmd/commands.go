package stringcmd

import (
	"slices"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/replica/peer"
)

// versionRedis8 is the peer protocol version that introduced the string commands and options of
// Redis 8 and Valkey 9.
const versionRedis8 peer.Version = 4

// checkUpgraded refuses a command of versionRedis8 while it might be forwarded to an older node.
func checkUpgraded(c *command.Call) error { return c.Env.CheckUpgraded(versionRedis8, c.Title()) }

// Commands returns the rows of this package.
func Commands() []command.Command {
	return slices.Concat(
		stringCommands, counterCommands, rangeCommands, bitmapCommands, bitFieldCommands,
		bitOpCommands, lcsCommands, hyperLogLogCommands, compareCommands, msetExCommands,
	)
}
