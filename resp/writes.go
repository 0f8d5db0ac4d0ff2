package resp

import (
	"slices"

	"github.com/dynaring/dynaring/resp/dispatch"
)

// checkWrite refuses a command that is known to write while the client may not: see
// [dispatch.Caller.CheckWrite]. Package script checks the commands that a script calls.
func (b *batch) checkWrite(r *dispatch.Command, args [][]byte) error {
	if err := b.CheckWrite(); err != nil && b.declaresWrite(r, args) {
		return err
	}
	return nil
}

// declaresWrite reports whether a command is known to write before it runs. A script without flags is
// not: it may only read.
func (b *batch) declaresWrite(r *dispatch.Command, args [][]byte) bool {
	switch {
	case r.Name == "exec" && b.ss.multi != nil:
		return slices.ContainsFunc(b.ss.multi.commands, func(c dispatch.Invocation) bool { return b.declaresWrite(c.Command, c.Args) })
	case r.IsScript:
		return r.Writes && b.s.scripts.DeclaresWrites(&b.Caller, r, args)
	}
	return r.HasFlag("write")
}

// needsMasterPort reports whether a cluster's replica port redirects a command, whatever its slot. As in
// Redis, a script without flags stays only if its client has sent READONLY.
func (b *batch) needsMasterPort(r *dispatch.Command, args [][]byte) bool {
	if !r.Writes || !b.AtReadOnlyPort() {
		return false
	}
	return b.declaresWrite(r, args) || r.IsScript && !b.ss.ReadOnly && b.mayWrite(r, args)
}
