package preauth

import (
	"container/heap"
	"container/list"
	"net"
	"net/netip"
)

// ipv6SourceBits is the prefix that counts as one source: a host usually has a whole /64.
const ipv6SourceBits = 64

// SourceOf returns the part of a client's address, HOST:PORT, that a stranger cannot vary at will.
func SourceOf(addr string) string {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return "unix" // all clients of a Unix socket are one source
	}
	switch ip, _ := netip.ParseAddr(host); {
	case ip.Is4In6():
		return ip.Unmap().String()
	case ip.Is6():
		return netip.PrefixFrom(ip, ipv6SourceBits).Masked().String()
	}
	return host
}

// source holds the pending connections from one address. It is never empty.
type source struct {
	name    string
	tickets list.List // the oldest first
	index   int       // in the heap
}

func (s *source) oldest() *Ticket { return s.tickets.Front().Value.(*Ticket) }

// sources groups pending connections by address. The zero value is empty.
type sources struct {
	byName map[string]*source
	heap   sourceHeap
}

func (ss *sources) add(name string, t *Ticket) {
	s, known := ss.byName[name]
	if !known {
		s = &source{name: name}
	}
	t.source, t.place = s, s.tickets.PushBack(t)
	if known {
		heap.Fix(&ss.heap, s.index)
		return
	}
	if ss.byName == nil {
		ss.byName = make(map[string]*source)
	}
	ss.byName[name] = s
	heap.Push(&ss.heap, s)
}

func (ss *sources) remove(t *Ticket) {
	s := t.source
	if s.tickets.Len() == 1 {
		heap.Remove(&ss.heap, s.index)
		delete(ss.byName, s.name)
	} else {
		s.tickets.Remove(t.place)
		heap.Fix(&ss.heap, s.index)
	}
	t.source, t.place = nil, nil
}

// victim returns the oldest connection of the source that has most. There must be one.
func (ss *sources) victim() *Ticket { return ss.heap[0].oldest() }

// sourceHeap has the source with most connections on top; among equals, that with the oldest.
type sourceHeap []*source

func (h sourceHeap) Len() int { return len(h) }

func (h sourceHeap) Less(i, j int) bool {
	if a, b := h[i].tickets.Len(), h[j].tickets.Len(); a != b {
		return a > b
	}
	return h[i].oldest().admitted.Before(h[j].oldest().admitted)
}

func (h sourceHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index, h[j].index = i, j
}

func (h *sourceHeap) Push(x any) {
	s := x.(*source)
	s.index = len(*h)
	*h = append(*h, s)
}

func (h *sourceHeap) Pop() any {
	last := len(*h) - 1
	s := (*h)[last]
	(*h)[last], *h = nil, (*h)[:last]
	return s
}
