package command

import (
	"bytes"
	"slices"
	"strings"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/version"
)

// This file produces keyspace notifications, for subscribers of __keyspace@0__:key and
// __keyevent@0__:name. A write causes an event with the command's name, unless [Command.Event]
// gives another. The events "new" and "del" are derived from the change itself, in the same way
// for all commands.

// Classes of events, in the order of eventLetters.
const (
	eventGeneric wire.Events = 1 << iota
	eventString
	eventList
	eventSet
	eventHash
	eventSortedSet
	EventExpired // a key has expired
	eventEvicted
	eventStream
	eventModule // never occurs: there are no modules
	eventNew
	EventMissed // a read has found no key
	// The channels on which events are published.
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

// groupEvents maps the group of a command to the class of its events.
var groupEvents = map[string]wire.Events{
	"string": eventString, "bitmap": eventString, "hyperloglog": eventString, "generic": eventGeneric, "list": eventList, "set": eventSet,
	"hash": eventHash, "sorted-set": eventSortedSet, "geo": eventSortedSet, "stream": eventStream,
}

// genericEvents are in the generic class, whichever command causes them.
var genericEvents = []string{"del", "expire", "persist", "rename_from", "rename_to", "copy_to", "move_from", "move_to", "restore"}

// recreatingEvents are preceded by "new" even if the key existed.
var recreatingEvents = []string{"rename_to", "copy_to", "restore"}

// wantedEvents returns the event classes that are enabled.
func (env *Env) wantedEvents() wire.Events {
	if env.Events == nil {
		return 0
	}
	return env.Events()
}

// EventsDependOnKey reports whether the call is a blind write that may publish "new" or "expired", by what it replaces.
func (c *Call) EventsDependOnKey() bool {
	return c.Class == Blind && !c.publishesNothing && (c.Env.wantedEvents()&eventNew != 0 || c.announcesExpiry())
}

// announcesExpiry reports whether the call publishes "expired" if it writes to an expired key. That event is the leader's, and
// needs a quorum read, for which an unordered write must not wait.
func (c *Call) announcesExpiry() bool {
	return !c.Unordered && !c.publishesNothing && c.Env.wantedEvents()&EventExpired != 0
}

// WantsEvent reports whether the events of the command's own class are enabled.
func (c *Call) WantsEvent() bool { return c.Env.wantedEvents()&c.eventClass != 0 }

// eventName returns the event for the command's change to its n-th key.
func (c *Call) eventName(n int) string {
	if c.Event != nil {
		return c.Event(c, n)
	}
	return strings.Replace(c.Name, "|", "-", 1) // xgroup-create
}

// publishEvents queues the events for the changes of a multi-key command.
func (s *MultiKey) publishEvents(c *Call) {
	if c.Env.wantedEvents() == 0 {
		return
	}
	first := slices.IndexFunc(s.txs, func(tx Tx) bool { return tx.wrote }) // one sink takes all events, to keep their order
	if first < 0 {
		return
	}
	to, _ := s.txs[first].access.(eventSink)
	for i := range s.txs {
		c.publishExpiry(&s.txs[i], to, s.keys[i])
	}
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

// eventSink is a [CellAccess] that can publish keyspace events.
type eventSink interface {
	// Next returns the cell after the change.
	Next() *version.Cell
	// Emit queues an event, which is published once the change is stored.
	Emit(wire.Event)
}

// ExpiredEvent returns the event of a key that has expired at a Unix time in ms.
func ExpiredEvent(key wire.Key, at int64) wire.Event {
	return wire.Event{Class: EventExpired, Name: "expired", Key: key, At: at}
}

// publishExpiry queues in to the event of an expired key that the command has written, after which nobody could notice the
// expiry. The slot's leader drops the event if it has sent it before (package keyspace).
func (c *Call) publishExpiry(tx *Tx, to eventSink, key wire.Key) {
	if to == nil || !tx.wrote || tx.err != nil || !c.announcesExpiry() {
		return
	}
	if at := tx.cell.KeyEnd(); version.LongAgo < at && at <= tx.Now {
		to.Emit(ExpiredEvent(key, at))
	}
}

// publishEvents queues in to the events for the command's change to its n-th key.
func (c *Call) publishEvents(tx *Tx, to eventSink, key wire.Key, n int) {
	wanted := c.Env.wantedEvents()
	sink, ok := tx.access.(eventSink)
	if wanted == 0 || !ok || !tx.wrote || tx.NoEvent || tx.err != nil || c.publishesNothing {
		return
	}
	tell := func(class wire.Events, name string) {
		if slices.Contains(genericEvents, name) {
			class = eventGeneric
		}
		if class&wanted != 0 && name != "" {
			to.Emit(wire.Event{Class: class, Name: name, Key: key})
		}
	}
	name, class := c.eventName(n), c.eventClass
	if class == 0 { // an internal command, or one of a group that has no class of its own
		class = c.Env.Commands.kindEvents[sink.Next().Kind().Type()]
	}
	before, after := tx.Exists(), sink.Next().End() > tx.Now
	// Only the slot leader publishes the expiry of fields, so that there is one event.
	if c.Class == RMW && !c.RemovesExpired && tx.replacedExpiredFields() {
		if tell(eventHash, "hexpired"); !before {
			tell(eventGeneric, "del")
		}
	}
	created := after || c.AlwaysCreates
	switch {
	case class == eventEvicted:
		tell(eventEvicted, "evicted")
		return
	case created && (!before || slices.Contains(recreatingEvents, name)):
		tell(eventNew, "new")
	case !after && tx.deleted && name != "ltrim" && !c.RemovesExpired && !strings.HasSuffix(name, "_from"):
		tell(eventGeneric, "del")
		return
	}
	for event := range strings.FieldsSeq(name) {
		tell(class, event)
	}
	tell(class, tx.ExtraEvent)
	switch {
	case !after && !strings.HasSuffix(name, "_from"):
		tell(eventGeneric, "del")
	case !c.Expiry.IsZero() && name == "set":
		tell(eventGeneric, "expire")
	}
}

// replacedExpiredFields reports whether the command's change has replaced expired fields of a hash
// before [RemoveExpired] could publish their expiry.
func (tx *Tx) replacedExpiredFields() bool {
	if !hasFieldsToRemove(tx.cell, tx.Now) {
		return false
	}
	if !tx.Exists() {
		return true
	}
	if tx.edit == nil {
		return false
	}
	for name := range tx.cell.ExpiredFields(tx.Now) {
		isNamed := func(c version.FieldChange) bool { return bytes.Equal(c.Name, name) }
		if slices.ContainsFunc(tx.edit.Changes, isNamed) {
			return true
		}
	}
	return false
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
