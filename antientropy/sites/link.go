package sites

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/mesh"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/wakeup"
)

const (
	// linger is how long writes gather before they are sent. They then share a message here, and a sync in
	// the other site.
	linger = 20 * time.Millisecond
	// messageBytes is the size from which further shipments go into another message.
	messageBytes = 256 << 10
	// shipTimeout is how long a site may take to acknowledge a message. Then its cells become hints.
	shipTimeout = 2 * time.Second
	// maxHeldBytes bounds the cells that the link holds in memory. Further ones are left to the exchange.
	maxHeldBytes = 64 << 20
	// cellOverhead is about the memory that a cell takes besides its key and its bytes.
	cellOverhead = 128
)

// link sends one copy of each write to each other site: to the slot's first owner there that can be
// reached, which relays it. A hedged shipment goes to the next owner.
//
// No client waits for anything else on the foreground connection to another site, and repairs and hints use
// the bulk connection, so new writes overtake a backlog.
type link struct {
	mesh           *mesh.Mesh
	replica        *replica.Replica
	queued, urgent chan struct{} // capacity 1: there are shipments; a client waits for one
	lost           chan struct{} // capacity 1: there are failed messages
	overflowed     atomic.Bool   // a shipment was dropped since the last backlog

	mu       sync.Mutex
	queue    []quorum.Shipment
	inFlight map[*message]bool // until they are acknowledged, or stored as hints
	failed   []*message
	held     int // bytes of queue and inFlight
}

// message is cells for one node of another site.
type message struct {
	site     string
	to       string // "": no owner can be reached
	cells    []wire.KeyedCell
	bytes    int
	made     time.Time // of its oldest cell
	receipts []*receipt

	dependencies []wire.KeyedCell // of the shipments that clients wait for
}

// receipt gives a client that waits the first answer of a site that lacks nothing, or else that of any site that
// has stored its shipment.
type receipt struct {
	to      chan<- quorum.Receipt
	open    atomic.Int32 // sites that have yet to answer; negative once the client has its answer
	lacking atomic.Pointer[quorum.Receipt]
}

func (r *receipt) answer(a quorum.Receipt) {
	if a.Site != nil && len(a.Lacks) == 0 {
		if r.open.Swap(-1) > 0 {
			r.to <- a
		}
		return
	}
	if a.Site != nil {
		r.lacking.Store(&a)
	}
	if r.open.Add(-1) == 0 {
		r.to <- *cmp.Or(r.lacking.Load(), &a)
	}
}

func newLink(m *mesh.Mesh, r *replica.Replica) *link {
	return &link{
		mesh: m, replica: r, inFlight: map[*message]bool{},
		queued: make(chan struct{}, 1), urgent: make(chan struct{}, 1), lost: make(chan struct{}, 1),
	}
}

// Ship implements [quorum.Link].
func (l *link) Ship(s quorum.Shipment) {
	l.mu.Lock()
	full := l.held >= maxHeldBytes
	if !full {
		l.queue, l.held = append(l.queue, s), l.held+bytesOf(s.Cells...)
	} else {
		l.overflowed.Store(true)
	}
	l.mu.Unlock()
	switch wakeup.Signal(l.queued); {
	case s.Receipt == nil:
	case full:
		s.Receipt <- quorum.Receipt{}
	default:
		wakeup.Signal(l.urgent)
	}
}

// run sends shipments until ctx ends, and then those that are left.
func (l *link) run(ctx context.Context) error {
	hinting, stop := context.WithCancel(context.WithoutCancel(ctx))
	var hints sync.WaitGroup
	hints.Go(func() { l.runHints(hinting) })
	for ctx.Err() == nil {
		select {
		case <-l.queued:
			select {
			case <-time.After(linger):
			case <-l.urgent:
			case <-ctx.Done():
			}
		case <-ctx.Done():
		}
		l.sendQueue()
	}
	for until := time.Now().Add(shipTimeout); l.holdsCells() && time.Now().Before(until); {
		_ = wakeup.Sleep(hinting, linger) // it ends only below
	}
	stop()
	hints.Wait()
	return nil
}

func (l *link) holdsCells() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.inFlight) > 0
}

// sendQueue sends all queued shipments to each site that is linked to this one.
func (l *link) sendQueue() {
	l.mu.Lock()
	queue := l.queue
	l.queue = nil
	l.mu.Unlock()

	r, bytes := l.mesh.View().Ring, 0 // after the cells were made: see Sites.runSeals
	var packers []*packer
	for _, site := range r.OtherSites() {
		if r.IsLinked(site) && len(site.Members()) > 0 {
			packers = append(packers, newPacker(site, l.mesh.Peers.Up))
		}
	}
	for _, s := range queue {
		bytes += bytesOf(s.Cells...)
		var waiting *receipt
		if s.Receipt != nil {
			waiting = &receipt{to: s.Receipt}
			waiting.open.Store(1)
		}
		for _, p := range packers {
			if s.OnlyTo != "" && s.OnlyTo != p.site.Site() {
				continue
			}
			if m := p.add(s); waiting != nil && p.site.State() == ring.Active {
				waiting.open.Add(1)
				m.receipts, m.dependencies = append(m.receipts, waiting), append(m.dependencies, s.Dependencies...)
			}
		}
		if waiting != nil {
			waiting.answer(quorum.Receipt{}) // it fails now if there is no site to wait for
		}
	}
	l.mu.Lock()
	l.held -= bytes
	for _, p := range packers {
		for _, m := range p.messages {
			l.inFlight[m], l.held = true, l.held+m.bytes
		}
	}
	l.mu.Unlock()
	for _, p := range packers {
		for _, m := range p.messages {
			class, until := peer.Bulk, m.made.Add(wire.OpLifetime)
			if m.bytes < l.replica.Knobs.FrameBytes { // a larger one would hold up small writes and surveys
				class, until = peer.Foreground, route.Earlier(until, time.Now().Add(shipTimeout))
			}
			m.send(&l.mesh.Peers, class, until, func(r peer.Reply) { l.answered(m, p.site, r) })
		}
	}
}

// answered ends a message, or has its cells stored as hints. It never blocks.
func (l *link) answered(m *message, site *ring.Ring, reply peer.Reply) {
	answer := m.receiptFrom(site, reply)
	for _, r := range m.receipts {
		r.answer(answer)
	}
	if reply.Err == nil {
		l.release(m)
		return
	}
	l.mu.Lock()
	l.failed = append(l.failed, m)
	l.mu.Unlock()
	wakeup.Signal(l.lost)
}

func (l *link) release(m *message) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.inFlight, m)
	l.held -= m.bytes
}

// lag returns the age of the oldest write in memory that a site has not acknowledged.
func (l *link) lag(site string) (lag time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for m := range l.inFlight {
		if m.site == site {
			lag = max(lag, time.Since(m.made))
		}
	}
	return lag
}

// send sends a message, and calls done once its cells are stored at the other site's W, or may not be.
func (m *message) send(peers *mesh.Peers, class peer.Class, until time.Time, done func(peer.Reply)) {
	switch {
	case m.to == "":
		done(peer.Reply{Err: peer.ErrUnreachable})
	case len(m.dependencies) > 0:
		peers.Call(m.to, class, peer.KindShipChecked, wire.AppendShipChecked(nil, m.cells, m.dependencies), until, done)
	default:
		peers.Call(m.to, class, peer.KindShip, wire.AppendApply(nil, m.cells), until, done)
	}
}

// receiptFrom reads a site's reply to the message.
func (m *message) receiptFrom(site *ring.Ring, reply peer.Reply) quorum.Receipt {
	var lacks []wire.Query
	if len(m.dependencies) > 0 && reply.Err == nil {
		lacks, _, reply.Err = wire.DecodeRead(bytes.Clone(reply.Body))
	}
	if reply.Err != nil {
		return quorum.Receipt{}
	}
	return quorum.Receipt{Site: site, Lacks: lacks}
}

// packer puts shipments for one site into messages.
type packer struct {
	site     *ring.Ring
	up       func(node string) bool
	messages []*message
	open     map[string]*message           // by receiver
	relays   map[*ring.Preference][]string // the owners that are up
}

func newPacker(site *ring.Ring, up func(node string) bool) *packer {
	return &packer{site: site, up: up, open: map[string]*message{}, relays: map[*ring.Preference][]string{}}
}

// add adds a shipment, and returns the message that has its last cell. Cells for one node stay together.
func (p *packer) add(s quorum.Shipment) (m *message) {
	for to, m := range p.open {
		if m.bytes >= messageBytes {
			delete(p.open, to)
		}
	}
	if len(s.Cells) == 0 { // it has only dependencies
		return p.messageFor(0, s)
	}
	for _, kc := range s.Cells {
		if m == nil || !s.Together {
			m = p.messageFor(kc.Key.Slot, s)
		}
		m.cells, m.bytes, m.made = append(m.cells, kc), m.bytes+bytesOf(kc), route.Earlier(m.made, s.Made)
	}
	return m
}

func (p *packer) messageFor(slot uint16, s quorum.Shipment) *message {
	owners, to := p.site.Lookup(slot), ""
	relays, known := p.relays[owners]
	if !known {
		relays = slices.DeleteFunc(slices.Clone(owners.Owners), func(node string) bool { return !p.up(node) })
		p.relays[owners] = relays
	}
	if len(relays) > 0 {
		to = relays[s.SkipRelays%len(relays)]
	}
	if p.open[to] == nil {
		p.open[to] = &message{site: p.site.Site(), to: to, made: s.Made}
		p.messages = append(p.messages, p.open[to])
	}
	return p.open[to]
}

// firstUp returns the first of some nodes that is up; "" if none is.
func firstUp(nodes []string, up func(string) bool) string {
	if at := slices.IndexFunc(nodes, up); at >= 0 {
		return nodes[at]
	}
	return ""
}

// bytesOf returns about how much memory cells take.
func bytesOf(cells ...wire.KeyedCell) (n int) {
	for i := range cells {
		n += cellOverhead + len(cells[i].Key.Key) + len(cells[i].Cell.Bytes())
	}
	return n
}
