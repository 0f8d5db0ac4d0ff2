package rdb

import "fmt"

// layout is what it takes to find the end of a value without decoding it: a value is a header,
// items, and in a stream the metadata.
type layout struct {
	kind    Kind
	version uint16                  // the first RDB version with this type
	header  func(s *Scanner) uint64 // returns the number of items; nil: there is one, and no header
	item    func(s *Scanner)
	refusal error // why dynaring cannot hold such a value
}

var (
	counted   = (*Scanner).Number
	oneString = (*Scanner).SkipString
)

// layouts has the types of Redis. Valkey shares those up to typeStream3.
var layouts = [...]layout{
	typeString:       {String, written, nil, oneString, nil},
	typeList:         {List, written, counted, oneString, nil},
	typeSet:          {Set, written, counted, oneString, nil},
	typeSorted:       {SortedSet, written, counted, skipTextScored, nil},
	typeHash:         {Hash, written, counted, skipPair, nil},
	typeSortedBinary: {SortedSet, 8, counted, skipBinaryScored, nil},
	typeModule2:      {String, 8, nil, (*Scanner).SkipModuleData, nil},
	typeHashZipmap:   {Hash, written, nil, oneString, nil},
	typeListZiplist:  {List, written, nil, oneString, nil},
	typeSetIntset:    {Set, written, nil, oneString, nil},
	typeSortedZip:    {SortedSet, written, nil, oneString, nil},
	typeHashZiplist:  {Hash, written, nil, oneString, nil},
	typeListZiplists: {List, 7, counted, oneString, nil},
	typeStream:       {Stream, 9, counted, skipPair, nil},
	typeHashListpack: {Hash, 10, nil, oneString, nil},
	typeSortedPack:   {SortedSet, 10, nil, oneString, nil},
	typeListNodes:    {List, 10, counted, skipListNode, nil},
	typeStream2:      {Stream, 10, counted, skipPair, nil},
	typeSetListpack:  {Set, 11, nil, oneString, nil},
	typeStream3:      {Stream, 11, counted, skipPair, nil},
	typeHashExpiring: {Hash, redis74, counted, skipTimedPair, nil},
	typeHashPackRC:   {Hash, redis74, nil, oneString, nil},
	typeHashMetadata: {Hash, redis74, skipTimedHeader, skipTimedPair, nil},
	typeHashTimed:    {Hash, redis74, nil, skipTimedListpack, nil},
	typeStream4:      {Stream, redis86, counted, skipPair, nil},
	typeStream5:      {Stream, redis88, counted, skipPair, nil},
	typeArray:        {List, redis88, skipArrayHeader, skipArrayElement, errArray},
}

// The layouts of types that Redis lacks, or whose codes mean something else there.
var (
	valkeyHash = layout{Hash, valkey, counted, skipValkeyField, nil}
	pathHash   = layout{Hash, valkey92, counted, skipPath, errPathHash}
	cronJob    = layout{String, keydb, nil, skipCronJob, errCronJob}
)

// layoutOf returns the layout of a type in a file of the given version, or nil if it is unknown.
func layoutOf(code byte, version int) *layout {
	switch {
	case version >= valkey && code == typeHashExpiring:
		return &valkeyHash
	case version >= valkey92 && code == typePathHash:
		return &pathHash
	case version == keydb && code == typeCronJob:
		return &cronJob
	case version >= valkey && code > typeHashExpiring, int(code) >= len(layouts), layouts[code].item == nil:
		return nil
	}
	return &layouts[code]
}

const timeSize = 8

func skipPair(s *Scanner)               { s.SkipString(); s.SkipString() }
func skipBinaryScored(s *Scanner)       { s.SkipString(); s.skip(scoreSize) }
func skipListNode(s *Scanner)           { s.Number(); s.SkipString() }
func skipTimedPair(s *Scanner)          { s.Number(); skipPair(s) }
func skipTimedListpack(s *Scanner)      { s.skip(timeSize); s.SkipString() }
func skipValkeyField(s *Scanner)        { skipPair(s); s.skip(timeSize) }
func skipTimedHeader(s *Scanner) uint64 { s.skip(timeSize); return s.Number() }

func skipTextScored(s *Scanner) {
	s.SkipString()
	if n := s.Byte(); n < scoreNaN {
		s.skip(uint64(n))
	}
}

// skipPath consumes a path of a path hash, with its fields.
func skipPath(s *Scanner) {
	s.SkipString()
	s.Repeat(func() { skipPair(s) })
}

func skipCronJob(s *Scanner) {
	s.SkipString()         // the script
	s.skip(2 * timeSize)   // the start and the interval
	s.Repeat(s.SkipString) // the keys
	s.Repeat(s.SkipString) // the arguments
}

func skipArrayHeader(s *Scanner) uint64 {
	n := s.Number()
	if hasCursor := s.Number(); hasCursor != 0 {
		s.Number()
	}
	return n
}

// The tags of an array's elements.
const (
	arrayString = iota
	arrayInteger
	arrayFloat
	arrayShortString
)

func skipArrayElement(s *Scanner) {
	s.Number() // the index
	switch tag := s.Number(); tag {
	case arrayString, arrayShortString:
		s.SkipString()
	case arrayInteger, arrayFloat:
		s.charge(8)
		s.skip(8)
	default:
		s.Fail(fmt.Errorf("%w: unknown tag %d in an array", ErrFormat, tag))
	}
}

// skipMetadata consumes what follows the nodes of a stream of the given type.
func skipMetadata(s *Scanner, code byte) {
	s.SkipNumbers(3) // the length and the last id
	if code != typeStream {
		s.SkipNumbers(5) // two more ids, and the entries ever added
	}
	s.Repeat(func() { skipGroup(s, code) })
	if code >= typeStream4 {
		s.SkipNumbers(2)
		s.Repeat(func() { // the idempotent producers, each with its ids
			s.SkipString()
			s.Repeat(func() { s.SkipString(); s.SkipNumbers(2) })
		})
		s.SkipNumbers(2)
	}
}

func skipGroup(s *Scanner, code byte) {
	skipID := func() { s.charge(idSize); s.skip(idSize) }
	s.SkipString()
	s.SkipNumbers(2) // the last id that was read
	if code != typeStream {
		s.Number() // the entries that were read
	}
	s.Repeat(func() { skipID(); s.skip(timeSize); s.Number() }) // the pending entries
	s.Repeat(func() {                                           // the consumers
		s.SkipString()
		s.skip(timeSize)
		if code >= typeStream3 {
			s.skip(timeSize)
		}
		s.Repeat(skipID)
	})
	if code >= typeStream5 {
		s.Repeat(skipID) // the released entries
	}
}
