package command

import (
	"slices"
	"strings"

	"github.com/dynaring/dynaring/coordinator/command/stream"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/version"
)

// This file says which events commands cause, for clients that subscribe to __keyspace@0__:key or __keyevent@0__:name. A
// change is an event with the command's name, unless eventNames has another one. What follows from the change alone is
// the same for all commands: that a key is new, or has gone with its last element.

// Classes of events, in the order of eventLetters.
const (
	eventGeneric wire.Events = 1 << iota
	eventString
	eventList
	eventSet
	eventHash
	eventSortedSet
	EventExpired // a key has expired
	eventEvicted // none ever is
	eventStream
	eventModule // there are none
	eventNew
	EventMissed // a read has found no key
	// Where events are published.
	EventKeyspace
	EventKeyevent
)

// eventLetters are how notify-keyspace-events names the classes.
const eventLetters = "g$lshzxetdnmKE"

// EventsOf returns the classes in a value of notify-keyspace-events, as CONFIG GET shows it.
func EventsOf(letters string) (classes wire.Events) {
	for _, c := range strings.ReplaceAll(letters, "A", "g$lshzxetd") {
		if at := strings.IndexRune(eventLetters, c); at >= 0 {
			classes |= 1 << at
		}
	}
	return classes
}

// groupEvents are the classes of the events of commands, by their group in docs.
var groupEvents = map[string]wire.Events{
	"string": eventString, "bitmap": eventString, "hyperloglog": eventString, "generic": eventGeneric, "list": eventList, "set": eventSet,
	"hash": eventHash, "sorted-set": eventSortedSet, "geo": eventSortedSet, "stream": eventStream,
}

// kindEvents are those of what a command has made of a key.
var kindEvents = map[version.Kind]wire.Events{
	version.String: eventString, version.List: eventList, version.Set: eventSet, version.Hash: eventHash, version.SortedSet: eventSortedSet,
	version.Stream: eventStream,
}

// generic are the events that do not belong to the type of a key, whatever command causes them.
var generic = []string{"del", "expire", "persist", "rename_from", "rename_to", "copy_to", "move_from", "move_to", "restore"}

// renewing are the events of commands that make a key new also where they replace another one.
var renewing = []string{"rename_to", "copy_to", "restore"}

// eventNames are the events of commands that have another name than the command. One that is named by a function depends on the
// command's words, or on which of its keys it is, from 0.
var eventNames = map[string]any{
	"setnx": "set", "getset": "set", "setex": "set", "psetex": "set", "mset": "set", "msetnx": "set", "bitop": "set", "dput": "set",
	"incr": "incrby", "decr": "incrby", "decrby": "incrby", "bitfield": "setbit", "pfmerge": "pfadd",
	"unlink": "del", "getdel": "del", "ddel": "del", Drop: "del", Change: eventOfChange,
	"getex":    func(c *Call, _ int) string { return either(c.flags == getExPersist, "persist", "expire") },
	"expireat": "expire", "pexpire": "expire", "pexpireat": "expire",
	"rename": renamed, "renamenx": renamed, "copy": "copy_to", "sort": "sortstore",
	"move": func(_ *Call, key int) string { return either(key == 0, "move_from", "move_to") },

	"hmset": "hset", "hsetnx": "hset",
	"smove": func(_ *Call, key int) string { return either(key == 0, "srem", "sadd") },

	"lpushx": "lpush", "rpushx": "rpush", "blpop": "lpop", "brpop": "rpop",
	"lmove": elementMoved, "blmove": elementMoved, "rpoplpush": elementMoved, "brpoplpush": elementMoved,
	"lmpop": poppedFrom("LEFT", "lpop", "rpop"), "blmpop": poppedFrom("LEFT", "lpop", "rpop"),

	"zadd":    func(c *Call, _ int) string { return either(c.flags&addsUp != 0, "zincr", "zadd") },
	"zincrby": "zincr", "geoadd": "zadd", "bzpopmin": "zpopmin", "bzpopmax": "zpopmax",
	"zmpop": poppedFrom("MIN", "zpopmin", "zpopmax"), "bzmpop": poppedFrom("MIN", "zpopmin", "zpopmax"),
	"georadius": "georadiusstore", "georadiusbymember": "georadiusstore",

	TrimSome: "xtrim", "xreadgroup": consumerMade, "xclaim": "", "xautoclaim": "", "xack": "",
}

func either(is bool, yes, no string) string {
	if is {
		return yes
	}
	return no
}

func renamed(_ *Call, key int) string { return either(key == 0, "rename_from", "rename_to") }

// has reports whether a word is among the options of a command, behind its key.
func (c *Call) has(word string) bool {
	return slices.ContainsFunc(c.Args[2:], func(a []byte) bool { return Is(a, word) })
}

func poppedFrom(end, yes, no string) func(*Call, int) string {
	return func(c *Call, _ int) string { return either(c.has(end), yes, no) }
}

// consumerMade is for XREADGROUP, which causes an event only if it names a new consumer.
func consumerMade(c *Call, key int) string {
	tx := &c.tx
	if c.several != nil {
		tx = c.several.Key(key)
	}
	return either(tx.stream().Look(stream.ConsumerKey(c.Args[2], c.Args[3])) == nil, "xgroup-createconsumer", "")
}

func elementMoved(c *Call, key int) string {
	from, to := EndsOf(c.Args)
	if key == 0 {
		return either(Is(from, "LEFT"), "lpop", "rpop")
	}
	return either(Is(to, "LEFT"), "lpush", "rpush")
}

// events returns the classes of events that anybody wants to hear of.
func (w *Env) events() wire.Events {
	if w.Events == nil {
		return 0
	}
	return w.Events()
}

// eventName returns the event of what the command does to its n-th key.
func (c *Call) eventName(n int) string {
	switch as := eventNames[c.Name].(type) {
	case string:
		return as
	case func(*Call, int) string:
		return as(c, n)
	}
	return strings.Replace(c.Name, "|", "-", 1) // xgroup-create
}

// pushFirst are the commands that tell first of their last key.
var pushFirst = []string{"lmove", "blmove", "rpoplpush", "brpoplpush"}

// tellEvents notes the events of what a command has done to its keys.
func (s *MultiKey) tellEvents(c *Call) {
	if c.Env.events() == 0 {
		return
	}
	first := slices.IndexFunc(s.txs, func(tx Tx) bool { return tx.wrote }) // which tells of all, so that they stay in order
	if first < 0 {
		return
	}
	to, _ := s.txs[first].turn.(outcome)
	backwards := slices.Contains(pushFirst, c.Name)
	for n := range s.of {
		if backwards {
			n = len(s.of) - 1 - n
		}
		if at := s.of[n]; backwards || slices.Index(s.of, at) == n {
			c.tellEvents(&s.txs[at], to, s.keys[at], n)
		}
	}
}

// outcome is what a Tx has become, if its turn can say so.
type outcome interface {
	// Next returns the cell after the change.
	Next() *version.Cell
	// Tell notes an event, which is told when the change is stored.
	Tell(wire.Event)
}

// tellEvents has a turn tell the events of what the command has done to its n-th key.
func (c *Call) tellEvents(tx *Tx, to outcome, key wire.Key, n int) {
	wanted := c.Env.events()
	turn, ok := tx.turn.(outcome)
	if wanted == 0 || !ok || !tx.wrote || tx.same || tx.err != nil || c.Name == Wipe || c.Name == StoreCell {
		return
	}
	tell := func(class wire.Events, name string) {
		if slices.Contains(generic, name) {
			class = eventGeneric
		}
		if class&wanted != 0 && name != "" {
			to.Tell(wire.Event{Class: class, Name: name, Key: key})
		}
	}
	name, class := c.eventName(n), c.class
	if class == 0 { // a part of a client's command
		class = kindEvents[turn.Next().Kind()]
	}
	before, after := tx.Exists(), turn.Next().End() > tx.Now
	switch {
	case after && (!before || slices.Contains(renewing, name)):
		tell(eventNew, "new")
	case !after && tx.deleted && name != "ltrim" && !strings.HasSuffix(name, "_from"):
		tell(eventGeneric, "del")
		return
	}
	tell(class, name)
	tell(class, tx.also)
	switch {
	case !after && !strings.HasSuffix(name, "_from"):
		tell(eventGeneric, "del")
	case c.expiry != 0 && name == "set":
		tell(eventGeneric, "expire")
	}
}
