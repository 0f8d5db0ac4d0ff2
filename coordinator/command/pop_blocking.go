package command

import (
	"slices"

	"github.com/dynaring/dynaring/coordinator/waitq"
	"github.com/dynaring/dynaring/storage/version"
)

// blockForOne is how clients wait for BLPOP and its like.
func blockForOne(of version.Kind, last bool) *BlockPolicy {
	return &BlockPolicy{
		Want:   func([][]byte) waitq.Want { return waitq.Want{Kind: of, Last: last, Most: 1} },
		OneKey: func(args [][]byte, key []byte) [][]byte { return [][]byte{args[0], key, nil} },
	}
}

// blockForMany is how they wait for BLMPOP and BZMPOP: but for the timeout, the words are those of LMPOP or ZMPOP. last is the
// word for the last elements.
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

// blockForMove is how they wait for BLMOVE and BRPOPLPUSH.
var blockForMove = &BlockPolicy{Want: func(args [][]byte) waitq.Want {
	from, _ := EndsOf(args)
	return waitq.Want{Kind: version.List, Last: !Is(from, "LEFT"), Most: 1}
}}

// parseAfterTimeout is the parse of a command whose words, but for the timeout before them, are those of another one.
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

// blockedRanks returns the elements that the client may get: those before them are for clients that came earlier.
func blockedRanks(c *Call) []version.Ranks {
	want := c.BlockPolicy.Want(c.Args)
	return ranksFromEnd(!want.Last, int64(want.Most)+waitq.MaxCalled)
}

// popListShare is BLPOP, BRPOP and BLMPOP.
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

// popZSetShare is BZPOPMIN, BZPOPMAX and BZMPOP.
func popZSetShare(tx *Tx, c *Call, skip, most int) (told []Reply, places Reply) {
	taken := membersAtEnd(tx.Collection(version.SortedSet).Members(), c.BlockPolicy.Want(c.Args).Last, skip, most)
	removeMembers(tx, taken)
	if c.BlockPolicy.TimeoutFirst {
		return []Reply{nestedMembersReply(taken)}, Reply{}
	}
	return []Reply{Bulk(taken[0].Name), Score(taken[0].Score)}, Reply{}
}

// giveBack puts elements of a list back to where they were: places and values by turns.
func giveBack(tx *Tx, c *Call) Reply {
	e := version.Edit{Kind: version.List}
	for i := 2; i+1 < len(c.Args); i += 2 {
		e.Changes = append(e.Changes, version.FieldChange{Name: c.Args[i], Value: c.Args[i+1]})
	}
	if tx.Collection(version.List); tx.err == nil {
		tx.Edit(e)
	}
	return OK()
}
