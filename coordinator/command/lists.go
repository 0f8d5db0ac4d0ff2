package command

import (
	"math"
	"slices"

	"github.com/dynaring/dynaring/storage/version"
)

// This file is the commands that may take elements from several lists, or move them between two.

const errCount = Fault("ERR count should be greater than 0")

func isSide(word []byte) bool { return OneOf(word, "LEFT", "RIGHT") >= 0 }

func parseLMove(c *Call) error {
	if !isSide(c.Args[3]) || !isSide(c.Args[4]) {
		return ErrSyntax
	}
	return nil
}

// EndsOf returns from which end of a list LMOVE or RPOPLPUSH takes an element, and to which end of the
// other one it adds it: LEFT or RIGHT.
func EndsOf(args [][]byte) (from, to []byte) {
	if len(args) < 5 {
		return []byte("RIGHT"), []byte("LEFT")
	}
	return args[3], args[4]
}

// lMove is LMOVE and RPOPLPUSH.
func lMove(s *MultiKey, c *Call) (Reply, error) {
	src, dst := s.Key(0), s.Key(1)
	if !src.Exists() {
		return Reply{}, nil // whatever the other key is
	}
	v := src.Collection(version.List)
	dst.Collection(version.List) // fails if it is no list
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

// parseMPop reads the words of LMPOP or ZMPOP, where one of two words says from which end elements are removed.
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

// popsFrom reports whether LMPOP or ZMPOP removes elements from the end that a word stands for.
func popsFrom(c *Call, end string) bool { return Is(c.Args[2+c.NumKeys()], end) }

// lMPop removes elements from the first key that exists. It answers its name and an array of them.
func lMPop(s *MultiKey, c *Call) (Reply, error) {
	for n := range s.Keys() {
		if tx := s.Key(n); tx.Exists() {
			list := popElements(tx, popsFrom(c, "LEFT"), c.Amount)
			return Array(Bulk(c.Args[2+n]), Array(list...)), nil
		}
	}
	return NullArray(), nil
}

// Which elements of a list commands need to know ([Command.NeedsRanks]).

func leftRanks(c *Call) []version.Ranks { return ranksFromEnd(true, c.Amount) }

func rightRanks(c *Call) []version.Ranks { return ranksFromEnd(false, c.Amount) }

func ranksFromEnd(left bool, n int64) []version.Ranks {
	if n = max(n, 1); left {
		return []version.Ranks{{From: 0, To: int(n - 1)}}
	}
	return []version.Ranks{{From: int(-n), To: -1}}
}

func indexRanks(c *Call) []version.Ranks {
	i, _ := ParseInt(c.Args[2]) // if it is no number, the command fails
	return []version.Ranks{{From: int(i), To: int(i)}}
}

func rangeRanks(c *Call) []version.Ranks {
	from, to, _ := parseIndexes(c.Args) // checked before
	return []version.Ranks{{From: int(from), To: int(to)}}
}

// trimmedRanks are the elements that LTRIM removes.
func trimmedRanks(c *Call) (ranks []version.Ranks) {
	from, to, _ := parseIndexes(c.Args)
	if from != 0 && from != math.MinInt64 {
		ranks = append(ranks, version.Ranks{From: 0, To: int(from - 1)})
	}
	if to != -1 && to != math.MaxInt64 {
		ranks = append(ranks, version.Ranks{From: int(to + 1), To: -1})
	}
	return ranks
}

func lMoveRanks(c *Call) []version.Ranks {
	side, _ := EndsOf(c.Args)
	return ranksFromEnd(Is(side, "LEFT"), 1)
}

func lMPopRanks(c *Call) []version.Ranks { return ranksFromEnd(popsFrom(c, "LEFT"), c.Amount) }

// Which elements commands look for ([Command.NeedsMatches]).

func findPivot(c *Call) *version.Find { return &version.Find{Value: c.Args[3], Most: 1, Beside: true} }

func findRemoved(c *Call) *version.Find {
	return &version.Find{Value: c.Args[3], Back: c.Amount < 0, Most: findLimit(max(c.Amount, -c.Amount))}
}

func findPositions(c *Call) *version.Find {
	o, _ := parsePosOptions(c.Args[3:]) // checked before
	f := &version.Find{Value: c.Args[2], Back: o.rank < 0, Look: findLimit(o.maxLen)}
	if rank := max(o.rank, -o.rank); o.count != 0 && o.count < math.MaxInt32 && rank < math.MaxInt32 {
		f.Most = findLimit(rank - 1 + max(o.count, 1))
	}
	return f
}

// findLimit returns a count of elements; 0, which is all, for one that no list has.
func findLimit(n int64) int {
	if n < 0 || n > math.MaxInt32 {
		return 0
	}
	return int(n)
}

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
