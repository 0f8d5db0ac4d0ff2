package rdb

import (
	"fmt"
	"iter"
	"math"
	"strconv"
)

// Types of values. Redis up to 2.4 wrote zipmaps, up to 6.2 ziplists.
const (
	typeString        = 0
	typeList          = 1
	typeSet           = 2
	typeSorted        = 3 // of Redis up to 3.2, and what we write
	typeHash          = 4
	typeSortedBinary  = 5
	typeModule        = 6
	typeModule2       = 7
	typeHashZipmap    = 9
	typeListZiplist   = 10
	typeSetIntset     = 11
	typeSortedZip     = 12
	typeHashZiplist   = 13
	typeListZiplists  = 14 // of Redis 3.2 to 6.2
	typeHashListpack  = 16
	typeSortedPack    = 17
	typeListNodes     = 18
	typeSetListpack   = 20
	typeHashExpiring  = 22 // a hash with field expiries: of Valkey, and of Redis 7.4's release candidates
	typeHashPackRC    = 23 // the same as a listpack, of the release candidates
	typeHashMetadata  = 24 // the same of Redis, and what we write
	typeHashTimed     = 25 // the same of Redis, as a listpack
	typeArray         = 28 // of Redis
	typeInlinePack    = 29 // of Redis 8.10, in payloads only: a hash with its template of field names
	typeTemplatePack  = 30 // the same in files only, with the id of its template
	typeInlineTable   = 31
	typeTemplateTable = 32
	typePathHash      = 23  // of Valkey 9.2
	typeCronJob       = 64  // of KeyDB
	markModuleData    = 243 // of Redis, before the type
)

func appendStrings(dst []byte, all [][]byte) []byte {
	for _, s := range all {
		dst = AppendString(dst, s)
	}
	return dst
}

func (r *reader) value() (Value, error) {
	switch t := r.Byte(); t {
	case typeString:
		return Value{String: r.str(r.remaining)}, nil
	case typeList:
		return r.list(r.table(1)), nil
	case typeListZiplist:
		return r.list(r.inside(r.ziplist)), nil
	case typeListZiplists:
		return r.list(r.nodes(r.inside(r.ziplist))), nil
	case typeListNodes:
		return r.list(r.nodes(r.node)), nil
	case typeSet:
		return r.set(r.table(1)), nil
	case typeSetIntset:
		return r.set(r.inside(r.intset)), nil
	case typeSetListpack:
		return r.set(r.inside(r.listpack)), nil
	case typeSorted:
		return r.sorted(r.scored(r.textScore)), nil
	case typeSortedBinary:
		return r.sorted(r.scored(r.binaryScore)), nil
	case typeSortedZip:
		return r.sorted(r.pairs(r.inside(r.ziplist))), nil
	case typeSortedPack:
		return r.sorted(r.pairs(r.inside(r.listpack))), nil
	case typeHash:
		return r.hash(r.table(2)), nil
	case typeHashZipmap:
		return r.hash(r.inside(r.zipmap)), nil
	case typeHashZiplist:
		return r.hash(r.inside(r.ziplist)), nil
	case typeHashListpack:
		return r.hash(r.inside(r.listpack)), nil
	case typeStream, typeStream2, typeStream3:
		return r.stream(t), nil
	case typeModule, typeModule2:
		return Value{}, moduleError(r.count())
	default:
		return r.newer(t)
	}
}

// newer reads the type codes on whose meaning Redis and Valkey disagree.
func (r *reader) newer(t byte) (Value, error) {
	switch redis := r.version < valkey; {
	case redis && (t == typeStream4 || t == typeStream5):
		return r.stream(t), nil
	case redis && t == typeHashTimed:
		r.Take(timeSize) // when the first field expires
		return r.expiringHash(r.packedFields), nil
	case redis && t == typeHashPackRC:
		return r.expiringHash(r.packedFields), nil
	case redis && t == typeHashMetadata:
		return r.expiringHash(r.redisFields(uint64(r.signed(timeSize)))), nil
	case redis && t == typeHashExpiring:
		return r.expiringHash(r.redisFields(1)), nil
	case t == typeHashExpiring:
		return r.expiringHash(r.valkeyFields), nil
	case redis && (t == typeInlinePack || t == typeInlineTable):
		return r.inlineTemplateHash(t), nil
	case redis && t == typeArray:
		return Value{}, errArray
	case r.version >= valkey92 && t == typePathHash:
		return Value{}, errPathHash
	case r.version == keydb && t == typeCronJob:
		return Value{}, errCronJob
	case redis && t == markModuleData:
		return Value{}, ErrKeyMetadata
	}
	return Value{}, unsupported(fmt.Sprintf("a value of the unknown type %d", t))
}

// list gathers the elements of a list.
func (r *reader) list(all iter.Seq[[]byte]) Value {
	v := Value{Kind: List}
	for s := range all {
		if !r.take(len(s) + overhead) {
			break
		}
		v.Elements = append(v.Elements, s)
	}
	r.Check(len(v.Elements) > 0)
	return v
}

// take charges n bytes to the size limit, and reports whether they fit.
func (r *reader) take(n int) bool {
	if !r.fits(uint64(n), r.remaining) {
		return false
	}
	r.remaining -= uint64(n)
	return true
}

func (r *reader) set(all iter.Seq[[]byte]) Value {
	return Value{Kind: Set, Members: r.collect(1, all)}
}

func (r *reader) hash(all iter.Seq[[]byte]) Value {
	return Value{Kind: Hash, Pairs: r.collect(2, all)}
}

// sorted gathers the members of a sorted set. Each score counts as 8 bytes.
func (r *reader) sorted(all iter.Seq2[[]byte, float64]) Value {
	v := Value{Kind: SortedSet}
	v.Members = r.collect(1, func(yield func([]byte) bool) {
		for member, score := range all {
			r.Check(!math.IsNaN(score))
			v.Scores = append(v.Scores, score)
			if !r.take(scoreSize) || !yield(member) {
				return
			}
		}
	})
	return v
}

// collect gathers the strings of a collection, in groups whose first string is a member or
// field name. As in Redis, a duplicate name or an empty collection makes the payload invalid.
func (r *reader) collect(group int, all iter.Seq[[]byte]) (out [][]byte) {
	seen := map[string]struct{}{}
	for s := range all {
		if !r.take(len(s) + overhead) {
			break
		}
		if len(out)%group == 0 {
			_, again := seen[string(s)]
			r.Check(!again)
			seen[string(s)] = struct{}{}
		}
		out = append(out, s)
	}
	r.Check(len(out) > 0 && len(out)%group == 0)
	return out
}

// number reads a count of items, each of which takes at least one byte.
func (r *reader) number() uint64 {
	n, form := r.length()
	if r.Check(form == 0 && n <= uint64(len(r.Rest))); r.Bad {
		return 0
	}
	return n
}

// table reads a count, and then that many groups of strings.
func (r *reader) table(group uint64) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) { r.strings(r.number() * group)(yield) }
}

// strings reads n strings.
func (r *reader) strings(n uint64) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for range n {
			if s := r.str(r.remaining); r.Bad || !yield(s) {
				return
			}
		}
	}
}

// nodes reads the nodes of a quicklist. Some may be empty, but not all.
func (r *reader) nodes(node iter.Seq[[]byte]) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for n := r.number(); n > 0 && !r.Bad; n-- {
			for s := range node {
				if !yield(s) {
					return
				}
			}
		}
	}
}

// Nodes of typeListNodes.
const (
	nodePlain  = 1 // one element
	nodePacked = 2 // a listpack
)

func (r *reader) node(yield func([]byte) bool) {
	switch n, form := r.length(); {
	case form == 0 && n == nodePlain:
		yield(r.str(r.remaining))
	case form == 0 && n == nodePacked:
		r.inside(r.listpack)(yield)
	default:
		r.Check(false)
	}
}

// In typeSorted a score is a length and a text, or one of these bytes in place of the length.
const (
	scoreNaN      = 253
	scoreInf      = 254
	scoreMinusInf = 255

	scoreSize = 8 // of other types
)

func appendScore(dst []byte, score float64) []byte {
	switch {
	case math.IsInf(score, 1):
		return append(dst, scoreInf)
	case math.IsInf(score, -1):
		return append(dst, scoreMinusInf)
	}
	at := len(dst)
	dst = strconv.AppendFloat(append(dst, 0), score, 'g', -1, 64)
	dst[at] = byte(len(dst) - at - 1)
	return dst
}

func (r *reader) textScore() float64 {
	switch n := r.Byte(); n {
	case scoreNaN:
		return math.NaN()
	case scoreInf:
		return math.Inf(1)
	case scoreMinusInf:
		return math.Inf(-1)
	default:
		return r.float(r.Take(int(n)))
	}
}

func (r *reader) binaryScore() float64 { return math.Float64frombits(uint64(r.signed(scoreSize))) }

func (r *reader) float(text []byte) float64 {
	f, err := strconv.ParseFloat(string(text), 64)
	r.Check(err == nil)
	return f
}

// scored reads members, each followed by its score.
func (r *reader) scored(score func() float64) iter.Seq2[[]byte, float64] {
	return func(yield func([]byte, float64) bool) {
		for range r.number() {
			member := r.str(r.remaining)
			if s := score(); r.Bad || !yield(member, s) {
				return
			}
		}
	}
}

// pairs converts alternating member and score strings to scored members.
func (r *reader) pairs(all iter.Seq[[]byte]) iter.Seq2[[]byte, float64] {
	return func(yield func([]byte, float64) bool) {
		var member []byte
		isScore := false
		for s := range all {
			if isScore && !yield(member, r.float(s)) {
				return
			}
			member, isScore = s, !isScore
		}
		r.Check(!isScore)
	}
}
