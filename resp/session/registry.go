package session

import (
	"cmp"
	"slices"
	"sync"

	"github.com/dynaring/dynaring/resp/tracking"
)

// Registry holds the connected clients of a server, by id. The zero value is empty, and its
// methods may be called from any goroutine.
type Registry struct {
	mu   sync.Mutex
	byID map[int64]*Client
}

// Add registers a client.
func (r *Registry) Add(c *Client) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byID == nil {
		r.byID = map[int64]*Client{}
	}
	r.byID[c.ID] = c
}

// Remove removes a client, if it is registered.
func (r *Registry) Remove(c *Client) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.byID, c.ID)
}

// Get returns a connection, nil if there is none with the id.
func (r *Registry) Get(id int64) *Client {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.byID[id]
}

// All returns the connections, the oldest first.
func (r *Registry) All() []*Client {
	r.mu.Lock()
	all := make([]*Client, 0, len(r.byID))
	for _, c := range r.byID {
		all = append(all, c)
	}
	r.mu.Unlock()
	slices.SortFunc(all, func(a, b *Client) int { return cmp.Compare(a.ID, b.ID) })
	return all
}

// Cache returns what is known of a client's cache, nil if there is no client with the id.
func (r *Registry) Cache(id int64) *tracking.Client {
	if c := r.Get(id); c != nil {
		return c.Cache
	}
	return nil
}

// Caches returns the Cache of every client, the oldest first.
func (r *Registry) Caches() (caches []*tracking.Client) {
	for _, c := range r.All() {
		caches = append(caches, c.Cache)
	}
	return caches
}
