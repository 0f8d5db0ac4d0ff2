package ring

import (
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/cespare/xxhash/v2"
	"github.com/cockroachdb/datadriven"

	"github.com/dynaring/dynaring/storage/codec"
	"github.com/dynaring/dynaring/storage/testenv"
	"github.com/dynaring/dynaring/storage/version/hlc"
)

// A cluster's owners follow from its history, and every release has to compute the same
// owners. Otherwise an upgrade would move everybody's data, and two releases would disagree
// meanwhile. The file holds hashes of all slot tables in random lives of clusters, as
// earlier releases computed them. Never change them, or existing clusters break: add lives
// instead.
//
//	lives placement=<p> layout=<l> n=<n> partitions=<q> members=<m> steps=<s> lives=<count>
func TestOwnersStayTheSame(t *testing.T) {
	testenv.Medium(t)
	datadriven.RunTest(t, "testdata/lives", func(t *testing.T, d *datadriven.TestData) string {
		c := Config{Cluster: testCluster, Tokens: 8}
		var members, steps, lives int
		d.ScanArgs(t, "placement", &c.Placement)
		for key, value := range map[string]*int{"layout": &c.Layout, "n": &c.N, "partitions": &c.Partitions, "members": &members, "steps": &steps, "lives": &lives} {
			d.ScanArgs(t, key, value)
		}
		if !testenv.IsLong() && members > 20 {
			return d.Expected
		}
		var b strings.Builder
		for seed := range lives {
			fmt.Fprintf(&b, "%016x\n", newLife(c, uint64(seed)).hashRandomHistory(members, steps))
		}
		return b.String()
	})
}

// randomCluster is a cluster with a random history. The events depend only on its seed and on the rings,
// not on a library's generator, which may change.
type randomCluster struct {
	rnd    *rand.Rand
	state  *state
	events []Event
	hash   *xxhash.Digest
	names  int
	zoned  bool
}

func newLife(c Config, seed uint64) *randomCluster {
	l := &randomCluster{rnd: rand.New(rand.NewPCG(seed, 1)), state: newState(c), hash: xxhash.New(), zoned: seed%2 == 1}
	l.events = []Event{{ID: 1, Time: 1, Kind: Found, Config: &c}}
	return l
}

func (l *randomCluster) add(e Event) {
	e.ID, e.Time = EventID(len(l.events)+1), hlc.Timestamp(len(l.events)+1)
	l.events = append(l.events, e)
	l.state.apply(&e)
}

// hashRandomHistory has members join, applies random changes, and returns a hash of all intermediate rings.
func (l *randomCluster) hashRandomHistory(members, steps int) uint64 {
	for range members {
		l.join("")
		if l.rnd.IntN(3) > 0 {
			l.settle(l.state.ring(), 50)
		}
	}
	writeRing(l.hash, l.state.ring())
	for range steps {
		r := l.state.ring()
		if l.rnd.IntN(3) > 0 {
			l.settle(r, 1)
		} else {
			l.change(r)
		}
		writeRing(l.hash, l.state.ring())
	}
	l.settle(l.state.ring(), 1000)
	writeRing(l.hash, l.state.ring())
	return l.hash.Sum64()
}

func (l *randomCluster) join(name string) {
	if name == "" {
		l.names++
		name = fmt.Sprint("n", l.names)
	}
	zone := ""
	if l.zoned && l.rnd.IntN(2) == 0 {
		zone = string("abc"[l.rnd.IntN(3)])
	}
	l.add(Event{Kind: Join, Name: name, Actor: uint64(len(l.events) + 1000), Weight: 1 + l.rnd.IntN(4)/3, Zone: zone})
}

// settle has members announce their progress, in at most the given number of events.
func (l *randomCluster) settle(r *Ring, most int) {
	for ; most > 0; most-- {
		due := r.outstandingEvents()
		if len(due) == 0 {
			return
		}
		e := due[l.rnd.IntN(len(due))]
		if len(e.Slots) > 2 && l.rnd.IntN(5) == 0 {
			e.Slots = e.Slots[:len(e.Slots)/2]
		}
		l.add(e)
		r = l.state.ring()
	}
}

// change adds a random membership change.
func (l *randomCluster) change(r *Ring) {
	one := func() Member { return r.Members()[l.rnd.IntN(len(r.Members()))] }
	e := Event{Name: one().Name, By: one().Actor, MinMembers: l.rnd.IntN(4)}
	for range l.rnd.IntN(3) {
		e.Down = append(e.Down, one().Actor)
	}
	switch l.rnd.IntN(8) {
	case 0, 1, 2:
		l.join("")
		return
	case 3:
		l.join(e.Name) // its disk is lost
		return
	case 4:
		e.Kind = Remove
	case 5:
		l.names++
		l.add(Event{Kind: Replace, Name: e.Name, By: e.By, To: fmt.Sprint("n", l.names)})
		l.join(fmt.Sprint("n", l.names))
		return
	case 6:
		e = Event{Kind: Set, Name: e.Name, By: e.By, Weight: 1 + l.rnd.IntN(3), Zone: []string{"", "a", "b"}[l.rnd.IntN(3)]}
	default:
		e.Kind = Leave
	}
	l.add(e)
}

// writeRing writes everything observable about a ring.
func writeRing(to io.Writer, r *Ring) {
	var b []byte
	names := func(lists ...[]string) {
		for _, l := range lists {
			b = binary.AppendUvarint(b, uint64(len(l)))
			for _, n := range l {
				b = codec.AppendBytes(b, n)
			}
		}
	}
	for _, s := range r.Ranges() {
		p := s.Preference
		b = appendRanges(b, []Range{s.Range})
		names(p.Owners, p.Pending, p.Fallbacks())
		b = binary.AppendUvarint(b, uint64(p.Width))
		for _, g := range p.Groups {
			names(g.Owners)
			b = binary.AppendUvarint(b, uint64(g.Width))
		}
	}
	for _, m := range r.Members() {
		b = fmt.Append(b, m.Name, m.Actor, m.Weight, m.Zone, m.Joined, m.Successor, m.Tokens, m.Leaving, m.Replaced)
		for _, a := range slices.Concat(r.PendingOf(m.Name), r.Confirming(m.Name)) {
			b = fmt.Append(b, a.Range, a.Since)
		}
	}
	b = appendMoves(b, r.Moves())
	to.Write(b)
}
