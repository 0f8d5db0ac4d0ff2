package command

import (
	"slices"
	"strings"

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

// genericEvents are the events that do not belong to the type of a key, whatever command causes them.
var genericEvents = []string{"del", "expire", "persist", "rename_from", "rename_to", "copy_to", "move_from", "move_to", "restore"}

// recreatingEvents are the events of commands that make a key new also where they replace another one.
var recreatingEvents = []string{"rename_to", "copy_to", "restore"}

// wantedEvents returns the classes of events that anybody wants to hear of.
func (w *Env) wantedEvents() wire.Events {
	if w.Events == nil {
		return 0
	}
	return w.Events()
}

// eventName returns the event of what the command does to its n-th key.
func (c *Call) eventName(n int) string {
	if c.Event != nil {
		return c.Event(c, n)
	}
	return strings.Replace(c.Name, "|", "-", 1) // xgroup-create
}

// publishEvents notes the events of what a command has done to its keys.
func (s *MultiKey) publishEvents(c *Call) {
	if c.Env.wantedEvents() == 0 {
		return
	}
	first := slices.IndexFunc(s.txs, func(tx Tx) bool { return tx.wrote }) // which tells of all, so that they stay in order
	if first < 0 {
		return
	}
	to, _ := s.txs[first].access.(eventSink)
	backwards := c.EventsReversed
	for n := range s.index {
		if backwards {
			n = len(s.index) - 1 - n
		}
		if at := s.index[n]; backwards || slices.Index(s.index, at) == n {
			c.publishEvents(&s.txs[at], to, s.keys[at], n)
		}
	}
}

// eventSink is what a Tx has become, if its turn can say so.
type eventSink interface {
	// Next returns the cell after the change.
	Next() *version.Cell
	// Tell notes an event, which is told when the change is stored.
	Tell(wire.Event)
}

// publishEvents has a turn tell the events of what the command has done to its n-th key.
func (c *Call) publishEvents(tx *Tx, to eventSink, key wire.Key, n int) {
	wanted := c.Env.wantedEvents()
	turn, ok := tx.access.(eventSink)
	if wanted == 0 || !ok || !tx.wrote || tx.NoEvent || tx.err != nil || c.Name == Wipe || c.Name == StoreCell {
		return
	}
	tell := func(class wire.Events, name string) {
		if slices.Contains(genericEvents, name) {
			class = eventGeneric
		}
		if class&wanted != 0 && name != "" {
			to.Tell(wire.Event{Class: class, Name: name, Key: key})
		}
	}
	name, class := c.eventName(n), c.eventClass
	if class == 0 { // a part of a client's command
		class = kindEvents[turn.Next().Kind()]
	}
	before, after := tx.Exists(), turn.Next().End() > tx.Now
	switch {
	case after && (!before || slices.Contains(recreatingEvents, name)):
		tell(eventNew, "new")
	case !after && tx.deleted && name != "ltrim" && !strings.HasSuffix(name, "_from"):
		tell(eventGeneric, "del")
		return
	}
	tell(class, name)
	tell(class, tx.ExtraEvent)
	switch {
	case !after && !strings.HasSuffix(name, "_from"):
		tell(eventGeneric, "del")
	case c.Expiry != 0 && name == "set":
		tell(eventGeneric, "expire")
	}
}

// EventNamed is [Command.Event] for a command whose event always has the same name; "" for none.
func EventNamed(name string) func(*Call, int) string { return func(*Call, int) string { return name } }

// EventsFromTo is [Command.Event] for a command that moves something from its first key to its second.
func EventsFromTo(source, destination string) func(*Call, int) string {
	return func(_ *Call, key int) string {
		if key == 0 {
			return source
		}
		return destination
	}
}
