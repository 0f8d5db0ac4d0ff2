package hint

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/version"
)

// maxOwners bounds the number of nodes that hints are kept for. This limits what a faulty peer can
// make this node remember.
const maxOwners = 256

// Accounts are the hint accounts of all owners.
type Accounts struct {
	store  *storage.Store
	limit  int64                    // bytes for one owner; 0: none
	owners atomic.Pointer[[]*Owner] // every node seen so far, sorted by name
	sites  atomic.Pointer[[]*Owner] // the same for other sites
	due    chan struct{}            // see Due

	mu sync.Mutex // held while owners is replaced
}

// Owner is the account of one owner's hints. Only a slot's lane writes that slot's entry.
type Owner struct {
	name            string
	full            atomic.Bool
	cells, bytes    atomic.Int64
	stored, dropped atomic.Uint64
	slots           [storage.Slots]slotAccount
}

// slotAccount is the account of one slot. cells includes hints that a lane is about to write,
// so a reader that finds 0 need not look for any.
type slotAccount struct {
	cells  atomic.Int32
	oldest atomic.Int64 // Unix ms of the oldest write since cells was 0
}

// All returns the accounts of nodes, by name.
func (a *Accounts) All() []*Owner { return *a.owners.Load() }

// Sites returns the accounts of other sites, by name. Their hints are copies of writes that this site's
// owners have, so no read needs them.
func (a *Accounts) Sites() []*Owner { return *a.sites.Load() }

// sitePrefix begins the name of a site's account. No node's name has a slash.
const sitePrefix = "site/"

// ForSite returns the owner of the hints for a site.
func ForSite(site string) string { return sitePrefix + site }

// Site returns the site whose account this is, if it is not a node's. o may be nil.
func (o *Owner) Site() (site string, ok bool) {
	if o == nil {
		return "", false
	}
	return strings.CutPrefix(o.name, sitePrefix)
}

// listOf returns the list in which an owner's account belongs.
func (a *Accounts) listOf(name string) *atomic.Pointer[[]*Owner] {
	if strings.HasPrefix(name, sitePrefix) {
		return &a.sites
	}
	return &a.owners
}

// Owner returns name's account, and opens it if there is none. It returns nil if there are
// maxOwners others.
func (a *Accounts) Owner(name string) *Owner {
	a.mu.Lock()
	defer a.mu.Unlock()
	all := *a.listOf(name).Load()
	at, ok := slices.BinarySearchFunc(all, name, func(o *Owner, name string) int { return strings.Compare(o.name, name) })
	if ok {
		return all[at]
	}
	if len(all) >= maxOwners {
		return nil
	}
	o := &Owner{name: name}
	all = slices.Insert(slices.Clone(all), at, o)
	a.listOf(name).Store(&all)
	return o
}

// Name returns the name of the owner.
func (o *Owner) Name() string { return o.name }

// AppendRow appends to dst the row of k's hint for o or, if o is nil, the row of k's own
// cell.
func (o *Owner) AppendRow(dst []byte, k *wire.Key) []byte {
	if o == nil {
		return rowkey.AppendCell(dst, k.Slot, k.DB, k.Key)
	}
	return rowkey.AppendHint(dst, o.name, k.Slot, k.DB, k.Key)
}

// IsEmpty reports whether there are no hints.
func (o *Owner) IsEmpty() bool { return o.cells.Load() == 0 }

// Has reports whether there may be hints of slot.
func (o *Owner) Has(slot uint16) bool { return o.slots[slot].cells.Load() > 0 }

// Reserve counts a hint of slot that is about to be written, before any reader can find it, until Release.
func (o *Owner) Reserve(slot uint16) { o.slots[slot].cells.Add(1) }

// Release undoes Reserve.
func (o *Owner) Release(slot uint16) {
	if s := &o.slots[slot]; s.cells.Add(-1) == 0 {
		s.oldest.Store(0)
	}
}

// CountChange records that the store has replaced the hint was by is; nil means no hint. row is
// the length of the hint's row.
func (o *Owner) CountChange(slot uint16, row int, was, is *version.Cell, now int64) {
	switch {
	case is != nil:
		o.stored.Add(1)
	case was != nil:
		o.dropped.Add(1)
	}
	if was != nil {
		o.remove(slot, row+len(was.Bytes()))
	}
	o.add(slot, row, is, now)
}

// CountDamaged records that a damaged hint of the given size was deleted.
func (o *Owner) CountDamaged(slot uint16, bytes int) {
	o.dropped.Add(1)
	o.remove(slot, bytes)
}

func (o *Owner) remove(slot uint16, bytes int) {
	o.cells.Add(-1)
	o.bytes.Add(-int64(bytes))
	o.Release(slot)
}

func (o *Owner) addRow(slot uint16, bytes int) {
	o.cells.Add(1)
	o.bytes.Add(int64(bytes))
	o.Reserve(slot)
}

// add counts a hint that is in the store.
func (o *Owner) add(slot uint16, row int, c *version.Cell, now int64) {
	if c == nil {
		return
	}
	o.addRow(slot, row+len(c.Bytes()))
	s := &o.slots[slot]
	if age, old := oldestWrite(c, now), s.oldest.Load(); old == 0 || age < old {
		s.oldest.Store(age)
	}
}

// oldestWrite returns the Unix time, in ms, of the cell's oldest version, or now if it has
// only increments, which carry no time.
func oldestWrite(c *version.Cell, now int64) int64 {
	for i := range c.Versions {
		now = min(now, c.Versions[i].Written().Millis())
	}
	return max(now, 1)
}

// Stats count the hints for one owner. Stored and Dropped count cells since the start.
type Stats struct {
	Owner           string
	Cells, Bytes    int64
	Oldest          int64 // Unix ms of the oldest write among them, or older; 0: none
	Full            bool  // hints were refused since ClearFull: the owner needs a full compare
	Stored, Dropped uint64
}

// Stats returns the numbers by node, sorted by name. It lists each node for whom hints
// are kept, were stored since the start, or were refused.
func (a *Accounts) Stats() []Stats {
	var out []Stats
	for _, o := range a.All() {
		if s := o.Stats(); s.Full || s.Cells > 0 || s.Stored > 0 {
			out = append(out, s)
		}
	}
	return out
}

// Stats returns the numbers of one account.
func (o *Owner) Stats() Stats {
	s := Stats{
		Owner: o.name, Cells: o.cells.Load(), Bytes: o.bytes.Load(), Full: o.full.Load(),
		Stored: o.stored.Load(), Dropped: o.dropped.Load(),
	}
	if s.Cells == 0 { // most accounts are empty, and all are polled
		return s
	}
	for i := range o.slots {
		if at := o.slots[i].oldest.Load(); at != 0 && (s.Oldest == 0 || at < s.Oldest) {
			s.Oldest = at
		}
	}
	return s
}
