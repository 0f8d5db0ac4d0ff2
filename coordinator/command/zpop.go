package command

import "github.com/dynaring/dynaring/storage/version"

// This file is the commands that take the lowest or the highest members of a sorted set.

func parseZPop(c *Call) (err error) {
	switch c.Amount = 1; len(c.Args) {
	case 2:
		return nil
	case 3:
		if c.Amount, err = ParseInt(c.Args[2]); err != nil || c.Amount < 0 {
			return errNotPositive
		}
		return nil
	}
	return ErrSyntax
}

// zPop is ZPOPMIN and ZPOPMAX. With a count, RESP3 shows each member with its score as a pair.
func zPop(tx *Tx, c *Call) Reply {
	m := tx.Collection(version.SortedSet).Members()
	taken := membersAtEnd(m, c.Name == "zpopmax", 0, int(min(c.Amount, int64(m.Len()))))
	removeMembers(tx, taken)
	reply := membersReply(taken, true)
	if len(c.Args) == 2 {
		return Array(reply.List()...)
	}
	return reply
}

// membersAtEnd returns n members, the lowest or the highest ones, after those that are skipped.
func membersAtEnd(m version.Members, highest bool, skip, n int) []version.Member {
	found := make([]version.Member, n)
	for i := range found {
		at := skip + i
		if highest {
			at = m.Len() - 1 - at
		}
		found[i] = m.At(at)
	}
	return found
}

// nestedMembersReply answers members, each with its score as an array, in RESP2 too.
func nestedMembersReply(members []version.Member) Reply {
	list := make([]Reply, 0, len(members))
	for _, m := range members {
		list = append(list, Array(Bulk(m.Name), Score(m.Score)))
	}
	return Array(list...)
}

func parseZMPop(c *Call) error { return parseMPop(c, "MIN", "MAX") }

// zMPop removes members of the first key that exists. It answers its name and an array of them.
func zMPop(s *MultiKey, c *Call) (Reply, error) {
	for n := range s.Keys() {
		if tx := s.Key(n); tx.Exists() {
			m := tx.Collection(version.SortedSet).Members()
			taken := membersAtEnd(m, !popsFrom(c, "MIN"), 0, int(min(c.Amount, int64(m.Len()))))
			removeMembers(tx, taken)
			return Array(Bulk(c.Args[2+n]), nestedMembersReply(taken)), nil
		}
	}
	return NullArray(), nil
}

func zMPopRanks(c *Call) []version.Ranks { return ranksFromEnd(popsFrom(c, "MIN"), c.Amount) }
