package usage

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/coordinator/eviction"
	"github.com/dynaring/dynaring/coordinator/eviction/maxdata"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/mesh"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/bytesize"
)

// Meter compares this node's data with the bound. Its methods do not block.
type Meter struct {
	Monitor *maxdata.Monitor
	Mesh    *mesh.Mesh
	Store   *storage.Store
	Replica *replica.Replica
	// EvictionErr is [eviction.Evictor.Err].
	EvictionErr func() error
	// NeedsProbe is [eviction.Evictor.NeedsProbe].
	NeedsProbe func() bool
	Now        func() time.Time

	foreign atomic.Pointer[foreignSlots]
}

// foreignSlots are the slots of a ring of which this node is no owner, and no pending one.
type foreignSlots struct {
	ring   *ring.Ring
	ranges []ring.Range
}

// foreignRanges returns the slots of other nodes. They are computed once for each ring: under
// load, every member polls every millisecond.
func (m *Meter) foreignRanges(r *ring.Ring) []ring.Range {
	if last := m.foreign.Load(); last != nil && last.ring == r {
		return last.ranges
	}
	next := &foreignSlots{ring: r}
	for _, s := range r.Ranges() {
		if !slices.Contains(s.Preference.Owners, m.Mesh.Self) && !slices.Contains(s.Preference.Pending, m.Mesh.Self) {
			next.ranges = append(next.ranges, s.Range)
		}
	}
	m.foreign.Store(next)
	return next.ranges
}

// Usage returns this node's usage now.
func (m *Meter) Usage() maxdata.Usage {
	bytes, exact := m.Replica.LiveBytes(m.Now().UnixMilli())
	probing := m.NeedsProbe() // first: a probe sets the error before this turns false
	err := m.EvictionErr()
	return maxdata.Usage{
		Node: m.Mesh.Self, Bytes: max(0, bytes-m.strayBytes()), Counting: !exact,
		Exhausted: errors.Is(err, eviction.ErrNoCandidates), CatchingUp: errors.Is(err, eviction.ErrCatchingUp),
		Compacting: m.Store.CompactionsAreBehind(), Probing: probing,
	}
}

// strayBytes returns the bytes in the slots of other nodes. They leave by themselves, and the
// evictor does not count them either.
func (m *Meter) strayBytes() (bytes int64) {
	r := m.Mesh.View().Ring
	if r == nil {
		return 0
	}
	for _, in := range m.foreignRanges(r) {
		if cells, _ := m.Replica.MayHold(in.Lo, in.Hi); cells {
			for slot := in.Lo; slot <= in.Hi; slot++ {
				bytes += m.Replica.SlotBytes(slot)
			}
		}
	}
	return bytes
}

// Problem says why this node cannot hold the bound, and what to do; "" if it can. heldUp says why
// tombstones are not collected.
func (m *Meter) Problem(heldUp string) string {
	return describeProblem(m.Monitor.Settings(), m.Usage(), m.EvictionErr(), m.Store.ExcessBytes(), heldUp)
}

// describeProblem is [Meter.Problem] for plain values. excess is that of the data directory.
func describeProblem(s *maxdata.Settings, u maxdata.Usage, evictionErr error, excess int64, heldUp string) string {
	limit := bytesize.Format(s.MaxData)
	switch {
	case s.MaxData == 0:
		return ""
	case s.IsFull(u) && !s.Evicts():
		return fmt.Sprintf("%s has reached max-data (%s), and writes get OOM: "+
			"raise max-data, delete keys, add a node, or let a maxmemory-policy evict keys", u.Node, limit)
	case s.IsFull(u) && s.Policy.IsVolatile() && heldUp != "":
		return fmt.Sprintf("%s has reached max-data (%s) with nothing to evict, and writes get OOM: it may need all members to evict "+
			"collections (%s). Otherwise raise max-data, or delete keys. Eviction is %s", u.Node, limit, heldUp, DescribeEviction(s))
	case s.IsFull(u):
		return fmt.Sprintf("%s has reached max-data (%s) with nothing to evict, and writes get OOM: "+
			"raise max-data, or delete keys. Eviction is %s; a wider maxmemory-policy or evict-databases would evict the other keys, queues too",
			u.Node, limit, DescribeEviction(s))
	case s.IsFarOver(u) && evictionErr != nil:
		return fmt.Sprintf("%s is over max-data (%s) and cannot evict, so writes are slowed: %v", u.Node, limit, evictionErr)
	case excess > 0 && heldUp != "":
		return fmt.Sprintf("%s takes %s more disk than max-data (%s) allows, for the tombstones of evicted keys: "+
			"they are collected once all members are up (%s)", u.Node, bytesize.Format(excess), limit, heldUp)
	}
	return ""
}

// DescribeEviction names the policy and the databases, as in "by allkeys-lru, in database 0 only".
func DescribeEviction(s *maxdata.Settings) string {
	databases := s.Databases.String()
	switch {
	case !s.Evicts():
		return "off (" + s.Policy.String() + ")"
	case s.Databases == maxdata.Databases{}:
		return fmt.Sprintf("by %s, in all databases", s.Policy)
	case strings.Contains(databases, ","):
		return fmt.Sprintf("by %s, in databases %s only", s.Policy, databases)
	}
	return fmt.Sprintf("by %s, in database %s only", s.Policy, databases)
}
