package session

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/dynaring/dynaring/resp/tracking"
)

// MaxKillWait is how long after a kill others wait for the commands that the client had begun.
const MaxKillWait = 5 * time.Second

// Registry holds the connected clients of a server, by id. The zero value is empty, and its
// methods may be called from any goroutine.
type Registry struct {
	mu     sync.Mutex
	byID   map[int64]*Client
	killed map[*Client]time.Time // and when, until their goroutines end
}

// Add registers a client.
func (r *Registry) Add(c *Client) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byID == nil {
		r.byID, r.killed = map[int64]*Client{}, map[*Client]time.Time{}
	}
	r.byID[c.ID] = c
}

// Remove removes a client, if it is registered.
func (r *Registry) Remove(c *Client) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.byID, c.ID)
	delete(r.killed, c)
}

// Kill kills a client, which is no longer listed from now on. It does not wait.
func (r *Registry) Kill(c *Client) {
	c.Kill()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byID[c.ID] == c {
		delete(r.byID, c.ID)
		r.killed[c] = time.Now()
	}
}

// AwaitKilled waits until the killed clients have finished the commands that they had begun. It
// returns early if the waiting client is killed too: two clients may kill each other.
func (r *Registry) AwaitKilled(waiter *Client) {
	r.mu.Lock()
	killed := maps.Clone(r.killed)
	r.mu.Unlock()
	for c, at := range killed {
		c.AwaitBatch(at.Add(MaxKillWait), waiter.Gone)
	}
}

// Dying returns how many killed clients AwaitKilled would wait for.
func (r *Registry) Dying() (n int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for c, at := range r.killed {
		if c.Epoch.Load()%2 == 1 && time.Since(at) < MaxKillWait {
			n++
		}
	}
	return n
}

// Writing returns how many clients, killed ones too, are in the middle of a write.
func (r *Registry) Writing() (n int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range r.byID {
		if c.Writing.Load() {
			n++
		}
	}
	for c := range r.killed {
		if c.Writing.Load() {
			n++
		}
	}
	return n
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
