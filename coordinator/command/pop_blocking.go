package command

import (
	"slices"

	"github.com/dynaring/dynaring/coordinator/waitq"
	"github.com/dynaring/dynaring/storage/version"
)

// blockForOne returns the policy of BLPOP, BRPOP, BZPOPMIN or BZPOPMAX, which wait for one
// element.
func blockForOne(of version.Kind, last bool) *BlockPolicy {
	return &BlockPolicy{
		Want:   func([][]byte) waitq.Want { return waitq.Want{Kind: of, Last: last, Most: 1} },
		OneKey: func(args [][]byte, key []byte) [][]byte { return [][]byte{args[0], key, nil} },
	}
}

// blockForMany returns the policy of BLMPOP or BZMPOP. After the timeout, their arguments are
// those of LMPOP or ZMPOP, which parse checks. last is the keyword for the right or high end.
func blockForMany(of version.Kind, parse func(*Call) error, last string) *BlockPolicy {
	return &BlockPolicy{
		TimeoutFirst: true,
		Want: func(args [][]byte) waitq.Want {
			c := Call{Request: Request{Args: args[1:]}}
			if parse(&c) != nil {
				return waitq.Want{}
			}
			options := c.Args[2+numKeys(c.Args[1]):]
			return waitq.Want{Kind: of, Last: Is(options[0], last), Most: uint32(min(c.Amount, waitq.MaxMost))}
		},
		OneKey: func(args [][]byte, key []byte) [][]byte {
			return slices.Concat(args[:2], [][]byte{[]byte("1"), key}, args[3+numKeys(args[2]):])
		},
	}
}

// blockForMove is the policy of BLMOVE and BRPOPLPUSH.
var blockForMove = &BlockPolicy{Want: func(args [][]byte) waitq.Want {
	from, _ := EndsOf(args)
	return waitq.Want{Kind: version.List, Last: !Is(from, "LEFT"), Most: 1}
}}

// parseAfterTimeout adapts the parser of LMPOP or ZMPOP to the blocking form, which has a
// timeout first.
func parseAfterTimeout(parse func(*Call) error) func(*Call) error {
	return func(c *Call) error {
		plain := Call{Request: Request{Args: c.Args[1:]}}
		return parse(&plain)
	}
}

// numKeys reads a count of keys that the command's parser has accepted.
func numKeys(arg []byte) int64 {
	n, _ := ParseInt(arg)
	return n
}

// blockedRanks loads the elements that the client may get, and those before them that may be
// reserved for earlier clients.
func blockedRanks(c *Call) []version.Ranks {
	want := c.BlockPolicy.Want(c.Args)
	return ranksFromEnd(!want.Last, int64(want.Most)+waitq.MaxCalled)
}

// popListShare pops the client's share of a list: see [command.BlockingPop].
func popListShare(tx *Tx, c *Call, skip, most int) (told []Reply, places Reply) {
	v := tx.Collection(version.List).Dense()
	var values, at []Reply
	var names [][]byte
	for i := range most {
		place, value := elementFromEnd(v, !c.BlockPolicy.Want(c.Args).Last, skip+i)
		values, at, names = append(values, Bulk(value)), append(at, Bulk(place)), append(names, place)
	}
	removePlaces(tx, names)
	if c.BlockPolicy.TimeoutFirst {
		values = []Reply{Array(values...)}
	}
	return values, Array(at...)
}

// popZSetShare pops the client's share of a sorted set: see [command.BlockingPop].
func popZSetShare(tx *Tx, c *Call, skip, most int) (told []Reply, places Reply) {
	taken := membersAtEnd(tx.Collection(version.SortedSet).Members(), c.BlockPolicy.Want(c.Args).Last, skip, most)
	removeMembers(tx, taken)
	if c.BlockPolicy.TimeoutFirst {
		return []Reply{nestedMembersReply(taken)}, Reply{}
	}
	return []Reply{Bulk(taken[0].Name), Score(taken[0].Score)}, Reply{}
}

// giveBack restores popped list elements. Its arguments are pairs of a place and a value.
func giveBack(tx *Tx, c *Call) Reply {
	e := version.Edit{Kind: version.List}
	for i := 2; i+1 < len(c.Args); i += 2 {
		e.Changes = append(e.Changes, version.FieldChange{Name: c.Args[i], Value: c.Args[i+1]})
	}
	if tx.Collection(version.List); tx.Err() == nil {
		tx.Edit(e)
	}
	return OK()
}
