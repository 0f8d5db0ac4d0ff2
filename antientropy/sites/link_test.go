package sites

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/hlc"
)

// siteOf returns the ring of a site with so many nodes, n0 and so on.
func siteOf(t *testing.T, nodes int) *ring.Ring {
	var members []ring.Member
	for i := range nodes {
		members = append(members, ring.Member{Name: fmt.Sprint("n", i), Actor: uint64(i + 1), Weight: 1})
	}
	config := &ring.Config{Cluster: 1, N: 2, Placement: ring.PlacementEqual, Partitions: 16, Layout: ring.LayoutEven}
	events := append([]ring.Event{{Kind: ring.Found, Config: config}}, ring.FirstMembers(members)...)
	for i := range events {
		events[i].ID, events[i].Time = ring.EventID(i+1), hlc.Timestamp(i+1)
	}
	h, err := ring.NewHistory(events...)
	if err != nil {
		t.Fatal(err)
	}
	r, err := ring.Replay(h)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// Each cell is in one message, which goes to its first owner that is up and expires with its oldest cell.
// A transaction is never divided, and neither are a shipment's cells of one slot.
func TestPacker(t *testing.T) {
	site, start := siteOf(t, 5), time.Now()
	small, _, _, _ := (*version.Cell)(nil).Put(version.Mint{Time: 1}, version.Write{Value: []byte("v")})
	large, _, _, _ := (*version.Cell)(nil).Put(version.Mint{Time: 1}, version.Write{Value: make([]byte, messageBytes/2)})
	rapid.Check(t, func(t *rapid.T) {
		down := rapid.SliceOfN(rapid.SampledFrom(site.Names()), 0, 4).Draw(t, "down")
		p := newPacker(site, func(node string) bool { return !slices.Contains(down, node) })
		var shipments []quorum.Shipment
		for n := range rapid.IntRange(1, 10).Draw(t, "shipments") {
			s := quorum.Shipment{Made: start.Add(time.Duration(rapid.IntRange(0, 9).Draw(t, "made"))), Together: rapid.Bool().Draw(t, "together")}
			for i := range rapid.IntRange(1, 6).Draw(t, "cells") {
				key := wire.Key{Slot: uint16(rapid.IntRange(0, 7).Draw(t, "slot")) * (ring.Slots / 8), Key: fmt.Append(nil, n, i)}
				s.Cells = append(s.Cells, wire.KeyedCell{Key: key, Cell: rapid.SampledFrom([]*version.Cell{small, large}).Draw(t, "cell")})
			}
			p.add(s)
			shipments = append(shipments, s)
		}
		in := map[string][]*message{}
		for _, m := range p.messages {
			for _, kc := range m.cells {
				in[string(kc.Key.Key)] = append(in[string(kc.Key.Key)], m)
			}
		}
		for _, s := range shipments {
			for _, kc := range s.Cells {
				with := s.Cells[slices.IndexFunc(s.Cells, func(o wire.KeyedCell) bool { return s.Together || o.Key.Slot == kc.Key.Slot })]
				got, want := in[string(kc.Key.Key)], firstUp(site.Lookup(with.Key.Slot).Owners, p.up)
				if len(got) != 1 || got[0] != in[string(with.Key.Key)][0] || got[0].to != want || got[0].made.After(s.Made) {
					t.Fatalf("cell %s is in %d messages, and should be with %s in one to %q", kc.Key.Key, len(got), with.Key.Key, want)
				}
			}
		}
	})
}

// A client that waits gets one answer: that of the first site that lacks nothing, else the best with the last.
func TestReceipt(t *testing.T) {
	site := siteOf(t, 1)
	kinds := []quorum.Receipt{{Site: site}, {Site: site, Lacks: make([]wire.Query, 1)}, {}} // the best first
	rapid.Check(t, func(t *rapid.T) {
		answers, told := rapid.SliceOfN(rapid.IntRange(0, len(kinds)-1), 1, ring.MaxSites).Draw(t, "answers"), make(chan quorum.Receipt, 2)
		r := receipt{to: told}
		r.open.Store(int32(len(answers)))
		for i, kind := range answers {
			r.answer(kinds[kind])
			if decided := slices.Contains(answers[:i+1], 0) || i == len(answers)-1; decided != (len(told) == 1) {
				t.Fatalf("after %v the client has %d answers", answers[:i+1], len(told))
			}
		}
		if got, want := <-told, kinds[slices.Min(answers)]; got.Site != want.Site || len(got.Lacks) != len(want.Lacks) {
			t.Fatalf("the client is told %v", got)
		}
	})
}
