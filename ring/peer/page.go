package peer

import "sync"

// pageSize is enough for one page of a rebalancing transfer, with its headers.
const pageSize = 5 << 20

// Page is a pooled buffer for a frame that is too large for a connection's own buffer. Fresh
// memory for each frame would cost more than filling it, because of the page faults.
type Page struct{ Bytes []byte }

var pages = sync.Pool{New: func() any { return &Page{Bytes: make([]byte, 0, pageSize)} }}

// NewPage returns an empty page. The caller may Recycle it after use.
func NewPage() *Page { return pages.Get().(*Page) }

// Recycle returns the page to the pool; its bytes must not be used any more. It does nothing if
// the page has outgrown pageSize, or p is nil.
func (p *Page) Recycle() {
	if p != nil && cap(p.Bytes) == pageSize {
		p.Bytes = p.Bytes[:0]
		pages.Put(p)
	}
}
