package replica

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dynaring/dynaring/replica/wire"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/celltest"
)

// Two replicas that exchange only the missing deltas end up as if they had exchanged whole
// collections, whatever they have missed before. If a replica's log does not reach back far
// enough, it says so.
func TestRecentWrites(t *testing.T) {
	told, asked := 0, 0
	checkUntil(t, func() bool { return told > 0 && told < asked }, func(t *rapid.T) {
		k, names := keyOf(1), manyNames(200)
		var both [2]*rig
		for i := range both {
			both[i] = startRig(t, storage.Options{}, Options{Lanes: 1})
			defer both[i].close()
			both[i].recent.MinBytes = rapid.SampledFrom([]int{1 << 10, 8 << 10, 0}).Draw(t, "least")
		}
		first, err := both[0].update(editOf(k, "0123456789012345678901234567890123456789012345678901234567890123", names...))
		if err != nil {
			t.Fatal(err)
		}
		if err := both[1].apply(wire.KeyedCell{Key: k, Cell: first[0].Delta.Cell()}); err != nil {
			t.Fatal(err)
		}
		for range rapid.IntRange(1, 30).Draw(t, "writes") {
			at := rapid.IntRange(0, 1).Draw(t, "at")
			m := hashModel{"other": ""}
			var log []string
			u := m.change(t, k, &log)
			if rapid.IntRange(0, 3).Draw(t, "few") > 0 {
				u = editOf(k, "1", fmt.Sprint("other", rapid.IntRange(0, 220).Draw(t, "field")))
			}
			done, err := both[at].update(u)
			if err != nil {
				t.Fatal(err)
			}
			if rapid.Bool().Draw(t, "arrives") {
				if err := both[1-at].apply(wire.KeyedCell{Key: k, Cell: done[0].Delta.Cell()}); err != nil {
					t.Fatal(err)
				}
			}
			if rapid.IntRange(0, 3).Draw(t, "exchange") > 0 {
				continue
			}
			want := celltest.Merge(both[0].get(k), both[1].get(k))
			for i, r := range both {
				head, err := r.Head(k)
				if err != nil {
					t.Fatal(err)
				}
				if !head.IsHead() {
					continue
				}
				asked++
				writes, now, ok := both[1-i].MissingWrites(k, head.Observed())
				if !ok {
					continue
				}
				told++
				loader, _ := both[1-i].countingLoader(k, now)
				withPasts, err := loader.HeadWithPasts(version.Span{})
				if now = withPasts.Cell(); err != nil {
					t.Fatal(err)
				}
				if mine := both[1-i].get(k); now.Digest() != mine.Digest() {
					t.Fatal("it is not what the replica has")
				}
				if got := celltest.Merge(r.get(k), writes); got.Digest() != want.Digest() {
					t.Fatalf("the writes lead to\n%+v, the whole to\n%+v", got.Collection, want.Collection)
				}
				if writes != nil {
					if err := r.apply(wire.KeyedCell{Key: k, Cell: writes}); err != nil {
						t.Fatal(err)
					}
				}
			}
		}
	})
	t.Log(told, "of", asked, "times the writes were known")
}

// The log speaks only of the stored head, however a key's lives fall into groups. Otherwise a peer that lacks
// writes is told that it has them all (invariant: read your writes).
func TestRecentWritesEndWithTheirCollection(t *testing.T) {
	t.Parallel()
	g := startRig(t, storage.Options{}, Options{Lanes: 1})
	defer g.close()
	value, names, answered := strings.Repeat("v", 64), manyNames(200), 0
	for groupEnds := range 1 << 4 {
		k := keyOf(groupEnds)
		writes := []Update{editOf(k, value, names...), editOf(k, "1", "f"), del(k), editOf(k, "2", "f"), editOf(k, value, names...)}
		first := 0
		for last := range writes {
			if groupEnds&(1<<last) == 0 && last < len(writes)-1 {
				continue
			}
			g.writeAll(writes[first : last+1]...)
			first = last + 1
			stored := g.get(k)
			if _, now, ok := g.MissingWrites(k, stored.Observed()); ok {
				answered++
				if now.Digest() != stored.Digest() {
					t.Errorf("groups %04b: after write %d, the log ends with an earlier head", groupEnds, last)
				}
			}
		}
	}
	if answered == 0 {
		t.Error("the log has never answered")
	}
}
