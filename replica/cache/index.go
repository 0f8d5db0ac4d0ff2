package cache

// index is a hash table with linear probing, from a row's tag to where its entry is. It has no
// pointers, so the garbage collector does not scan it. If two rows have one tag, the later
// replaces the other.
type index struct {
	buckets []bucket // a power of two, and never all in use
	used    int
	hand    int // of CLOCK
}

// bucket locates an entry, and has what can be asked without reading the entry.
type bucket struct {
	tag   uint32 // 0: the bucket is free
	at    uint32 // the entry's position in its slab, or in shard.objects
	class uint8  // the size class of its slab; objectClass: it is an object
	flags flags
}

type flags uint8

const (
	visited     flags = 1 << iota // read or replaced since the hand last passed
	present                       // the row has a cell
	collection                    // the cell is a collection
	large                         // the cell is a head
	increments                    // the cell has increments
	excerpt                       // an outline or page of a long string: only Outline and Excerpt find it
	onProbation                   // nobody has read the row since it was cached (probation.go)
	written                       // on probation, and written once
)

func (b *bucket) has(f flags) bool { return b.flags&f != 0 }

const minBuckets = 8

// tagOf returns the bits of a hash that identify a row in its shard.
func tagOf(hash uint64) uint32 { return max(uint32(hash), 1) }

// home returns the position at which the probe for a tag begins.
func (x *index) home(tag uint32) int { return int(tag) & (len(x.buckets) - 1) }

// probe returns the position of the bucket with a tag, or else of the free bucket for it.
func (x *index) probe(tag uint32) int {
	mask, i := len(x.buckets)-1, x.home(tag)
	for x.buckets[i].tag != tag && x.buckets[i].tag != 0 {
		i = (i + 1) & mask
	}
	return i
}

// find returns the bucket with a tag, or nil. It is valid until the next add or remove.
func (x *index) find(tag uint32) *bucket {
	if b := &x.buckets[x.probe(tag)]; b.tag != 0 {
		return b
	}
	return nil
}

// add adds a bucket whose tag is not in the index.
func (x *index) add(b bucket) {
	if x.used++; x.used > len(x.buckets)/4*3 {
		x.resize(2 * len(x.buckets))
	}
	x.buckets[x.probe(b.tag)] = b
}

// remove frees the bucket of a tag that is in the index. Backward-shift deletion closes the gap,
// so there are no tombstones.
func (x *index) remove(tag uint32) {
	mask, gap := len(x.buckets)-1, x.probe(tag)
	for i := (gap + 1) & mask; x.buckets[i].tag != 0; i = (i + 1) & mask {
		if displaced := (i - x.home(x.buckets[i].tag)) & mask; displaced >= (i-gap)&mask {
			x.buckets[gap], gap = x.buckets[i], i
		}
	}
	x.buckets[gap] = bucket{}
	if x.used--; x.used < len(x.buckets)/8 && len(x.buckets) > minBuckets {
		x.resize(len(x.buckets) / 2)
	}
}

func (x *index) resize(n int) {
	old := x.buckets
	x.buckets = make([]bucket, n)
	for _, b := range old {
		if b.tag != 0 {
			x.buckets[x.probe(b.tag)] = b
		}
	}
}

// victim returns the bucket to evict from an index that is not empty. It is CLOCK: the hand
// clears the visited flags that it passes, and stops at the first entry without one.
//
// The hand's stride is odd, so it reaches every bucket, and near the golden ratio, so it frees
// buckets evenly. Going from neighbour to neighbour, it would leave the buckets ahead of it twice
// as crowded as the average, and probes there would be long.
func (x *index) victim() *bucket {
	stride := int(float64(len(x.buckets))*0.618) | 1
	for {
		x.hand = (x.hand + stride) & (len(x.buckets) - 1)
		b := &x.buckets[x.hand]
		if b.tag != 0 && !b.has(visited) {
			return b
		}
		b.flags &^= visited
	}
}
