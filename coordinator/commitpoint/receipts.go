package commitpoint

import (
	"iter"
	"time"

	"github.com/dynaring/dynaring/storage/codec"
	"github.com/dynaring/dynaring/storage/version/hlc"
)

// Receipts are the receipts of one copy, in their encoding. A receipt is what the origin of a request needs for its replies.
//
//	any number of (request ID, outcome as bytes)
type Receipts []byte

// With returns the receipts with a further one.
func (r Receipts) With(id RequestID, outcome []byte) Receipts {
	return codec.AppendBytes(id.Append(r), outcome)
}

// receipt is one of Receipts, whose bytes it aliases.
type receipt struct {
	origin  []byte
	time    hlc.Timestamp
	nonce   uint64
	outcome []byte
	encoded []byte
}

// isOf leaves out the origin, which all receipts of a log share.
func (r receipt) isOf(id RequestID) bool { return r.time == id.Time && r.nonce == id.Nonce }

func readReceipt(d *codec.Reader) receipt {
	from := d.Rest
	r := receipt{origin: d.Bytes(), time: hlc.Timestamp(d.Uint64()), nonce: d.Uint64(), outcome: d.Bytes()}
	r.encoded = from[:len(from)-len(d.Rest)]
	return r
}

func (r Receipts) areWellFormed() bool {
	d := codec.Read(r)
	for len(d.Rest) > 0 { // a reader that is Bad has no Rest
		readReceipt(&d)
	}
	return !d.Bad
}

func (r Receipts) all() iter.Seq[receipt] {
	return func(yield func(receipt) bool) {
		for d := codec.Read(r); len(d.Rest) > 0 && yield(readReceipt(&d)); {
		}
	}
}

// A receipt is needed while its origin has no answer. That origin sends the leader little else meanwhile, so each pair of
// nodes has a log of its own. A log has two generations, and begins a new one when the last is old, or large.
const (
	receiptLife = 10 * time.Second
	// A generation of softLogBytes lasts for minLogAge at least, unless it reaches maxLogBytes.
	softLogBytes, maxLogBytes = 256 << 10, 32 << 20
	minLogAge                 = time.Second
)

// receiptLog is the receipts of one origin's requests to one leader. Its times are those of the requests.
type receiptLog struct {
	newer, older generation
	forgotten    hlc.Timestamp // it can tell nothing about the requests up to this time
}

type generation struct {
	receipts    Receipts
	unproven    Receipts // of copies that W disks may lack
	first, last hlc.Timestamp
}

func between(from, to hlc.Timestamp) time.Duration {
	return time.Duration(to.Millis()-from.Millis()) * time.Millisecond
}

func (g *generation) isFull(now hlc.Timestamp) bool {
	age, size := between(g.first, now), len(g.receipts)
	return age >= receiptLife || size >= softLogBytes && age >= minLogAge || size >= maxLogBytes
}

func (t *tail) logOf(origin []byte) *receiptLog {
	l := t.receipts[string(origin)]
	if l == nil {
		l = new(receiptLog)
		t.receipts[string(origin)] = l
	}
	return l
}

func (t *tail) keepReceipts(all Receipts) {
	for r := range all.all() {
		l := t.logOf(r.origin)
		if l.newer.isFull(r.time) {
			l.forgotten = max(l.forgotten, l.older.last)
			l.older, l.newer = l.newer, generation{first: r.time}
		}
		l.newer.receipts, l.newer.last = append(l.newer.receipts, r.encoded...), max(l.newer.last, r.time)
	}
}

func (t *tail) doubtReceipts(all Receipts) {
	for r := range all.all() {
		l := t.logOf(r.origin)
		l.newer.unproven, l.newer.last = append(l.newer.unproven, r.encoded...), max(l.newer.last, r.time)
	}
}

// ExpireReceipts frees the logs that have got no receipt for long.
func (m *Member) ExpireReceipts(now hlc.Timestamp) {
	for _, t := range m.tails {
		for _, l := range t.receipts {
			if last := max(l.newer.last, l.older.last); between(last, now) >= receiptLife {
				*l = receiptLog{forgotten: max(l.forgotten, last)}
			}
		}
	}
}

// Find returns what this process knows of a request to a leader. The caller has revoked the request's epoch, and has since
// spread all copies that the member has given it.
func (m *Member) Find(leader string, request *Request) (f Finding) {
	if !request.Processes.Has(m.self) {
		return f
	}
	id, l := request.ID, new(receiptLog)
	if t := m.tails[leader]; t != nil {
		l = t.logOf([]byte(id.Origin))
	}
	if f.IsComplete = id.Time > l.forgotten; !f.IsComplete {
		return f
	}
	for _, g := range [...]*generation{&l.older, &l.newer} {
		for r := range g.unproven.all() {
			if r.isOf(id) {
				return Finding{}
			}
		}
		for r := range g.receipts.all() {
			if r.isOf(id) {
				f.Outcomes = append(f.Outcomes, r.outcome...)
			}
		}
	}
	return f
}
