package replica

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage"
)

// Cells that are older than OpLifetime when their lane gets to them are refused, even if they
// were queued in time.
func TestOldReadsAreRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := startRig(t, storage.Options{}, Options{})
		defer func() { g.close() }()
		other := newForeign(7, 10)
		other.put(t, "v")
		resume := g.pause(Options{})
		for i, tc := range []struct {
			age, queued time.Duration
			want        error
		}{
			{0, 0, nil},
			{wire.OpLifetime, 0, nil},
			{wire.OpLifetime + 1, 0, ErrStale},
			{0, wire.OpLifetime + 1, ErrStale},
		} {
			k, ended := keyOf(i), make(chan error, 1)
			g.Apply(&ApplyBatch{
				Cells: []wire.KeyedCell{{Key: k, Cell: other.cell}}, Read: time.Now().Add(-tc.age), Done: func(err error) { ended <- err },
			})
			time.Sleep(tc.queued)
			resume()
			if err := <-ended; !errors.Is(err, tc.want) || tc.want == nil && err != nil {
				t.Errorf("read %v ago and queued for %v: %v, want %v", tc.age, tc.queued, err, tc.want)
			}
			if stored := g.get(k) != nil; stored != (tc.want == nil) {
				t.Errorf("read %v ago and queued for %v: stored %v", tc.age, tc.queued, stored)
			}
			resume = g.pause(Options{})
		}
		resume()
	})
}

// Cells that a peer sent in time are refused too if they then waited too long: a later
// inspection may have overtaken them.
func TestMessagesThatAgeInTheQueueAreRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := startRig(t, storage.Options{}, Options{})
		defer func() { g.close() }()
		other := newForeign(7, 10)
		other.put(t, "v")
		for i, queued := range []time.Duration{wire.MaxMessageAge, wire.MaxMessageAge + time.Millisecond} {
			resume, a := g.pause(Options{}), newAnswers()
			g.Serve(peer.KindApply, wire.AppendApply(nil, []wire.KeyedCell{{Key: keyOf(i), Cell: other.cell}}), g.clock.Now(), a)
			time.Sleep(queued)
			resume()
			want := queued <= wire.MaxMessageAge
			if r := <-a.ch; (r.err == "") != want || !want && r.code != peer.CodeStale {
				t.Errorf("queued for %v: %+v", queued, r)
			}
			if stored := g.get(keyOf(i)) != nil; stored != want {
				t.Errorf("queued for %v: stored %v", queued, stored)
			}
		}
	})
}
