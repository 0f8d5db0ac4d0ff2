package lua

import "sync"

// cache is the compiled scripts by their SHA1. It is bounded by the bytes that they hold, and evicts
// at random: a client whose script is missing sends it again.
type cache struct {
	capacity int
	mu       struct {
		sync.RWMutex
		scripts map[string]*Script
		size    int
	}
}

// entrySize is what a script holds besides its text and its code: its struct, its SHA1, and its part of the map.
const entrySize = 256

func (c *cache) get(sha string) *Script {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.mu.scripts[sha]
}

func (c *cache) len() int {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return len(c.mu.scripts)
}

// add always keeps the new script, even one that is larger than the capacity.
func (c *cache) add(s *Script) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.scripts[s.SHA] != nil {
		return
	}
	for sha, other := range c.mu.scripts {
		if c.mu.size+s.size <= c.capacity {
			break
		}
		delete(c.mu.scripts, sha)
		c.mu.size -= other.size
	}
	c.mu.scripts[s.SHA] = s
	c.mu.size += s.size
}

func (c *cache) clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.scripts, c.mu.size = map[string]*Script{}, 0
}
