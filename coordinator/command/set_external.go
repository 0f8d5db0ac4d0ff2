package command

import (
	"bytes"
	"iter"

	"github.com/dynaring/dynaring/storage/version"
)

// mergeRatio is how many times larger than the result can be a set may be for a merge. Probing it
// for single members costs less beyond that.
const mergeRatio = 32

// hashedMember is a member of a set, with what orders it.
type hashedMember struct {
	hash uint64
	name []byte
}

func (a hashedMember) compare(b hashedMember) int {
	switch {
	case a.hash < b.hash:
		return -1
	case a.hash > b.hash:
		return 1
	}
	return bytes.Compare(a.name, b.name)
}

func mergeSets(_ *Env, words Request, x External) (Spool, error) {
	op := string(AppendLower(nil, words.Args[0]))
	var sizes, reads []Request
	named, firstAgain := map[string]bool{}, false
	for _, key := range words.Args[1:] { // a key that is named twice still has one state
		if named[string(key)] {
			firstAgain = firstAgain || bytes.Equal(key, words.Args[1])
			continue
		}
		named[string(key)] = true
		sizes, reads = append(sizes, readRequest(words.DB, "scard", key)), append(reads, readRequest(words.DB, "smembers", key))
	}
	if found, err := x.Ask(sizes); err != nil || !suitsMerge(op, found) {
		return nil, err
	}
	sets, err := x.Open(reads)
	if err != nil {
		return nil, err
	}
	sources := make([]iter.Seq2[hashedMember, error], len(sets))
	for i, set := range sets {
		sources[i] = membersOf(set)
	}
	out := x.Spool(true)
	var member hashedMember // the present one, which so many sets have; first is the first of these
	count, first := 0, 0
	end := func() error {
		if count > 0 && (op == "sunion" || op == "sinter" && count == len(sets) || op == "sdiff" && count == 1 && first == 0 && !firstAgain) {
			return out.Add(Bulk(member.name))
		}
		return nil
	}
	err = mergeSorted(sources, hashedMember.compare, func(next hashedMember, source int) error {
		if count > 0 && member.compare(next) == 0 {
			count++
			return nil
		}
		err := end()
		member, count, first = hashedMember{next.hash, append(member.name[:0], next.name...)}, 1, source
		return err
	})
	if err != nil {
		return nil, err
	}
	return out, end()
}

// suitsMerge reports whether reading all of the sets, which have these sizes, is in proportion to an operation.
func suitsMerge(op string, sizes []Reply) bool {
	least, most := sizes[0].Int(), int64(0)
	for i := range sizes {
		if most = max(most, sizes[i].Int()); op == "sinter" {
			least = min(least, sizes[i].Int())
		}
	}
	return op == "sunion" || most <= mergeRatio*least
}

func membersOf(set Chunked) iter.Seq2[hashedMember, error] {
	return func(yield func(hashedMember, error) bool) {
		for part, err := range partsOf(set) {
			if !yield(hashedMember{version.HashOf(part.Bytes()), part.Bytes()}, err) {
				return
			}
		}
	}
}
