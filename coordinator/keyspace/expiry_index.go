package keyspace

import (
	"cmp"
	"strings"
	"sync"
	"time"

	"github.com/google/btree"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/version"
)

const (
	// expiryBytes is what an entry of the index takes besides its key: in the map, and in the tree or queue.
	expiryBytes = 160
	// rescanMargin is how long before the horizon the store is scanned again, besides twice the time
	// that the last scan took.
	rescanMargin = 10 * time.Second
	// maxExpiryAge is how long ago a key may have expired when it is stored, and still be
	// reported. An older one has expired while this node was away, and arrives now by a repair,
	// a hint or rebalancing.
	maxExpiryAge = time.Second
)

// expiry is when a key expires, in Unix ms.
type expiry struct {
	at   int64
	name string // the key's slot, database and name
}

// never comes after the expiry of any key.
var never = expiry{at: version.Forever}

func (x expiry) isBefore(y expiry) bool {
	return cmp.Or(cmp.Compare(x.at, y.at), strings.Compare(x.name, y.name)) < 0
}

func (x expiry) key() wire.Key {
	return wire.Key{Slot: uint16(x.name[0])<<8 | uint16(x.name[1]), DB: x.name[2], Key: []byte(x.name[3:])}
}

func (x expiry) size() int64 { return int64(expiryBytes + len(x.name)) }

// expiryIndex holds the earliest expiries of this node's keys, within a limit of memory, and hands out each
// of them once. The later ones, from a horizon on, are dropped, and found again by a scan.
type expiryIndex struct {
	limit int64 // bytes

	mu   sync.Mutex
	name []byte // scratch for keys of byName
	expiryState
}

// expiryState is the content of an index. Its zero value is that of a disabled one.
type expiryState struct {
	byName   map[string]int64 // the entries of upcoming and taken
	upcoming *btree.BTreeG[expiry]
	// taken is a queue of the entries that were handed out, and that a repair or the first scan may still
	// bring again.
	taken     []expiry
	claimed   map[expiry]bool // those of taken whose event was sent
	forgotten int64           // the latest expiry that has left taken
	keepFrom  int64           // Unix ms: the entries of taken from then on may still be claimed
	bytes     int64
	horizon   expiry // the first entry that was dropped, or never
	latest    expiry // of those that were handed out

	began, now int64 // Unix ms: when it was enabled, and the time of the last call of takeExpired

	scan     *expiryScan // that is due or running; nil: none
	scanTook int64       // by the last one, ms
}

// expiryScan is a scan of the store for the expiries from one on.
type expiryScan struct {
	from    expiry
	isFirst bool
	began   int64 // Unix ms; 0: it is only due
}

// enable turns the index on or off, and empties it if that is a change.
func (e *expiryIndex) enable(on bool, now int64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if !on {
		e.expiryState = expiryState{}
	} else if e.byName == nil {
		e.restart(now)
	}
}

// restart empties the index, and asks for a scan. e.mu is held.
func (e *expiryIndex) restart(now int64) {
	const degree = 16
	e.expiryState = expiryState{
		byName: map[string]int64{}, upcoming: btree.NewG(degree, expiry.isBefore), claimed: map[expiry]bool{},
		horizon: never, began: now, now: now, keepFrom: version.Forever,
		scan: &expiryScan{from: expiry{at: now}, isFirst: true},
	}
}

// lookup leaves a key's name in e.name, and returns its expiry in the index. e.mu is held.
func (e *expiryIndex) lookup(k *wire.Key) (at int64, ok bool) {
	e.name = append(append(e.name[:0], byte(k.Slot>>8), byte(k.Slot), k.DB), k.Key...)
	at, ok = e.byName[string(e.name)]
	return at, ok
}

// record sets a key's expiry as it was stored last; version.Forever or 0: it does not expire.
func (e *expiryIndex) record(k *wire.Key, at, now int64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	known, ok := e.lookup(k)
	if e.byName == nil || ok && (known == at || at == 0 && known <= now) { // the latter was deleted after it had expired
		return
	}
	if ok {
		old := expiry{known, string(e.name)}
		if _, isUpcoming := e.upcoming.Delete(old); isUpcoming {
			e.forget(old)
		}
	}
	if at >= max(e.began, now-maxExpiryAge.Milliseconds()) {
		e.insert(at)
	}
}

// recordScanned adds a key that a scan has found, unless the index knows the key: the change feed is more
// recent.
func (e *expiryIndex) recordScanned(scan *expiryScan, k *wire.Key, at int64) {
	if at < scan.from.at || at == version.Forever {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if _, ok := e.lookup(k); !ok && e.scan == scan && (at > scan.from.at || string(e.name) >= scan.from.name) {
		e.insert(at)
	}
}

// insert adds the key in e.name unless it is beyond the horizon, and keeps the index within its limit. e.mu
// is held.
func (e *expiryIndex) insert(at int64) {
	if at > e.horizon.at || at == e.horizon.at && string(e.name) >= e.horizon.name {
		return
	}
	x := expiry{at, string(e.name)}
	e.byName[x.name], e.bytes = at, e.bytes+x.size()
	for e.upcoming.ReplaceOrInsert(x); e.bytes > e.limit && e.upcoming.Len() > 1; {
		e.horizon, _ = e.upcoming.DeleteMax()
		e.forget(e.horizon)
	}
}

// forget accounts for an entry that has left upcoming or taken. e.mu is held.
func (e *expiryIndex) forget(x expiry) {
	if e.bytes -= x.size(); e.byName[x.name] == x.at {
		delete(e.byName, x.name)
	}
}

// takeExpired hands out up to most of the keys that have expired by now, the earliest first.
func (e *expiryIndex) takeExpired(now int64, most int) (expired []expiry) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.byName == nil {
		return nil
	}
	if now < e.now-maxExpiryAge.Milliseconds() { // the clock was set back, so keys are alive again
		e.restart(now)
	}
	e.now = now
	e.forgetTaken()
	end := expiry{at: now + 1}
	if e.scan != nil && !e.scan.isFirst && e.scan.from.isBefore(end) { // a rescan may still find earlier ones
		end = e.scan.from
	}
	for x, ok := e.upcoming.Min(); ok && x.isBefore(end) && len(expired) < most; x, ok = e.upcoming.Min() {
		e.upcoming.DeleteMin()
		if expired, e.taken = append(expired, x), append(e.taken, x); e.latest.isBefore(x) {
			e.latest = x
		}
	}
	return expired
}

// keepTaken keeps some entries that were handed out claimable, until its next call.
func (e *expiryIndex) keepTaken(some []expiry) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.keepFrom = version.Forever
	for _, x := range some {
		e.keepFrom = min(e.keepFrom, x.at)
	}
}

// claim reports whether the event of a key's expiry is still to be sent, and notes that the caller sends it.
func (e *expiryIndex) claim(k *wire.Key, at int64) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	known, ok := e.lookup(k)
	x := expiry{at, string(e.name)}
	switch {
	case e.byName == nil || e.claimed[x]:
		return false
	case ok && known == at:
		if _, isUpcoming := e.upcoming.Delete(x); isUpcoming {
			e.taken = append(e.taken, x)
		}
	case e.mayLack(x):
		e.taken, e.bytes = append(e.taken, x), e.bytes+x.size()
	default:
		return false
	}
	e.claimed[x] = true
	return true
}

// mayLack reports whether the index may never have had an expiry. Otherwise it has handed it out and forgotten it, or
// was turned on later. e.mu is held.
func (e *expiryIndex) mayLack(x expiry) bool {
	awaitsScan := !x.isBefore(e.horizon) || e.scan != nil && !x.isBefore(e.scan.from)
	return x.at >= e.began && (awaitsScan || x.at > e.forgotten)
}

// forgetTaken drops the entries that nothing can bring again. e.mu is held.
func (e *expiryIndex) forgetTaken() {
	if e.scan != nil && e.scan.isFirst {
		return
	}
	for len(e.taken) > 0 && e.taken[0].at < min(e.keepFrom, e.now-2*maxExpiryAge.Milliseconds()) {
		e.forget(e.taken[0])
		delete(e.claimed, e.taken[0])
		e.forgotten = max(e.forgotten, e.taken[0].at)
		e.taken[0], e.taken = expiry{}, e.taken[1:]
	}
}

// beginScan returns the scan that is due, or nil. A rescan is due when the horizon is near, and the index
// has room.
func (e *expiryIndex) beginScan(now int64) *expiryScan {
	e.mu.Lock()
	defer e.mu.Unlock()
	hasRoom := e.byName != nil && (e.bytes <= e.limit/2 || len(e.byName) == 0)
	if e.scan == nil && hasRoom && e.horizon.at <= now+rescanMargin.Milliseconds()+2*e.scanTook {
		if e.scan = (&expiryScan{from: e.horizon}); !e.latest.isBefore(e.horizon) {
			e.scan.from = expiry{e.latest.at, e.latest.name + "\x00"}
		}
		e.horizon = never
	}
	if e.scan == nil || e.scan.began != 0 {
		return nil
	}
	e.scan.began = now
	return e.scan
}

// awaits reports whether the index still needs a scan.
func (e *expiryIndex) awaits(scan *expiryScan) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.scan == scan
}

// endScan notes that a scan is over.
func (e *expiryIndex) endScan(scan *expiryScan, now int64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.scan == scan {
		e.scan, e.scanTook = nil, max(now-scan.began, 0)
	}
}
