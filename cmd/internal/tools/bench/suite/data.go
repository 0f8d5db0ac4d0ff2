package suite

import "github.com/dynaring/dynaring/cmd/internal/tools/bench/load"

// data are keys that rows need, and the write that makes them.
type data struct {
	load.Request
	times int  // that the write is sent, with one number after the other
	large bool // it is one key with very many elements
	own   bool // only dynaring gets it
}

const (
	elementSize = 30      // bytes
	large       = 100_000 // elements of a large collection
	batch       = 500     // elements that one write adds to it
	fresh       = 1e9     // so many numbers that each is new
)

// keys returns data with one write for each of n numbers.
func keys(n, valueSize int, words string) *data {
	return &data{Request: load.Request{Name: "data", Words: words, Numbers: n, ValueSize: valueSize}, times: n}
}

// collection returns one key with n elements. An element has one #.
func collection(n int, command, element string) *data {
	d := keys(n, elementSize, command+each(batch, element))
	d.times, d.large = n/batch, true
	return d
}

// stream returns one stream with n entries.
func stream(n, valueSize int, key string) *data {
	const batch = 100
	add := "XADD " + key + " * f @"
	d := keys(n/batch, valueSize, add+each(batch-1, "; "+add))
	d.large = true
	return d
}

// own returns data, or a setting, that only dynaring gets.
func own(n int, words string) *data {
	d := keys(n, load.ValueSize, words)
	d.own = true
	return d
}

var (
	strings100B  = keys(10_000, 100, "SET s:# @")
	strings10KB  = keys(1_000, 10_000, "SET s10k:# @")
	strings1MB   = keys(20, 1_000_000, "SET s1m:# @")
	rareStrings  = keys(20, 100, "SET rare:# @")
	taggedKeys   = keys(500, 100, "MSET {t#}a @"+each(20, "{t&}? @"))
	counters     = keys(10_000, 0, "SET c:# 0")
	patchedValue = keys(1, 1_000_000, "SET patched @ ; SET appended @")
	sketches     = keys(20, 8, "PFADD hll:#"+each(10_000, "@"))

	// Kvrocks keeps a bitmap in segments only if SETBIT has created it.
	bitmap125KB = keys(1, 0, "SETBIT bits:small 999999 1")
	bitmap1MB   = keys(1, 0, "SETBIT bits:medium 9999999 1")
	bitmap12MB  = keys(1, 0, "SETBIT bits:large 99999999 1")

	hashes20     = keys(1_000, elementSize, "HSET h:#"+each(20, "f? @"))
	hashes1000   = keys(20, elementSize, "HSET hk:#"+each(1_000, "f? @"))
	hashCounters = keys(100, 0, "HINCRBY hc:# f10 1"+numbered(11, 100, " ; HINCRBY hc:& f? 1"))
	hashesTTL    = keys(1_000, elementSize, "HSET ht:#"+each(20, "f? @")+" ; HEXPIRE ht:& 86400 FIELDS 20"+each(20, "f?"))
	largeHash    = collection(large, "HSET bigh", "f# @")

	lists100  = keys(200, elementSize, "DEL l:# ; RPUSH l:&"+each(100, "@"))
	largeList = collection(large, "RPUSH bigl", "@")
	// With fewer jobs than clients, most blocking pops have to wait.
	fewJobs = keys(1, 100, "DEL jobs {w}todo ; RPUSH jobs @ @ @ @ ; RPUSH {w}todo @ @ @ @")
	feed    = keys(1, 100, "DEL feed ; RPUSH feed"+each(1_000, "@"))

	sets100   = keys(200, 0, "SADD e:#"+each(100, "m%%%"))
	largeSet  = collection(large, "SADD bigs", "m#")
	twoSets   = collection(10_000, "SADD {two}a", "m#")
	otherSet  = collection(10_000, "SADD {two}b", "m#")
	zsets100  = keys(200, 0, "ZADD z:#"+each(100, "? m?"))
	largeZSet = collection(large, "ZADD bigz", "# m&")
	twoZSets  = collection(10_000, "ZADD {two}y", "# m&")
	otherZSet = collection(10_000, "ZADD {two}z", "# m&")
	places    = collection(10_000, "GEOADD geo", "13.%%%%% 52.%%%%% p#")

	longStream   = stream(20_000, elementSize, "bigx")
	cappedStream = stream(10_000, 100, "xc")
	groups       = keys(1, 100, "DEL xg xa ; XGROUP CREATE xg g $ MKSTREAM ; XGROUP CREATE xa g $ MKSTREAM")

	carts          = keys(10_000, 100, "SET cart:# @")
	conflicts      = keys(1_000, 100, "SET sib:# @")
	siblings       = own(1_000, "DPUT sib:# @ ; DPUT sib:& @")
	strictPrefix   = own(1, "CONFIG SET strict-prefixes strict:")
	strictKeys     = keys(1_000, 100, "SET strict:# @")
	keyspaceEvents = keys(1, 0, "CONFIG SET notify-keyspace-events E$")
)
