package load

import (
	"fmt"

	"github.com/redis/go-redis/v9"
)

const (
	// Keys is how many values, counters and hashes there are.
	Keys = 100_000
	// ValueSize is the usual size of a value, in bytes.
	ValueSize = 100
	// MaxValueSize is the size of the largest value, in bytes.
	MaxValueSize = 1 << 20
	// KeyDigits is how many digits the number in a key has, unless a request has more than MaxKeys.
	KeyDigits = 6
	// MaxKeys is how many numbers these digits can hold.
	MaxKeys = 1_000_000
	// Depth is the usual length of a pipeline.
	Depth = 16

	// HashFields is how many fields each hash of NewFields and NewFieldCounters has: so many that
	// dynaring gives each field a row.
	HashFields = 1_000

	collections = 1_000 // lists, sorted sets and streams
	mixPeriod   = 10    // requests of a mix, of which one is a write
)

// Request is a template for the commands of a load.
type Request struct {
	Name string
	// Words are the commands. Those after a semicolon are pipelined, and those after a bar are sent
	// when the earlier ones are answered. These signs are replaced:
	//
	//	#    another number below Numbers, with leading zeros
	//	&    the number of the last #
	//	%%%  a random number with so many digits, and no leading zero
	//	@    as a whole word, another value
	//	^2   as a whole word, the second bulk string in the replies before the bar
	Words     string
	Numbers   int // how many different numbers there are
	ValueSize int
	ReadOnly  bool
	MayMiss   bool     // a null or empty reply is no failure
	Script    string   // the source of the script or function library that Words call
	Setup     string   // commands that each connection sends first
	Subscribe string   // a command that some further connections send, which then only read
	Filler    *Request // writes the keys that it needs; nil: the request itself does
	// Stock is for a request that removes what Filler has added: how often it may be sent before
	// Filler has to add more.
	Stock int
	Extra int // for a write: how often it is sent before a measurement, beyond once for each key
	// Hashes is how many hashes the numbers are spread over. If it is set, the two # of a command
	// stand for the hash and the field of one number.
	Hashes int
	Mix    bool // the request is a read with Zipf keys, and one in mixPeriod is its Filler instead
}

// NewRequest returns a request with values of the usual size.
func NewRequest(name, words string, numbers int) Request {
	return Request{Name: name, Words: words, Numbers: numbers, ValueSize: ValueSize}
}

// newAppend returns a write that adds an element to a collection. The collections begin with about
// 40 elements, so that all turns measure one layout: dynaring splits a collection into rows once.
func newAppend(name, words string) Request {
	r := NewRequest(name, words, collections)
	r.Extra = 40 * collections
	return r
}

// NewScript returns a request that calls a script. args begins with the number of keys.
func NewScript(name, source, args string, filler Request) Request {
	r := NewRequest(name, "EVALSHA "+redis.NewScript(source).Hash()+" "+args, filler.Numbers)
	r.Script, r.Filler = source, &filler
	return r
}

// NewStrings returns SET and GET of so many keys, with values of the given size.
func NewStrings(keys, valueSize int) (set, get Request) {
	set = Request{Name: "SET", Words: "SET value:# @", Numbers: keys, ValueSize: valueSize}
	return set, Request{Name: "GET", Words: "GET value:#", Numbers: keys, ReadOnly: true, Filler: &set}
}

// NewFields is like NewStrings, with HSET and HGET of so many fields of hashes.
func NewFields(fields, valueSize int) (set, get Request) {
	set = Request{Name: "HSET", Words: "HSET hash:# field:# @", Numbers: fields, ValueSize: valueSize, Hashes: hashesFor(fields)}
	return set, Request{Name: "HGET", Words: "HGET hash:# field:#", Numbers: fields, Hashes: set.Hashes, ReadOnly: true, Filler: &set}
}

// NewCounters returns INCR of so many keys.
func NewCounters(keys int) Request { return NewRequest("INCR", "INCR count:#", keys) }

// NewFieldCounters returns HINCRBY of so many fields of hashes.
func NewFieldCounters(fields int) Request {
	return Request{Name: "HINCRBY", Words: "HINCRBY counts:# field:# 1", Numbers: fields, Hashes: hashesFor(fields)}
}

func hashesFor(fields int) int { return (fields + HashFields - 1) / HashFields }

// NewMix returns nine reads to one write of the keys of a read, with a Zipf distribution.
func NewMix(read Request) Request {
	read.Name, read.Mix, read.ReadOnly, read.ValueSize = "MIX", true, false, read.Filler.ValueSize
	return read
}

// The requests by which systems are compared. Each write changes something, because Kvrocks
// skips writes that do not.
var (
	Set, Get = NewStrings(Keys, ValueSize)
	Incr     = NewCounters(Keys)
	HSet     = NewRequest("HSET", "HSET hash:# field @", Keys)
	LPush    = newAppend("LPUSH", "LPUSH list:# @")
	RPop     = Request{Name: "RPOP", Words: "RPOP list:#", Numbers: collections, Filler: &LPush, Stock: 80_000}
	ZAdd     = newAppend("ZADD", "ZADD scores:# # member:#")
	XAdd     = newAppend("XADD", "XADD stream:# * field @")

	// Common are the commands that most applications send.
	Common = []Request{Set, Get, Incr, HSet, LPush, RPop, ZAdd, XAdd}
)

// Fill returns the write that prepares a system for the request, and how often to send it.
func (r Request) Fill() (filler Request, times int) {
	if r.Filler == nil {
		return r, r.Numbers + r.Extra
	}
	return *r.Filler, r.Filler.Numbers + r.Stock
}

// Load is what the clients of a closed loop send.
type Load struct {
	Request
	Pipeline int     // requests that a client sends together
	Rate     float64 // requests a second of all clients; 0: as many as are answered
}

// Singly returns the load of one request at a time.
func (r Request) Singly() Load { return Load{Request: r, Pipeline: 1} }

// Pipelined returns the load of Depth requests at a time.
func (r Request) Pipelined() Load { return Load{Request: r, Pipeline: Depth} }

// Both returns the loads of the requests, first pipelined and then singly. Syncs matter most to single
// requests, and by then a store has written enough to recycle its logs, as it does in production.
func Both(requests ...Request) (loads []Load) {
	for _, pipeline := range []int{Depth, 1} {
		for _, r := range requests {
			loads = append(loads, Load{Request: r, Pipeline: pipeline})
		}
	}
	return loads
}

func (l Load) String() string {
	if l.Pipeline == 1 {
		return l.Name
	}
	return fmt.Sprintf("%s/%d", l.Name, l.Pipeline)
}
