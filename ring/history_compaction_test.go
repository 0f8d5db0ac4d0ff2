package ring

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/storage/version/hlc"
)

// drawLife draws a history of one site under any placement, or of several sites.
func drawLife(t *rapid.T) *History {
	if rapid.IntRange(0, 2).Draw(t, "sites") == 0 {
		h, site := newSites(t, "eu", "us"), rapid.SampledFrom([]string{"eu", "us", "ap"})
		for range rapid.IntRange(1, 8).Draw(t, "changes") {
			h.add(rapid.SampledFrom(slices.Sorted(maps.Keys(h.actors))).Draw(t, "by"), Event{
				Kind: Kind(rapid.IntRange(int(AddSite), int(Complete)).Draw(t, "kind")), Site: site.Draw(t, "site"), Since: h.events[len(h.events)-1].ID, MinMembers: 1,
				Of: &SiteEvent{Sites: []string{site.Draw(t, "staying")}, Databases: []uint8{1}, Force: rapid.Bool().Draw(t, "force"), Incarnation: 2, ClockMax: 3},
			})
		}
		return mustMerge(t, h.events, nil)
	}
	c, fresh := &growingCluster{t: t}, 10
	if placement := rapid.SampledFrom(append([]string{"clockwise"}, Placements...)).Draw(t, "placement"); placement == "clockwise" {
		c.add(found(3, 16))
		for i := range 5 {
			c.join(fmt.Sprint("n", i+1), 1, "")
		}
	} else {
		c = settledUnder(t, placement, 5)
	}
	for range rapid.IntRange(5, 30).Draw(t, "steps") {
		e, due := c.due()
		if !due || rapid.Bool().Draw(t, "change") {
			e = c.drawChange(t, &fresh)
		}
		c.add(e)
	}
	return mustMerge(t, c.events, nil)
}

// compactFirst returns h with a snapshot of its first n events, as it is read from a disk.
func compactFirst(t rapid.TB, h *History, n int) *History {
	e, err := h.SnapshotOf(Prefix{events: n + 1})
	if err != nil {
		t.Fatal(err)
	}
	stored, err := DecodeHistory(mustMerge(t, h.events, []Event{e}).Encoded())
	if err != nil {
		t.Fatal(err)
	}
	return stored
}

// describe prints every field, so a field that the snapshot lacks fails the tests. Empty equals nil.
func describe(v reflect.Value) string {
	var parts []string
	switch v.Kind() {
	case reflect.Func, reflect.Invalid:
	case reflect.Pointer:
		return describe(v.Elem())
	case reflect.Struct:
		for i := range v.NumField() {
			if name := v.Type().Field(i).Name; name != "met" && name != "walks" { // the scratch space of a tokenRing
				parts = append(parts, name+":"+describe(v.Field(i)))
			}
		}
	case reflect.Slice:
		for i := range v.Len() {
			parts = append(parts, describe(v.Index(i)))
		}
	case reflect.Map:
		for key, value := range v.Seq2() {
			parts = append(parts, describe(key)+":"+describe(value))
		}
		slices.Sort(parts)
	default:
		return fmt.Sprint(v)
	}
	return "{" + strings.Join(parts, " ") + "}"
}

// Compaction changes no state, neither at once nor after later events, even in the middle of a change.
func TestCompactionChangesNoRing(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		whole := drawLife(t)
		var replayer Replayer
		for h := whole; h.compacted() < h.Len(); {
			sameRing(t, &replayer, h)
			later := rapid.IntRange(0, h.Len()-h.compacted()-1).Draw(t, "later")
			h = compactFirst(t, h, h.Len()-later)
			for _, lacking := range []int{later, 0} {
				want, _ := whole.replayFirst(whole.Len() - lacking)
				got, err := h.replayFirst(h.Len() - lacking)
				if a, b := describe(reflect.ValueOf(got)), describe(reflect.ValueOf(want)); a != b {
					t.Fatalf("%v\n got %s\nwant %s", err, a, b)
				}
			}
			if h.Encoded()[0] == historyFormat {
				t.Fatal("a release without snapshots would read the history, and compute another ring")
			}
		}
	})
}

// Nodes agree in any order of merges, whatever each has missed or compacted. A summary gets a node all that the
// whole history would.
func TestCompactedHistoriesConverge(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		whole := drawLife(t)
		node := rapid.Custom(func(t *rapid.T) *History {
			known := rapid.IntRange(1, whole.Len()).Draw(t, "known")
			h := mustMerge(t, whole.events[:known], whole.events[rapid.IntRange(known, whole.Len()).Draw(t, "concurrent"):])
			if rapid.Bool().Draw(t, "compacts") {
				h = compactFirst(t, h, rapid.IntRange(1, known).Draw(t, "cut"))
			}
			return h
		})
		merge := func(a, b *History) *History {
			both, err := a.Merge(b)
			bySummary, _ := a.Merge(b.Beyond(DecodeSummary(a.Summary().Encode())))
			if err != nil || bySummary.Digest() != both.Digest() {
				t.Fatalf("a summary gets %d of %d events: %v", bySummary.Len(), both.Len(), err)
			}
			return both
		}
		a, b, c := node.Draw(t, "a"), node.Draw(t, "b"), node.Draw(t, "c")
		all := merge(merge(a, b), c)
		if all.Digest() != merge(merge(c, b), a).Digest() || merge(all, a) != all || merge(all, b) != all {
			t.Fatal("the order or the number of merges matters")
		}
	})
}

// A node has stored its Join, told nobody, and returns after a compaction.
func TestJoinFromBeforeTheSnapshot(t *testing.T) {
	t.Parallel()
	c := settledMembers(t, 4)
	h := compactFirst(t, mustHistory(t, c.events...), len(c.events))
	for name, actor := range map[string]uint64{"new": 77, "n4": c.actor("n4")} {
		late := mustMerge(t, h.events, []Event{{ID: 1 << 40, Time: c.events[2].Time, Kind: Join, Name: name, Actor: 77, Weight: 1}})
		r := mustReplay(t, late)
		if m, _ := r.Member(name); m.Actor != actor {
			t.Errorf("%s has the actor %d, want %d", name, m.Actor, actor)
		}
		for _, s := range r.Ranges() {
			if before := c.ring.Lookup(s.Range.Lo).Owners; !(Group{Owners: before}).same(Group{Owners: s.Preference.Owners}) {
				t.Errorf("slots %v go from %v to %v without a handover", s.Range, before, s.Preference.Owners)
			}
		}
	}
}

func TestHistoryDoesNotFillUp(t *testing.T) {
	t.Parallel()
	for extra, batch := range map[int]int{0: 1000, maxExtra: 4} {
		h := mustHistory(t, settledMembers(t, 4).events...)
		for range 70 { // beyond either bound
			events := make([]Event, batch)
			for i := range events {
				events[i] = Event{ID: 1, Time: h.Latest() + hlc.Timestamp(1+i), Kind: Ready, Name: "n1", Extra: make([]byte, extra)}
			}
			before := h.Summary()
			if h, _ = h.With(events...); h.Beyond(before).Len() != batch || h.Beyond(h.Summary()) != nil {
				t.Fatalf("a node that lacks %d events is sent %d", batch, h.Beyond(before).Len())
			}
			if p, due := h.DueCompaction(); due {
				h = compactFirst(t, h, p.events-1)
			}
		}
		if h.Len() > 4096 || len(h.Encoded()) > 2<<20 {
			t.Errorf("%d events in %d bytes", h.Len(), len(h.Encoded()))
		}
	}
}

// Snapshots are stored, so their bytes never change.
func TestSnapshotBytes(t *testing.T) {
	t.Parallel()
	var sum uint64
	for _, events := range [][]Event{newSites(t, "eu", "us").events, settledUnder(t, PlacementFixed, 4).events} {
		for n := range events {
			sum += compactFirst(t, mustHistory(t, events...), n+1).Digest()
		}
	}
	if sum != 0x7c06e072ac88733c {
		t.Errorf("the digests add up to %#x", sum)
	}
}

func FuzzSnapshot(f *testing.F) {
	events := newSites(f, "eu", "us").events
	state := latestSnapshot(compactFirst(f, mustHistory(f, events...), len(events)-2).events).Extra
	f.Add(state)
	f.Add(state[:len(state)/2])
	f.Fuzz(func(t *testing.T, state []byte) {
		if _, err := restoreSnapshot([]Event{events[0], {Kind: Snapshot, Extra: state}}); err != nil && !errors.Is(err, ErrBadHistory) {
			t.Error(err)
		}
		if _, err := NewHistory(Event{ID: snapshotID(state), Kind: Snapshot, Extra: append(slices.Clip(state), 0)}); !errors.Is(err, ErrBadEvent) {
			t.Errorf("a wrong checksum: %v", err)
		}
	})
}

func FuzzSummary(f *testing.F) {
	h := mustHistory(f, settledMembers(f, 3).events...)
	f.Add(h.Summary().Encode())
	f.Add(h.Encoded())
	f.Fuzz(func(t *testing.T, b []byte) {
		if merged, _ := h.Merge(h.Beyond(DecodeSummary(b))); merged != h {
			t.Error("the difference is no part of the history")
		}
	})
}
