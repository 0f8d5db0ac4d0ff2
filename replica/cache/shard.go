package cache

import (
	"bytes"
	"slices"
	"sync"

	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/version"
)

const cacheLineBytes = 64

// shard is the part of a cache behind one mutex. Each of its entries is a record or an object.
type shard struct {
	mu    sync.Mutex // on one cache line with what a hit touches
	hits  uint64
	index index

	slabs       [maxRecordBytes/classBytes + 1]slab // by size class
	objects     []object                            // without holes, like a slab
	used, limit int64
	evictions   uint64
	probation   probation
	excluded    *rowkey.SlotSet // see [Cache.Exclude]; nil: no row is

	gates [gatesPerShard]gate
	walks [walksPerShard]uint32 // see [Cache.NoteWalk]

	_ [cacheLineBytes]byte // keeps neighbours' mutexes off this cache line
}

// gate is shared by all rows that hash to it. ticket counts how often it was opened or closed,
// and open counts the writes in progress.
type gate struct {
	ticket uint32
	open   int32
}

// object is an entry that stays decoded, because copying and decoding it for each hit would take
// too long, or because its encoding is not all of it, as for a head.
type object struct {
	row []byte
	Content
	cost int64
	tag  uint32
}

const (
	objectClass = 0
	// maxRecordFields is the most fields of a collection that is kept as a record.
	maxRecordFields = 4
)

func (s *shard) init(limit int64) {
	s.limit = limit
	s.index.resize(minBuckets)
	for class := objectClass + 1; class < len(s.slabs); class++ {
		s.slabs[class] = newSlab(class)
	}
}

func (s *shard) gate(hash uint64) *gate { return &s.gates[hash%gatesPerShard] }

func (s *shard) record(b *bucket) record { return s.slabs[b.class].record(b.at) }

func (s *shard) row(b *bucket) []byte {
	if b.class == objectClass {
		return s.objects[b.at].row
	}
	return s.record(b).row()
}

func (s *shard) digest(b *bucket) uint64 {
	if b.class == objectClass {
		return s.objects[b.at].Cell.Digest()
	}
	return version.DigestOf(s.record(b).cell())
}

// findAny returns the bucket of a row, or nil.
func (s *shard) findAny(k Key) *bucket {
	if b := s.index.find(tagOf(k.Hash)); b != nil && bytes.Equal(s.row(b), k.Row) {
		return b
	}
	return nil
}

// find is findAny, but ignores excerpts.
func (s *shard) find(k Key) *bucket {
	if b := s.findAny(k); b != nil && !b.has(excerpt) {
		return b
	}
	return nil
}

// countHit counts a read of an entry, which protects the entry from the next eviction.
func (s *shard) countHit(b *bucket) {
	s.hits++
	if b.has(onProbation) {
		s.endProbation(b) // the first read: as for a row that it has brought in, only the second counts
	} else {
		b.flags |= visited
	}
}

// entryCopy is what a reader takes out of a shard, to decode after it has unlocked the shard.
type entryCopy struct {
	Content
	encoded []byte // of a record's cell
	found   bool
}

// copyEntry copies the entry of a bucket, which may be nil.
func (s *shard) copyEntry(b *bucket) entryCopy {
	switch {
	case b == nil:
		return entryCopy{}
	case b.class == objectClass:
		return entryCopy{Content: s.objects[b.at].Content, found: true}
	}
	r := s.record(b)
	return entryCopy{Content: Content{HighWater: r.highWater()}, encoded: bytes.Clone(r.cell()), found: true}
}

// decode returns the entry's content. A record that was damaged in memory counts as a miss: the
// store has the row too.
func (e *entryCopy) decode() (content Content, ok bool) {
	if len(e.encoded) == 0 {
		return e.Content, e.found
	}
	cell, err := version.DecodeCell(e.encoded)
	return Content{Cell: cell, HighWater: e.HighWater}, err == nil
}

// put caches now for the row, and evicts what no longer fits. asNew are the flags of a new entry: none
// after a read, else those of probation. A cell that replaces one beyond its probation counts as
// visited: it is hot.
func (s *shard) put(k Key, now Content, asNew flags) {
	if k.Uncached {
		return
	}
	class, cost := s.classify(k, now)
	if cost > s.limit/maxEntryShare {
		if outline, ok := now.Cell.Outline(); ok {
			now.Cell, cost = outline.Cell(), objectCost(k.Row, outline.Cell())
		}
	}
	fits := cost <= s.limit/maxEntryShare && (s.excluded == nil || !s.excluded.HasRow(k.Row))
	b := bucket{tag: tagOf(k.Hash), class: class, flags: flagsOf(now.Cell)}
	switch old := s.index.find(b.tag); {
	case old == nil:
		b.flags |= asNew
	case old.has(onProbation) && !old.has(written): // a prefetch has brought it in for this write
		b.flags |= asNew
		fallthrough
	default:
		if !old.has(onProbation) && old.has(visited|present) {
			b.flags |= visited
		}
		if fits && old.class == class {
			s.replace(old, b.flags, k, now, cost)
			return
		}
		s.remove(old)
	}
	if fits {
		s.used += cost
		s.evict() // first, so that the new entry is not the victim
		b.at = s.push(class)
		s.setEntry(&b, k, now, cost)
		if s.index.add(b); b.has(onProbation) {
			s.beginProbation(b.tag, cost)
		}
	}
}

// replace overwrites an entry with one of the same class.
func (s *shard) replace(b *bucket, f flags, k Key, now Content, cost int64) {
	growth := cost - s.cost(b)
	if f&onProbation != 0 { // it keeps its place in the queue
		s.probation.bytes += growth
	} else {
		s.endProbation(b)
	}
	b.flags, s.used = f, s.used+growth
	s.setEntry(b, k, now, cost)
	s.evict()
}

// classify returns the size class of an entry, and how much memory it takes.
func (s *shard) classify(k Key, c Content) (class uint8, cost int64) {
	size := offsetRow + len(k.Row) + len(c.Cell.Bytes())
	if size > maxRecordBytes || c.Cell.IsHead() || c.Cell.IsExcerpt() || c.Run != nil ||
		c.Cell.NumFields() > maxRecordFields || c.HighWater.Legacy {
		return objectClass, objectCost(k.Row, c.Cell) + int64(c.Run.cost())
	}
	class = uint8((size + classBytes - 1) / classBytes)
	return class, s.slabs[class].recordCost()
}

func flagsOf(cell *version.Cell) flags {
	if cell == nil {
		return 0
	}
	return present | flagIf(cell.IsCollection(), collection) | flagIf(cell.IsHead(), large) |
		flagIf(len(cell.Contributions) > 0, increments) | flagIf(cell.IsExcerpt(), excerpt)
}

func flagIf(set bool, f flags) flags {
	if set {
		return f
	}
	return 0
}

// push adds an entry for setEntry to fill, and returns its position.
func (s *shard) push(class uint8) uint32 {
	if class != objectClass {
		return s.slabs[class].push()
	}
	s.objects = append(s.objects, object{})
	return uint32(len(s.objects) - 1)
}

func (s *shard) setEntry(b *bucket, k Key, now Content, cost int64) {
	if b.class != objectClass {
		s.record(b).set(k, now.Cell.Bytes(), now.HighWater)
		return
	}
	o := &s.objects[b.at]
	*o = object{row: append(o.row[:0], k.Row...), Content: now, cost: cost, tag: b.tag}
}

func (s *shard) cost(b *bucket) int64 {
	if b.class == objectClass {
		return s.objects[b.at].cost
	}
	return s.slabs[b.class].recordCost()
}

func (s *shard) evict() {
	for s.used > s.limit {
		s.remove(s.victim())
		s.evictions++
	}
}

// remove removes an entry. That invalidates all pointers to buckets.
func (s *shard) remove(b *bucket) {
	s.endProbation(b)
	s.used -= s.cost(b)
	var moved uint32
	if b.class == objectClass {
		moved = s.removeObject(b.at)
	} else {
		moved = s.slabs[b.class].remove(b.at)
	}
	s.index.find(moved).at = b.at
	s.index.remove(b.tag)
}

// removeObject is [slab.remove] for objects.
func (s *shard) removeObject(at uint32) (moved uint32) {
	last := len(s.objects) - 1
	moved, s.objects[at] = s.objects[last].tag, s.objects[last]
	if s.objects = slices.Delete(s.objects, last, last+1); last < cap(s.objects)/4 {
		s.objects = slices.Clone(s.objects)
	}
	return moved
}

// What an entry takes besides the bytes of its row and its cell's encoding: the structs, the
// buckets of an index that is half full, the allocator's rounding.
const (
	indexBytes      = 24
	objectBytes     = 240
	versionBytes    = 136
	pairBytes       = 64
	totalBytes      = 64
	collectionBytes = 192
	fieldBytes      = 192
)

func objectCost(row []byte, cell *version.Cell) int64 {
	cost := indexBytes + objectBytes + len(row)
	if cell != nil {
		cost += len(cell.Bytes()) + totalBytes*len(cell.Contributions)
		for i := range cell.Versions {
			v := &cell.Versions[i]
			cost += versionBytes + pairBytes*(len(v.Past)+len(v.Seen))
		}
		if cell.Collection != nil {
			cost += collectionBytes + fieldBytes*len(cell.Fields) + cell.EndBytes()
		} else if cell.IsExcerpt() {
			cost += len(cell.Versions[0].Value)
		}
	}
	return int64(cost)
}
