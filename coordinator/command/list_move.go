package command

import (
	"slices"

	"github.com/dynaring/dynaring/coordinator/command/spec"
	"github.com/dynaring/dynaring/storage/version"
)

// This file has the multi-key list commands: LMOVE and LMPOP.

var listMoveCommands = []Command{
	{
		Spec: spec.Spec{
			Name: "lmove", Group: "list", Since: "6.2.0", Arity: 5, Flags: "write denyoom",
			Syntax:  "source:key destination:key wherefrom=(LEFT | RIGHT) whereto=(LEFT | RIGHT)",
			Keys:    spec.Keys{spec.Key(1, "RW access delete"), spec.Key(2, "RW insert")},
			Summary: "Pop from one list and push on another", Cost: spec.Constant,
		},
		Class: RMW, Kind: version.List, NeedsRanks: lMoveRanks, Parse: parseLMove, MultiHandler: lMove,
		Event: lMoveEvent, EventsReversed: true,
	},
	{
		Spec: spec.Spec{
			Name: "rpoplpush", Group: "list", Since: "1.2.0", Arity: 3, Flags: "write denyoom",
			Syntax:  "source:key destination:key",
			Keys:    spec.Keys{spec.Key(1, "RW access delete"), spec.Key(2, "RW insert")},
			Summary: "LMOVE from the right to the left", Cost: spec.Constant,
			Deprecated: "6.2.0", ReplacedBy: "LMOVE ... RIGHT LEFT",
		},
		Class: RMW, Kind: version.List, NeedsRanks: lMoveRanks, MultiHandler: lMove, Event: lMoveEvent,
		EventsReversed: true,
	},
	{
		Spec: spec.Spec{
			Name: "lmpop", Group: "list", Since: "7.0.0", Arity: -4, Flags: "write",
			Syntax:  "numkeys:int key... where=(LEFT | RIGHT) [COUNT count:int]",
			Keys:    spec.Keys{spec.CountedKeys(1, "RW access delete")},
			Summary: "Pop from the first list that is not empty", Cost: spec.PerItem,
		},
		Class: RMW, Kind: version.List, NeedsRanks: lMPopRanks, Parse: parseLMPop, MultiHandler: lMPop,
		Event: popEvent("LEFT", "lpop", "rpop"),
	},
}

const errCount = Fault("ERR count should be greater than 0")

func isSide(word []byte) bool { return OneOf(word, "LEFT", "RIGHT") >= 0 }

func parseLMove(c *Call) error {
	if !isSide(c.Args[3]) || !isSide(c.Args[4]) {
		return ErrSyntax
	}
	return nil
}

// lMove handles LMOVE, RPOPLPUSH and their blocking forms.
func lMove(s *MultiKey, c *Call) (Reply, error) {
	src, dst := s.Key(0), s.Key(1)
	if !src.Exists() {
		return Reply{}, nil // whatever type the destination has
	}
	v := src.Collection(version.List)
	dst.Collection(version.List) // fails on another type
	if err := s.Err(); err != nil {
		return Reply{}, err
	}
	from, to := EndsOf(c.Args)
	skip := 0
	if c.Blocks() {
		most := 0
		if skip, most = s.Share(c, 0, v.Len()); most == 0 {
			return Reply{}, nil
		}
	}
	place, value := elementFromEnd(v, Is(from, "LEFT"), skip)
	p := version.Push{Values: [][]byte{value}, Left: Is(to, "LEFT")}
	if src == dst {
		pushElements(src, p, place)
		return Bulk(value), nil
	}
	pushElements(dst, p)
	removePlaces(src, [][]byte{place})
	return Bulk(value), nil
}

func parseLMPop(c *Call) error { return parseMPop(c, "LEFT", "RIGHT") }

// parseMPop parses LMPOP or ZMPOP. first and last are the keywords for the two ends.
func parseMPop(c *Call, first, last string) error {
	keys, err := ParseInt(c.Args[1])
	switch {
	case err != nil || keys < 1:
		return errNumKeys
	case keys > int64(len(c.Args)-3):
		return ErrSyntax
	}
	c.Amount = 1
	switch options := c.Args[2+keys:]; {
	case OneOf(options[0], first, last) < 0:
		return ErrSyntax
	case len(options) == 1:
		return nil
	case len(options) == 2 || !Is(options[1], "COUNT"):
		return ErrSyntax
	default:
		if c.Amount, err = ParseInt(options[2]); err != nil || c.Amount < 1 {
			return errCount
		}
		if len(options) > 3 {
			return ErrSyntax
		}
		return nil
	}
}

// popsFrom reports whether LMPOP or ZMPOP names the keyword end.
func popsFrom(c *Call, end string) bool { return Is(c.Args[2+c.NumKeys()], end) }

// lMPop pops from the first key that exists, and answers the key and an array of elements.
func lMPop(s *MultiKey, c *Call) (Reply, error) {
	for n := range s.Keys() {
		if tx := s.Key(n); tx.Exists() {
			list := popElements(tx, popsFrom(c, "LEFT"), c.Amount)
			return Array(Bulk(c.Args[2+n]), Array(list...)), nil
		}
	}
	return NullArray(), nil
}

func lMoveRanks(c *Call) []version.Ranks {
	side, _ := EndsOf(c.Args)
	return ranksFromEnd(Is(side, "LEFT"), 1)
}

func lMPopRanks(c *Call) []version.Ranks { return ranksFromEnd(popsFrom(c, "LEFT"), c.Amount) }

// popEvent names the keyspace event of LMPOP, ZMPOP and their blocking forms: atEnd if the
// arguments name end, and atOther if not.
func popEvent(end, atEnd, atOther string) func(*Call, int) string {
	return func(c *Call, _ int) string {
		if slices.ContainsFunc(c.Args[2:], func(arg []byte) bool { return Is(arg, end) }) {
			return atEnd
		}
		return atOther
	}
}

// lMoveEvent names the keyspace events of LMOVE and its variants: a pop and a push.
func lMoveEvent(c *Call, key int) string {
	from, to := EndsOf(c.Args)
	switch {
	case key == 0 && Is(from, "LEFT"):
		return "lpop"
	case key == 0:
		return "rpop"
	case Is(to, "LEFT"):
		return "lpush"
	}
	return "rpush"
}
