package command

import (
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"strconv"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/codec"
	"github.com/dynaring/dynaring/storage/version"
)

// This file stores a collection that is too large for one write, and comes from a command's arguments. Only the client's
// node has those, so no other could finish the command. The collection therefore goes to a staging key first, page by page.
// A [PagedCopy] from there then commits the command.
//
// A staging key has always expired, so no client sees it. Only its pending intent keeps it from being collected.

// NewValue is a collection that a command stores under its key.
type NewValue struct {
	Kind   version.Kind
	Fields iter.Seq[version.FieldChange] // each name once; nil: the key is to have no value
	Expiry Expiry
	// IfExists is the command's error if the key exists; nil: the key is replaced.
	IfExists error
}

// Staging is a staging key.
type Staging struct {
	Key wire.Key
	// Intent is the key's, as it was last seen.
	Intent version.Intent

	call  *Call
	value NewValue
	id    uint64 // of the intent
	count int64  // of the fields that were sent
}

// stagedSource is the role of a staging key. Until the copy begins, its Rest has only the header.
const stagedSource = "staged"

// stagedExpiry is where the Rest of a staging key has the expiry for its destination.
const stagedExpiry = 2

// IsStaging reports whether an intent is pending, and that of a staging key.
func IsStaging(i *version.Intent) bool {
	return len(i.Rest) >= copyHeader && string(i.Rest[0]) == stagedSource
}

// ShowStaged lets a step that only reads see the value of a staging key.
func (tx *Tx) ShowStaged() {
	if i := tx.cell.Intent(); IsStaging(&i) {
		tx.Now, tx.resolved = 0, false
	}
}

// NewStaging returns an unused staging key for the value of a call.
func (c *Call) NewStaging(v NewValue) *Staging {
	id := newIntentID(c.Env.Now().UnixMilli(), 0)
	name := fmt.Appendf(nil, "dynaring:staged:%x:%x", id, rand.Uint64())
	return &Staging{Key: wire.Key{DB: c.DB, Key: name}, call: c, value: v, id: id}
}

// Stores yields the requests that fill the key. Stored must take the reply to each before the next.
func (s *Staging) Stores(yield func(Request) bool) {
	var page [][]byte
	size := 0
	for f := range s.value.Fields {
		if size >= s.call.Env.BytesPerPage() {
			if !yield(s.store(page)) {
				return
			}
			page, size = page[:0], 0
		}
		arg := FieldArg(&f)
		page, size = append(page, f.Name, f.Value, arg), size+len(f.Name)+len(f.Value)+len(arg)+version.FieldOverhead
	}
	yield(s.store(page))
}

func (s *Staging) store(page [][]byte) Request {
	rest := make([][]byte, copyHeader)
	rest[0] = []byte(stagedSource)
	next := s.Intent.Next(rest)
	next.ID, next.Site = s.id, s.call.Env.SiteName()
	s.count += int64(len(page) / 3)
	store := request(Store, s.Key, s.Intent.Append(nil), next.Append(nil), []byte{byte(s.value.Kind)})
	store.Args = slices.Concat(store.Args, page)
	return store
}

// Stored takes the reply to a request of Stores. It fails with [ErrChanged] if the key has lost a page.
func (s *Staging) Stored(intent *Reply) error {
	if s.Intent = intentIn(intent); s.Intent.Count != s.count {
		return ErrChanged
	}
	return nil
}

// Copy returns the copy from the staging key to the call's key, for a command that runs at a Unix time in ms.
func (s *Staging) Copy(now int64) (*PagedCopy, error) {
	p, err := s.call.Env.planCopy(Request{s.Key.DB, [][]byte{[]byte("rename"), s.Key.Key, s.call.Key.Key}})
	if err == nil {
		p.stagedExpiry = strconv.AppendInt(nil, s.value.Expiry.At(now), 10)
	}
	return p, err
}

// isStaged reports whether the source of the copy is a staging key.
func (p *PagedCopy) isStaged() bool { return IsStaging(&p.Source.Intent) }

// commitStaged is Commit for such a copy.
func (p *PagedCopy) commitStaged() []Request {
	expiry, _ := codec.ParseInteger(p.Source.Intent.Rest[stagedExpiry])
	return []Request{
		p.mark(copySource, markArgs{next: p.Source.Intent.Next(nil), action: markDeletes}),
		p.mark(copyDestination, markArgs{next: p.Destination.Intent.Next(nil), action: markShows, expiry: expiry, event: "restore"}),
	}
}

// Discard returns the request that deletes the key before its copy has begun.
func (s *Staging) Discard() Request {
	return markRequest(s.Key, &s.Intent, markArgs{next: s.Intent.Next(nil), action: markDeletes})
}

// AbandonRequest returns the request that leaves a staging key with an intent to tombstone collection. It is for other nodes
// than the client's. That one may still be at work beyond a partition, and a deletion would later take fields from its copy.
func AbandonRequest(k wire.Key, i *version.Intent) Request {
	return markRequest(k, i, markArgs{next: i.Next(nil)})
}
