package coordinator

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/replica/wire"
)

// countingFeed counts the reports of all nodes.
type countingFeed struct{ weak, sloppy, changes atomic.Int32 }

func (f *countingFeed) WeakRead(uint16)      { f.weak.Add(1) }
func (f *countingFeed) HasSubscribers() bool { return true }
func (f *countingFeed) Events() wire.Events  { return 0 }
func (f *countingFeed) SloppyRead()          { f.sloppy.Add(1) }

func (f *countingFeed) Report(n *wire.ChangeBatch) <-chan struct{} {
	f.changes.Add(int32(len(n.Changes)))
	return nil
}

// The feed is told of exactly the reads that can miss a majority of the owners.
func TestFeedKnowsOfReads(t *testing.T) {
	feed := new(countingFeed)
	bubble(t, 5, Options{Feed: feed}, func(r *rig) {
		owners, ctx := r.list("k").Owners, context.Background()
		n := r.nodes[owners[0]]
		was := func(what string, err error, weak, sloppy int32) {
			t.Helper()
			if w, s := feed.weak.Swap(0), feed.sloppy.Swap(0); err != nil || w != weak || s != sloppy {
				t.Errorf("%s: %d weak and %d sloppy reads, not %d and %d (%v)", what, w, s, weak, sloppy, err)
			}
		}
		read := func(asked int) error {
			reads := []quorum.Read{{Key: key("k"), R: asked}}
			n.Read(ctx, quorum.Request{}, reads)
			return reads[0].Err
		}
		_, err := n.incr("k")
		was("an INCR at R = 2", err, 0, 0)
		writes := []quorum.Write{incr("k")}
		writes[0].R = 1
		n.Write(ctx, quorum.Request{}, writes)
		was("an INCR at R = 1", writes[0].Err, 1, 0)
		was("R = 1", read(1), 1, 0)
		was("R = 2", read(2), 0, 0)
		r.setDown(owners[1], true)
		was("R = 2 without an owner", read(2), 0, 0)
		was("R = 3 with a fallback", read(3), 0, 0)
		r.setDown(owners[2], true)
		was("R = 2 with a fallback", read(2), 0, 1)
	})
}

// A write waits until the feed's followers have answered its replica's report, even if the
// other owners are a quorum.
func TestWriteWaitsForFollowers(t *testing.T) {
	bubble(t, 3, Options{}, func(r *rig) {
		const held = 150 * time.Millisecond
		n, heard, began := r.nodes["n1"], make(chan struct{}), time.Now()
		n.replica.OnChanges(func(*wire.ChangeBatch) <-chan struct{} { return heard })
		time.AfterFunc(held, func() { close(heard) })
		if _, err := n.set("k", "v"); err != nil || time.Since(began) != held {
			t.Errorf("the write takes %v (%v)", time.Since(began), err)
		}
		time.Sleep(held)
	})
}

// A fallback that has handed off its hint does not report the hint's expiry.
func TestExpiryOfDeliveredHint(t *testing.T) {
	feed := new(countingFeed)
	bubble(t, 5, Options{Feed: feed}, func(r *rig) {
		p := r.list("k")
		for node, want := range map[string]int32{p.Owners[0]: 1, p.Fallbacks()[0]: 0} {
			n := r.nodes[node]
			n.WatchExpiry(true)
			n.NoteExpiry(&wire.ChangeBatch{Changes: []wire.Change{{Key: key("k"), End: time.Now().Add(time.Second).UnixMilli()}}})
			time.Sleep(2 * time.Second)
			if got := feed.changes.Swap(0); got != want {
				t.Errorf("%s reports %d expiries, not %d", node, got, want)
			}
		}
	})
}
