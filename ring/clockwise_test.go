package ring

import (
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"testing"

	"github.com/dynaring/dynaring/storage/version/hlc"
)

// A cluster with LayoutClockwise keeps exactly its ring as long as it only grows. The hashes
// were computed by the release that introduced that layout.
func TestClockwiseRingsNeverChange(t *testing.T) {
	t.Parallel()
	want := []uint64{
		0x4ae0b71904cf4b7e, 0xf4dc6d3be71fe2cb, 0xc8b75e2e6c8a5a6a, 0xdfd3eee20bf67ff, 0xf41679b046280dd5,
		0xc7c5ab314eb0daf9, 0x3a58e09e48b462aa, 0xa78e5db4da67962b, 0xfa2cdab621990ce3, 0xf998352a3deea02e,
		0x8ed6a9dfb01e3d48, 0x496ce44cb5af77be, 0x23c1ad779db89d9b, 0x7d5222f1f558dc59, 0x86493773bc9ab4ce,
		0xb6958aeae85133cb, 0xc6a4eef223128bf, 0x74f577edc7cabd99, 0xf612f622de832ee4, 0x3245884e764d9842,
		0xeaa6bc9ef547b48d, 0x38515879e0b8c4eb, 0x55fa1cdf6f657f99, 0x75fe608a860e440, 0x791d18c1fad684f9,
		0xa2633e4d24b2078e, 0x262dd9a15bdf53b7, 0x425351049fa91f68, 0xc98ced1dbff0c8d, 0xa62dea1614a2c1a9,
		0xc8f80d849bc360dc, 0xbf35014293068e29, 0x9b247c6d89998bd9, 0xe4d668d825de2fba, 0x907859ce04020ad6,
		0x9f6264c4847826f1, 0x7a135930f1124e78, 0xdadc0210931eeacb, 0xeea0c0fcf0fcf241, 0x228cb651406277f8,
	}
	rnd := rand.New(rand.NewPCG(3, 14))
	for i, want := range want {
		events := []Event{found(1+rnd.IntN(5), 1<<rnd.IntN(11))}
		add := func(e Event) {
			e.ID, e.Time = EventID(len(events)+1), hlc.Timestamp(len(events)+1)
			events = append(events, e)
		}
		weights, zones := 1+rnd.IntN(4), 1+rnd.IntN(5)
		var r *Ring
		for m := range 1 + rnd.IntN(20) {
			add(Event{Kind: Join, Name: fmt.Sprint("n", m), Actor: uint64(m + 1), Weight: 1 + rnd.IntN(weights), Zone: fmt.Sprint(rnd.IntN(zones))})
			r = mustReplay(t, mustHistory(t, events...))
			if rnd.IntN(3) == 0 {
				continue
			}
			for _, m := range r.Members() {
				for _, a := range r.PendingOf(m.Name) {
					add(Event{Kind: Ready, Name: m.Name, Since: a.Since, Slots: []Range{a.Range}})
				}
			}
		}
		r = mustReplay(t, mustHistory(t, events...))
		hash := fnv.New64a()
		for _, s := range r.Ranges() {
			p := s.Preference
			fmt.Fprintln(hash, s.Range, struct {
				Owners, Coming, Fallbacks []string
				Set, Width                int
			}{p.Owners, p.Pending, p.Fallbacks(), p.Set, p.Width})
		}
		for _, m := range r.Members() {
			fmt.Fprintln(hash, struct {
				Name   string
				Actor  uint64
				Weight int
				Zone   string
				Joined EventID
				Tokens int
			}{m.Name, m.Actor, m.Weight, m.Zone, m.Joined, m.Tokens}, r.PendingOf(m.Name))
		}
		if got := hash.Sum64(); got != want {
			t.Errorf("cluster %d: the ring's hash is %#x, want %#x", i, got, want)
		}
	}
}
