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
	// KeyDigits is how many digits the number in a key has.
	KeyDigits = 6
	// MaxKeys is how many numbers these digits can hold.
	MaxKeys = 1_000_000
	// Depth is the usual length of a pipeline.
	Depth = 16

	collections = 1_000 // lists, sorted sets and streams
)

// Request is a template for the commands of a load.
type Request struct {
	Name string
	// Words are the commands, with semicolons between them. Each # stands for another number,
	// and each @ for another value.
	Words     string
	Numbers   int // how many different numbers there are
	ValueSize int
	ReadOnly  bool
	Script    string   // the source of the script that Words call
	Filler    *Request // writes the keys that it needs; nil: the request itself does
	// Stock is for a request that removes what Filler has added: how often it may be sent before
	// Filler has to add more.
	Stock int
	Extra int // for a write: how often it is sent before a measurement, beyond once for each key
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

// The requests by which systems are compared. Each write changes something, because Kvrocks
// skips writes that do not.
var (
	Set, Get = NewStrings(Keys, ValueSize)
	Incr     = NewRequest("INCR", "INCR count:#", Keys)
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
	Pipeline int // requests that a client sends together
}

// Singly returns the load of one request at a time.
func (r Request) Singly() Load { return Load{r, 1} }

// Pipelined returns the load of Depth requests at a time.
func (r Request) Pipelined() Load { return Load{r, Depth} }

// Both returns the loads of the requests, first singly and then pipelined.
func Both(requests ...Request) (loads []Load) {
	for _, pipeline := range []int{1, Depth} {
		for _, r := range requests {
			loads = append(loads, Load{r, pipeline})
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
