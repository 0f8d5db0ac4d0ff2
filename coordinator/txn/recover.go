package txn

import (
	"slices"

	"github.com/dynaring/dynaring/coordinator/forward"
)

// allOK reports whether all commands were answered with OK.
func allOK(x *forward.Exec) bool {
	return !slices.ContainsFunc(x.Commands, func(cmd forward.Command) bool { return cmd.Err != nil || string(cmd.Reply) != "+OK\r\n" })
}
