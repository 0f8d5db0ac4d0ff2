package keyspace

import (
	"fmt"
	"maps"
	"runtime"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/version"
)

func keyNamed(name string) *wire.Key { return &wire.Key{Slot: 7, DB: 3, Key: []byte(name)} }

func takeNames(e *expiryIndex, now int64) (names []string) {
	for _, x := range e.takeExpired(now, maxExpiryBatch) {
		names = append(names, string(x.key().Key))
	}
	return names
}

// Each key that expires is reported once and never early, whatever was stored in between, however long
// rescans take, and however many keys expire at once.
func TestExpiryIndex(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		now := int64(1_000_000)
		e := expiryIndex{limit: rapid.Int64Range(1, 20).Draw(t, "most") * expiryBytes}
		e.enable(true, now)
		e.endScan(e.beginScan(now), now)
		stored, told := map[string]int64{}, map[string]bool{}
		var scan *expiryScan
		var unscanned []string
		tick := func(ms int64, scanned int) {
			now += ms
			for _, name := range takeNames(&e, now) {
				if stored[name] > now || stored[name] == 0 || told[name] {
					t.Fatalf("%s is told at %d, and ends at %d; told before: %v", name, now, stored[name], told[name])
				}
				told[name] = true
			}
			if due := e.beginScan(now); due != nil {
				scan, unscanned = due, slices.Sorted(maps.Keys(stored))
			}
			for ; scanned > 0 && len(unscanned) > 0; scanned, unscanned = scanned-1, unscanned[1:] {
				e.recordScanned(scan, keyNamed(unscanned[0]), stored[unscanned[0]])
			}
			if scan != nil && len(unscanned) == 0 {
				e.endScan(scan, now)
			}
			if e.bytes > e.limit+2*expiryBytes && e.upcoming.Len() > 1 {
				t.Fatalf("the index takes %d of %d bytes", e.bytes, e.limit)
			}
		}
		for range rapid.IntRange(0, 200).Draw(t, "steps") {
			name := fmt.Sprint(rapid.IntRange(0, 40).Draw(t, "key"))
			at := stored[name] // as by a repair
			if isOver := at != 0 && at <= now; !isOver {
				at = rapid.SampledFrom([]int64{0, version.Forever, now + 1, now + 700, now + 30_000, now - now%5000 + 5000}).Draw(t, "expiry")
			} else if !told[name] {
				continue
			}
			stored[name] = at
			e.record(keyNamed(name), at, now)
			tick(rapid.Int64Range(0, 1000).Draw(t, "ms"), rapid.IntRange(0, 10).Draw(t, "scanned"))
		}
		for range 200 {
			tick(3000, len(stored))
		}
		for name, at := range stored {
			if at != 0 && at != version.Forever && !told[name] {
				t.Fatalf("nobody was told that %s has ended at %d", name, at)
			}
		}
		if e.bytes != 0 || len(e.byName) > 0 {
			t.Fatalf("%d bytes and %d keys are left", e.bytes, len(e.byName))
		}
	})
}

// A key that has expired long before it reaches this node is not reported: the other owners
// have done that.
func TestOldExpiriesAreNotReported(t *testing.T) {
	t.Parallel()
	const now = 1_000_000
	e := expiryIndex{limit: defaultExpiryIndexBytes}
	e.enable(true, now-10_000)
	for name, at := range map[string]int64{"long over": now - 5000, "just over": now - 100, "ends soon": now + 100} {
		e.record(keyNamed(name), at, now)
	}
	e.record(keyNamed("known, and over by a repair"), now+100, now)
	e.record(keyNamed("known, and over by a repair"), now-5000, now)
	if told, want := takeNames(&e, now+200), []string{"just over", "ends soon"}; !slices.Equal(told, want) {
		t.Errorf("%q are told, not %q", told, want)
	}
}

// An expiry is claimed once, by a write or by the sweep, however late either comes.
func TestExpiryIsClaimedOnce(t *testing.T) {
	t.Parallel()
	const now, at = 1_000_000, 1_000_100
	e := expiryIndex{limit: defaultExpiryIndexBytes}
	e.enable(true, now)
	e.endScan(e.beginScan(now), now)
	wantClaim := func(name string, at int64, want bool) {
		t.Helper()
		if first, second := e.claim(keyNamed(name), at), e.claim(keyNamed(name), at); first != want || second {
			t.Errorf("%s is claimed: %v, and again: %v", name, first, second)
		}
	}
	e.record(keyNamed("early write"), at, now)
	e.record(keyNamed("swept"), at, now)
	e.record(keyNamed("postponed"), at+1, now)
	wantClaim("early write", at, true)
	wantClaim("expired within its transaction", at, true)
	wantClaim("expired before the subscription", now-1, false)
	taken := e.takeExpired(at+1, maxExpiryBatch)
	wantClaim("swept", at, true)
	e.keepTaken(taken[len(taken)-1:])
	e.takeExpired(at+60_000, maxExpiryBatch)
	wantClaim("swept", at, false)
	wantClaim("postponed", at+1, true)
	e.keepTaken(nil)
	if e.takeExpired(at+60_000, maxExpiryBatch); e.bytes != 0 || len(e.claimed) > 0 {
		t.Errorf("%d bytes and %d claims are left", e.bytes, len(e.claimed))
	}
}

// Keys are reported while the first scan runs. The scan neither brings them again, nor undoes a renewal.
func TestExpiriesDoNotWaitForTheFirstScan(t *testing.T) {
	t.Parallel()
	const now = 1_000_000
	e := expiryIndex{limit: defaultExpiryIndexBytes}
	e.enable(true, now)
	scan := e.beginScan(now)
	e.record(keyNamed("timer"), now+200, now)
	e.record(keyNamed("renewed"), now+3600_000, now)
	if told := takeNames(&e, now+200); !slices.Equal(told, []string{"timer"}) {
		t.Errorf("during the scan %q are told", told)
	}
	takeNames(&e, now+60_000)
	for _, name := range []string{"timer", "renewed", "old"} {
		e.recordScanned(scan, keyNamed(name), now+200)
	}
	if told := takeNames(&e, now+60_000); !slices.Equal(told, []string{"old"}) {
		t.Errorf("after the scan %q are told", told)
	}
}

// The index keeps to its limit on the heap, also while its keys are renewed. The test measures the whole
// heap, so it does not run in parallel.
func TestExpiryIndexKeepsToItsLimit(t *testing.T) {
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	for _, limit := range []int64{2 << 20, 3 << 20, 5 << 20} {
		before, e := heap(), expiryIndex{limit: limit}
		e.enable(true, 1)
		for i := range int64(150_000) {
			e.record(keyNamed(fmt.Sprintf("session:%036d", i%50_000)), 2_000_000-i, 1)
		}
		if took := heap() - before; took > limit {
			t.Errorf("the index takes %d bytes, and may take %d", took, limit)
		}
		runtime.KeepAlive(&e)
	}
}
