package command

import "github.com/dynaring/dynaring/storage/version"

// This file is the commands on the members of a sorted set between two bounds.

const (
	errLimitByRank  = Fault("ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX")
	errScoresByName = Fault("ERR syntax error, WITHSCORES not supported in combination with BYLEX")
)

// rangeOrder is what the bounds of a range are.
type rangeOrder uint8

const (
	byRank rangeOrder = iota
	byScore
	byName
)

// rangeForm is how a command names a range.
type rangeForm struct {
	by     rangeOrder
	back   bool // it begins with the highest members, and its first bound is the upper one
	free   bool // options may say both
	stores bool // the key of the result comes first
	counts bool // only their number matters
}

var rangeForms = map[string]rangeForm{
	"zrange":           {free: true},
	"zrangestore":      {free: true, stores: true},
	"zrevrange":        {back: true},
	"zrangebyscore":    {by: byScore},
	"zrevrangebyscore": {by: byScore, back: true},
	"zrangebylex":      {by: byName},
	"zrevrangebylex":   {by: byName, back: true},
	"zcount":           {by: byScore, counts: true},
	"zlexcount":        {by: byName, counts: true},
	"zremrangebyrank":  {},
	"zremrangebyscore": {by: byScore},
	"zremrangebylex":   {by: byName},
}

// zRangeArgs is a range that a client has named.
type zRangeArgs struct {
	rangeForm
	withScores bool
	ranks      [1]version.Ranks // from the lowest member on
	among      version.Among    // if it is not by rank
	isEmpty    bool             // whatever members there are
}

func parseZRange(c *Call) error {
	_, err := parseZRangeArgs(c)
	return err
}

func parseZRangeArgs(c *Call) (r zRangeArgs, err error) {
	r.rangeForm = rangeForms[c.Name]
	words := c.Args[2:]
	if r.stores {
		words = c.Args[3:]
	}
	offset, limit, err := r.parseOptions(words[2:])
	first, last := words[0], words[1]
	if r.back {
		first, last = last, first
	}
	switch {
	case err != nil:
		return r, err
	case r.by == byRank && limit != -1:
		return r, errLimitByRank
	case r.by == byName && r.withScores:
		return r, errScoresByName
	case r.by == byRank:
		return r, r.setRanks(words[0], words[1])
	}
	bound := scoreBound
	if r.by == byName {
		bound = nameBound
	}
	a := version.Among{ByName: r.by == byName, Back: r.back, Skip: int(offset), Most: int(max(limit, 0)), Count: r.counts}
	if a.From, err = bound(first); err == nil {
		a.To, err = bound(last)
	}
	r.among = a
	r.isEmpty = limit == 0 || offset < 0 || a.From.None && a.From.Name[0] == '+' || a.To.None && a.To.Name[0] == '-'
	return r, err
}

// parseOptions reads what follows the bounds.
func (r *zRangeArgs) parseOptions(words [][]byte) (offset, limit int64, err error) {
	limit = -1
	for ; len(words) > 0; words = words[1:] {
		switch word := words[0]; {
		case Is(word, "WITHSCORES") && !r.stores:
			r.withScores = true
		case Is(word, "LIMIT") && len(words) > 2:
			if offset, err = ParseInt(words[1]); err == nil {
				limit, err = ParseInt(words[2])
			}
			if err != nil {
				return offset, limit, err
			}
			words = words[2:]
		case Is(word, "REV") && r.free && !r.back:
			r.back = true
		case Is(word, "BYSCORE") && r.free && r.by == byRank:
			r.by = byScore
		case Is(word, "BYLEX") && r.free && r.by == byRank:
			r.by = byName
		default:
			return offset, limit, ErrSyntax
		}
	}
	return offset, limit, nil
}

// setRanks reads a range by rank. Those of a range that begins with the highest member are turned round.
func (r *zRangeArgs) setRanks(first, last []byte) error {
	from, err := ParseInt(first)
	to := int64(0)
	if err == nil {
		to, err = ParseInt(last)
	}
	if r.back {
		from, to = -1-to, -1-from
	}
	r.ranks[0] = version.Ranks{From: int(from), To: int(to)}
	return err
}

// zRangeProjection is what a command has to know of the sorted set for its range.
func zRangeProjection(c *Call) version.Projection {
	switch r, _ := parseZRangeArgs(c); { // checked before
	case r.isEmpty:
		return version.Projection{Head: true}
	case r.by == byRank:
		return version.Projection{Ranks: r.ranks[:]}
	default:
		return version.Projection{Among: []version.Among{r.among}}
	}
}

// membersIn returns the members in the range, in its order.
func (r *zRangeArgs) membersIn(m version.Members) (found []version.Member) {
	switch {
	case r.isEmpty:
		return nil
	case r.by != byRank:
		return m.Among(&r.among)
	}
	for _, s := range version.Stretches(r.ranks[:], m.Len()) {
		for i := range s.N {
			at := s.At + i
			if r.back {
				at = s.At + s.N - 1 - i
			}
			found = append(found, m.At(at))
		}
	}
	return found
}

// zRange is ZRANGE and its older forms.
func zRange(tx *Tx, c *Call) Reply {
	r, _ := parseZRangeArgs(c) // checked before
	return membersReply(r.membersIn(tx.Collection(version.SortedSet).Members()), r.withScores)
}

// membersReply answers members in their order.
func membersReply(members []version.Member, withScores bool) Reply {
	list := make([]Reply, 0, 2*len(members))
	for _, m := range members {
		if list = append(list, Bulk(m.Name)); withScores {
			list = append(list, Score(m.Score))
		}
	}
	if withScores {
		return Pairs(list...)
	}
	return Array(list...)
}

// zCount is ZCOUNT and ZLEXCOUNT.
func zCount(tx *Tx, c *Call) Reply {
	r, _ := parseZRangeArgs(c) // checked before
	m := tx.Collection(version.SortedSet).Members()
	if r.isEmpty {
		return Int(0)
	}
	return Int(int64(m.Count(&r.among)))
}

// zRemRange is ZREMRANGEBYRANK, ZREMRANGEBYSCORE and ZREMRANGEBYLEX.
func zRemRange(tx *Tx, c *Call) Reply {
	r, _ := parseZRangeArgs(c) // checked before
	return Int(int64(removeMembers(tx, r.membersIn(tx.Collection(version.SortedSet).Members()))))
}

func removeMembers(tx *Tx, members []version.Member) (removed int) {
	names := make([][]byte, len(members))
	for i := range members {
		names[i] = members[i].Name
	}
	return tx.RemoveElements(version.SortedSet, names)
}

// zRangeStore makes the first key what the second one has in a range.
func zRangeStore(s *MultiKey, c *Call) (Reply, error) {
	r, _ := parseZRangeArgs(c) // checked before
	return storeMembers(s.Key(0), r.membersIn(s.Key(1).Collection(version.SortedSet).Members()))
}

// storeMembers makes the key a sorted set, whatever it was, and answers how many members it has.
func storeMembers(tx *Tx, members []version.Member) (Reply, error) {
	e, size := Replacement(version.SortedSet, 0), 0
	for _, m := range members {
		e.Changes = append(e.Changes, version.FieldChange{Name: m.Name, Value: version.FormatScore(m.Score)})
		size += len(m.Name) + ElementBytes
	}
	return tx.StoreResult(e, len(members), size)
}
