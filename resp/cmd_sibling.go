package resp

import (
	"cmp"

	"github.com/dynaring/dynaring/resp/proto"
)

// dquorum sets the session's quorums, or answers them if it has no arguments.
func dquorum(b *batch, args [][]byte) any {
	if len(args) == 1 {
		n, r, w := b.s.opts.Cluster.Quorum()
		return proto.Map{"R", cmp.Or(b.ss.R, r), "W", cmp.Or(b.ss.W, w), "N", n}
	}
	r, w := b.ss.R, b.ss.W
	for i := 1; i < len(args); i += 2 {
		set, name := &r, "R"
		switch {
		case is(args[i], "R"):
		case is(args[i], "W"):
			set, name = &w, "W"
		default:
			return errSyntax
		}
		if i+1 == len(args) {
			return errSyntax
		}
		n, err := b.s.env.ParseQuorum(name, args[i+1])
		if err != nil {
			return err
		}
		*set = n
	}
	b.ss.R, b.ss.W = r, w
	return proto.OK
}
