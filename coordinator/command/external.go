package command

import (
	"bytes"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sort"

	"github.com/dynaring/dynaring/storage/version"
)

// This file runs SUNION, SINTER and SDIFF on sets that are too large to be copied into memory
// ([CrossSlot]): it merges their chunked replies to SMEMBERS, which all have the same order.
// external_sort.go does the like for SORT.

// ErrLargeCopy answers the command Cell where its caller would rather not have a large collection.
const ErrLargeCopy = Fault("ERR the key is too large to be copied")

// mergeRatio is how many times larger than the result can be a set may be for a merge. Probing it
// for single members costs less beyond that.
const mergeRatio = 32

// External is what a command needs to run in bounded memory. It closes whatever it has returned
// when the command is answered.
type External interface {
	// Ask runs reads, and returns their replies. That for a key of another kind is null.
	Ask(reads []Request) ([]Reply, error)
	// Open runs reads whose replies are arrays.
	Open(reads []Request) ([]Chunked, error)
	// Spool returns an empty array, or set.
	Spool(isSet bool) Spool
}

// Spool is an aggregate reply that waits on disk.
type Spool interface {
	Chunked
	Add(Reply) error
	// Flush moves what is still in memory to the disk.
	Flush()
}

// RunsExternally reports whether RunExternally takes the command.
func (c *Command) RunsExternally(args [][]byte) bool {
	return c.ExternalHandler != nil && c.OnlyReads(args)
}

// RunExternally carries out a command, whose words are valid, in bounded memory. It returns nil
// and no error where the command has to run as usual.
func (w *Env) RunExternally(cmd *Command, words Request, x External) (Spool, error) {
	return cmd.ExternalHandler(w, words, x)
}

func readRequest(db uint8, name string, args ...[]byte) Request {
	return Request{db, append([][]byte{[]byte(name)}, args...)}
}

// hashedMember is a member of a set, with what orders it.
type hashedMember struct {
	hash uint64
	name []byte
}

func (a hashedMember) compare(b hashedMember) int {
	switch {
	case a.hash < b.hash:
		return -1
	case a.hash > b.hash:
		return 1
	}
	return bytes.Compare(a.name, b.name)
}

func mergeSets(_ *Env, words Request, x External) (Spool, error) {
	op := string(AppendLower(nil, words.Args[0]))
	var sizes, reads []Request
	named, firstAgain := map[string]bool{}, false
	for _, key := range words.Args[1:] { // a key that is named twice still has one state
		if named[string(key)] {
			firstAgain = firstAgain || bytes.Equal(key, words.Args[1])
			continue
		}
		named[string(key)] = true
		sizes, reads = append(sizes, readRequest(words.DB, "scard", key)), append(reads, readRequest(words.DB, "smembers", key))
	}
	if found, err := x.Ask(sizes); err != nil || !suitsMerge(op, found) {
		return nil, err
	}
	sets, err := x.Open(reads)
	if err != nil {
		return nil, err
	}
	sources := make([]iter.Seq2[hashedMember, error], len(sets))
	for i, set := range sets {
		sources[i] = membersOf(set)
	}
	out := x.Spool(true)
	var member hashedMember // the present one, which so many sets have; first is the first of these
	count, first := 0, 0
	end := func() error {
		if count > 0 && (op == "sunion" || op == "sinter" && count == len(sets) || op == "sdiff" && count == 1 && first == 0 && !firstAgain) {
			return out.Add(Bulk(member.name))
		}
		return nil
	}
	err = mergeSorted(sources, hashedMember.compare, func(next hashedMember, source int) error {
		if count > 0 && member.compare(next) == 0 {
			count++
			return nil
		}
		err := end()
		member, count, first = hashedMember{next.hash, append(member.name[:0], next.name...)}, 1, source
		return err
	})
	if err != nil {
		return nil, err
	}
	return out, end()
}

// suitsMerge reports whether reading all of the sets, which have these sizes, is in proportion to an operation.
func suitsMerge(op string, sizes []Reply) bool {
	least, most := sizes[0].Int(), int64(0)
	for i := range sizes {
		if most = max(most, sizes[i].Int()); op == "sinter" {
			least = min(least, sizes[i].Int())
		}
	}
	return op == "sunion" || most <= mergeRatio*least
}

func membersOf(set Chunked) iter.Seq2[hashedMember, error] {
	return func(yield func(hashedMember, error) bool) {
		for part, err := range partsOf(set) {
			if !yield(hashedMember{version.HashOf(part.b), part.b}, err) {
				return
			}
		}
	}
}

// mergeSorted is a k-way merge. Equal items come in the order of their sources. It ends at the first error.
func mergeSorted[T any](sources []iter.Seq2[T, error], compare func(a, b T) int, fn func(item T, source int) error) error {
	type cursor struct {
		item   T
		source int
		next   func() (T, error, bool)
	}
	var queue []*cursor // the least item is the last
	advance := func(c *cursor) error {
		item, err, ok := c.next()
		if c.item = item; ok && err == nil {
			at := sort.Search(len(queue), func(i int) bool {
				order := compare(queue[i].item, item)
				return order < 0 || order == 0 && queue[i].source < c.source
			})
			queue = slices.Insert(queue, at, c)
		}
		return err
	}
	for i, source := range sources {
		next, stop := iter.Pull2(source)
		defer stop()
		if err := advance(&cursor{source: i, next: next}); err != nil {
			return err
		}
	}
	for len(queue) > 0 {
		least := queue[len(queue)-1]
		queue = queue[:len(queue)-1]
		if err := fn(least.item, least.source); err != nil {
			return err
		}
		if err := advance(least); err != nil {
			return err
		}
	}
	return nil
}

// errEnough stops a producer whose consumer wants no more.
var errEnough = errors.New("no more is wanted")

// partsOf decodes an array of strings and nulls while it is written. A part is valid until the next one comes.
func partsOf(reply Chunked) iter.Seq2[Reply, error] {
	return func(yield func(Reply, error) bool) {
		d := partDecoder{yield: yield}
		_, err := reply.WriteTo(&d)
		if err == nil && len(d.rest) > 0 {
			err = fmt.Errorf("malformed reply %.40q", d.rest)
		}
		if err != nil && !d.stopped {
			yield(Reply{}, err)
		}
	}
}

type partDecoder struct {
	yield   func(Reply, error) bool
	rest    []byte // of a part that is not whole yet
	begun   bool   // the array's header is over
	stopped bool
}

func (d *partDecoder) Write(chunk []byte) (int, error) {
	all := append(d.rest, chunk...)
	left := all
	if !d.begun {
		if _, parts, whole := bytes.Cut(left, []byte("\r\n")); whole {
			left, d.begun = parts, true
		}
	}
	for d.begun && !d.stopped {
		part, n, err := Decode(left)
		if err != nil { // the next chunk completes it
			break
		}
		left, d.stopped = left[n:], !d.yield(part, nil)
	}
	if d.stopped {
		return 0, errEnough
	}
	if d.rest = all; len(left) < len(all) {
		d.rest = append(all[:0], left...)
	}
	return len(chunk), nil
}

// Lookups are reads of keys that a command does not name, such as those of SORT's BY and GET. A
// handler cannot read them itself. It asks Get, and if any answer is Pending it returns without
// writing, and is run again once the Requests have been answered.
type Lookups struct {
	env     *Env
	db      uint8
	found   map[lookup]Reply
	pending []lookup
}

// lookup is a string key, or a field of a hash.
type lookup struct{ key, field string }

// NewLookups returns empty lookups in a database.
func (w *Env) NewLookups(db uint8) Lookups { return Lookups{env: w, db: db} }

// Get returns the value of a string key, or of a field of a hash if field is not empty. A value
// that has not been read yet counts as missing, and becomes pending.
func (l *Lookups) Get(key, field string) (value []byte, ok bool) {
	if l.env.CheckKey([]byte(key)) != nil {
		return nil, false // there is no such key
	}
	at := lookup{key, field}
	found, known := l.found[at]
	if !known {
		if l.found == nil {
			l.found = map[lookup]Reply{}
		}
		l.found[at] = Reply{}
		l.pending = append(l.pending, at)
	}
	return found.Bytes(), !found.IsNull()
}

// Pending reports whether Get was asked for a value that has not been read yet.
func (l *Lookups) Pending() bool { return len(l.pending) > 0 }

// Requests returns the reads of the pending values.
func (l *Lookups) Requests() (reads []Request) {
	for _, at := range l.pending {
		args := [][]byte{[]byte("get"), []byte(at.key)}
		if at.field != "" {
			args = [][]byte{[]byte("hget"), []byte(at.key), []byte(at.field)}
		}
		reads = append(reads, Request{l.db, args})
	}
	return reads
}

// Resolve takes the replies to Requests from the front of replies, and returns the rest.
func (l *Lookups) Resolve(replies []Reply) (rest []Reply) {
	for i, at := range l.pending {
		l.found[at] = replies[i]
	}
	rest, l.pending = replies[len(l.pending):], nil
	return rest
}
