package wire

import (
	"bytes"
	"encoding/binary"
	"slices"
	"strings"

	"github.com/dynaring/dynaring/storage/codec"
	"github.com/dynaring/dynaring/storage/rowkey"
)

// ChangeFilter narrows a [Subscription]. A nil filter passes everything. A filter that is shared is never changed.
//
//	filter  n, n × (index 1, the complement of that word of Slots 8), prefixes of keys, prefixes of channels
type ChangeFilter struct {
	// A change passes if its slot is in Slots, or its key has a prefix in Keys.
	Slots rowkey.SlotSet
	Keys  Prefixes
	// An event passes if one of its two channels has a prefix in Channels.
	Channels Prefixes
}

// Prefixes stands for all names that begin with one of them.
type Prefixes []string

// A longer prefix is cut, and more prefixes become the empty one.
const (
	maxPrefixes    = 64
	maxPrefixBytes = 128
)

// With returns prefixes that also match all names that begin with one of more. It does not change p.
func (p Prefixes) With(more ...string) Prefixes {
	for _, prefix := range more {
		switch prefix = prefix[:min(len(prefix), maxPrefixBytes)]; {
		case p.Cover(prefix):
		case len(p) < maxPrefixes:
			p = append(slices.Clip(p), prefix)
		default:
			return Prefixes{""}
		}
	}
	return p
}

// Cover reports whether p matches all names that some other prefixes match.
func (p Prefixes) Cover(others ...string) bool {
	return !slices.ContainsFunc(others, func(other string) bool {
		return !slices.ContainsFunc(p, func(prefix string) bool { return strings.HasPrefix(other, prefix) })
	})
}

func (p Prefixes) match(name []byte) bool {
	return slices.ContainsFunc(p, func(prefix string) bool { return bytes.HasPrefix(name, []byte(prefix)) })
}

// PassesChange reports whether a change passes the filter.
func (f *ChangeFilter) PassesChange(c *Change) bool {
	return f == nil || f.Slots.Has(c.Key.Slot) || f.Keys.match(c.Key.Key)
}

// PassesEvent reports whether an event passes the filter.
func (f *ChangeFilter) PassesEvent(e *Event) bool {
	return f == nil || f.Channels.match(e.KeyeventChannel()) || f.Channels.match(e.KeyspaceChannel())
}

// Covers reports whether s certainly gets all that o gets.
func (s Subscription) Covers(o Subscription) bool {
	switch {
	case o.Changes && !s.Changes || o.Events&^s.Events != 0:
		return false
	case s.Filter == nil || o.IsEmpty():
		return true
	case o.Filter == nil:
		return false
	}
	for i, word := range o.Filter.Slots[:] {
		if word&^s.Filter.Slots[i] != 0 {
			return false
		}
	}
	return s.Filter.Keys.Cover(o.Filter.Keys...) && s.Filter.Channels.Cover(o.Filter.Channels...)
}

// Union returns a subscription that covers both.
func (s Subscription) Union(o Subscription) Subscription {
	switch {
	case s.Covers(o):
		return s
	case s.IsEmpty():
		return o
	}
	both := Subscription{Changes: s.Changes || o.Changes, Events: s.Events | o.Events}
	if a, b := s.Filter, o.Filter; a != nil && b != nil {
		both.Filter = &ChangeFilter{Keys: a.Keys.With(b.Keys...), Channels: a.Channels.With(b.Channels...)}
		for i := range both.Filter.Slots {
			both.Filter.Slots[i] = a.Slots[i] | b.Slots[i]
		}
	}
	return both
}

// IsEmpty reports whether s subscribes to nothing.
func (s Subscription) IsEmpty() bool { return !s.Changes && s.Events == 0 }

// Unfiltered returns s without its filter.
func (s Subscription) Unfiltered() Subscription {
	s.Filter = nil
	return s
}

func appendChangeFilter(dst []byte, f *ChangeFilter) []byte {
	var words []byte
	for i := range f.Slots {
		if ^f.Slots[i] != 0 {
			words = append(words, byte(i))
		}
	}
	dst = appendList(dst, words, func(dst []byte, i *byte) []byte {
		return binary.LittleEndian.AppendUint64(append(dst, *i), ^f.Slots[*i])
	})
	prefix := func(dst []byte, p *string) []byte { return codec.AppendBytes(dst, *p) }
	return appendList(appendList(dst, f.Keys, prefix), f.Channels, prefix)
}

func (r *reader) changeFilter() *ChangeFilter {
	f := new(ChangeFilter)
	for i := range f.Slots {
		f.Slots[i] = ^uint64(0)
	}
	for range r.Count(1 + 8) {
		i := r.Byte()
		f.Slots[i] = ^r.Uint64()
	}
	prefix := func() string { return string(r.Bytes()) }
	f.Keys, f.Channels = list(r, 1, prefix), list(r, 1, prefix)
	return f
}
