package memnet

import (
	"fmt"
	"hash/fnv"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"time"
)

// maxHealDelay is what a healed link adds at most: the time until TCP's next
// retransmission gets through.
const maxHealDelay = 300 * time.Millisecond

// Network connects hosts in virtual time. Every pair of hosts has two links, one for each
// direction, and each fault is a property of a link or of a host. Its random draws depend on
// the seed, the link and the number of the connection on it, never on the order in which
// goroutines run.
//
// One mutex guards all of it, connections included; it is never held while anything waits. A
// Network starts no goroutine.
type Network struct {
	seed      uint64
	low, high time.Duration // the default delay of a link

	mu struct {
		sync.Mutex
		hosts   map[string]*Host // by IP, the newest that had it
		links   map[linkName]*link
		frozen  map[string]bool // by host name
		conns   map[*Conn]struct{}
		sent    int64 // bytes
		packets int64
		port    int           // the last ephemeral port given out
		changed chan struct{} // closed and renewed with every change of links and hosts
	}
}

type linkName struct{ from, to string }

// link is one direction between two hosts.
type link struct {
	cut      bool
	opensAt  time.Time // healed, but nothing gets through before
	min, max time.Duration
	loss     float64 // of packets; streams lose nothing but time
	double   float64 // of packets
	defect   Defect
	conns    uint64 // connections opened over it: the next one's random stream
	rng      *rand.Rand
}

// New returns a network without hosts. What is sent takes between low and high, until
// SetDelay changes that.
func New(seed uint64, low, high time.Duration) *Network {
	n := &Network{seed: seed, low: low, high: high}
	n.mu.hosts = make(map[string]*Host)
	n.mu.links = make(map[linkName]*link)
	n.mu.frozen = make(map[string]bool)
	n.mu.conns = make(map[*Conn]struct{})
	n.mu.port = 40000
	n.mu.changed = make(chan struct{})
	return n
}

// rand returns the random stream of a link and a number.
func (n *Network) rand(from, to string, number uint64) *rand.Rand {
	h := fnv.New64a()
	h.Write([]byte(from + "\x00" + to))
	return rand.New(rand.NewPCG(n.seed, h.Sum64()+number*0x9e3779b97f4a7c15))
}

// linkLocked returns the link between two hosts, making it if it is new.
func (n *Network) linkLocked(from, to string) *link {
	name := linkName{from, to}
	l := n.mu.links[name]
	if l == nil {
		l = &link{min: n.low, max: n.high, rng: n.rand(from, to, 0)}
		n.mu.links[name] = l
	}
	return l
}

// Between draws a duration from [low, high].
func Between(r *rand.Rand, low, high time.Duration) time.Duration {
	if high <= low {
		return low
	}
	return low + time.Duration(r.Int64N(int64(high-low)+1))
}

// stalledLocked reports whether nothing gets from one host to another now, and
// when it will; the zero time means not before something changes.
func (n *Network) stalledLocked(from, to string, now time.Time) (stalled bool, until time.Time) {
	if n.mu.frozen[from] || n.mu.frozen[to] {
		return true, time.Time{}
	}
	l := n.linkLocked(from, to)
	if l.cut {
		return true, time.Time{}
	}
	if now.Before(l.opensAt) {
		return true, l.opensAt
	}
	return false, time.Time{}
}

// changedLocked wakes everybody who waits for a link or a host.
func (n *Network) changedLocked() {
	close(n.mu.changed)
	n.mu.changed = make(chan struct{})
	for c := range n.mu.conns {
		c.pokeLocked()
	}
}

// update changes links and hosts.
func (n *Network) update(change func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	change()
	n.changedLocked()
}

// CutOneWay stops everything from one host to another: packets are lost, streams stall, and
// dials wait.
func (n *Network) CutOneWay(from, to string) {
	n.update(func() { n.linkLocked(from, to).cut = true })
}

// Cut stops everything between two hosts.
func (n *Network) Cut(a, b string) { n.Partition([]string{a}, []string{b}) }

// Partition cuts every pair of hosts that are in different groups.
func (n *Network) Partition(groups ...[]string) {
	n.update(func() {
		for i, g := range groups {
			for _, a := range g {
				for _, b := range slices.Concat(groups[i+1:]...) {
					n.linkLocked(a, b).cut, n.linkLocked(b, a).cut = true, true
				}
			}
		}
	})
}

// Heal ends the cuts between two hosts, or all if none are named. Streams that stalled go on
// where they were, each a little later than the cut's end.
func (n *Network) Heal(pair ...string) {
	n.update(func() {
		now := time.Now()
		for name, l := range n.mu.links {
			if l.cut && (len(pair) == 0 || slices.Contains(pair, name.from) && slices.Contains(pair, name.to)) {
				l.cut, l.opensAt = false, now.Add(Between(l.rng, 0, maxHealDelay))
			}
		}
	})
}

// Freeze stalls a host's input and output, as SIGSTOP does: what is sent to it waits, except
// for packets that overflow its buffers.
func (n *Network) Freeze(host string) { n.update(func() { n.mu.frozen[host] = true }) }

// Thaw ends a freeze.
func (n *Network) Thaw(host string) {
	n.update(func() {
		delete(n.mu.frozen, host)
		n.resumeLocked(true)
		for _, ip := range slices.Sorted(maps.Keys(n.mu.hosts)) {
			if h := n.mu.hosts[ip]; h.name == host {
				h.thawLocked()
			}
		}
	})
}

// SetDelay sets how long everything takes between two hosts, each way.
func (n *Network) SetDelay(a, b string, low, high time.Duration) {
	n.update(func() {
		for _, l := range []*link{n.linkLocked(a, b), n.linkLocked(b, a)} {
			l.min, l.max = low, high
		}
	})
}

// SetLoss sets the share of packets between two hosts that are lost, and of
// those that arrive twice.
func (n *Network) SetLoss(a, b string, loss, double float64) {
	n.update(func() {
		for _, l := range []*link{n.linkLocked(a, b), n.linkLocked(b, a)} {
			l.loss, l.double = loss, double
		}
	})
}

// Reset breaks every connection between two hosts: both ends get an error, and data in flight
// is lost.
func (n *Network) Reset(a, b string) {
	n.update(func() {
		now := time.Now()
		for c := range n.mu.conns {
			if from, to := c.local.name, c.remote.name; from == a && to == b || from == b && to == a {
				c.brokenAt = now
			}
		}
	})
}

// Open returns the connections that a host has open; nil: all that running hosts have.
func (n *Network) Open(h *Host) []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	var open []string
	for c := range n.mu.conns {
		if (h == nil || c.local == h) && !c.closed && !c.closing {
			open = append(open, fmt.Sprintf("%v→%v", c.laddr, c.raddr))
		}
	}
	slices.Sort(open)
	return open
}

// Sent returns the bytes that were sent so far, in packets and streams, also those that
// got lost.
func (n *Network) Sent() int64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.mu.sent
}

// Packets returns how many packets were sent so far.
func (n *Network) Packets() int64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.mu.packets
}

// Host is one machine: an IP, its listeners, and the node that runs on it. A
// host that was killed is dead for ever; a restart brings a new one under the
// same name and IP.
type Host struct {
	net  *Network
	name string
	ip   string

	// guarded by Network.mu
	dead      bool
	silent    bool // dead without telling anybody
	listeners map[int]*listener
	gossips   map[int]*Transport
}

// Host returns a new running host. An earlier host with the same IP is killed, and its
// connections are reset.
func (n *Network) Host(name, ip string) *Host {
	h := &Host{net: n, name: name, ip: ip, listeners: make(map[int]*listener), gossips: make(map[int]*Transport)}
	n.update(func() {
		if old := n.mu.hosts[ip]; old != nil {
			n.killLocked(old, false)
		}
		n.mu.hosts[ip] = h
	})
	return h
}

// Kill ends the host at once, and drops its unsent data. Its peers' connections are reset. If
// silent is set, the peers notice nothing until a new host has its IP.
func (h *Host) Kill(silent bool) { h.net.update(func() { h.net.killLocked(h, silent) }) }

func (n *Network) killLocked(h *Host, silent bool) {
	now := time.Now()
	h.dead, h.silent = true, silent
	for _, port := range slices.Sorted(maps.Keys(h.listeners)) {
		h.listeners[port].closeLocked()
	}
	for _, port := range slices.Sorted(maps.Keys(h.gossips)) {
		h.gossips[port].closeLocked()
	}
	for c := range n.mu.conns {
		switch {
		case c.local == h:
			c.dropLocked()
		case c.remote == h && !silent:
			c.resetLocked(now)
		}
	}
}

// Name returns the name that the host was given.
func (h *Host) Name() string { return h.name }

func (h *Host) addr(port int) *net.TCPAddr { return &net.TCPAddr{IP: net.ParseIP(h.ip), Port: port} }
