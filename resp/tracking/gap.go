package tracking

import "github.com/dynaring/dynaring/replica/wire"

// InvalidateCached invalidates all that clients may have cached, because changes may have been missed. It
// names the keys, each in a message of its own: some libraries ignore an invalidation of all keys, and
// Redis sends no other kind in the default mode. A client in broadcast mode may have read keys through
// other connections, so it then gets the invalidation of all keys too.
//
// So does a client whose keys do not fit into its output buffer. It gets their names as fast as it reads them
// (backpressure), and they stay tracked until then. pause waits for a moment, and returns false to give up.
func (t *Tracker) InvalidateCached(pause func() bool) {
	cached := t.table.KeysByClient()
	for _, c := range t.opts.Clients() {
		mode := c.Mode()
		if mode == nil {
			continue
		}
		if mode.Broadcast {
			cached[c.id] = append(cached[c.id], c.listPrefixReads()...)
		}
		if cached[c.id] = t.invalidateWhatFits(c.id, cached[c.id]); mode.Broadcast || len(cached[c.id]) > 0 {
			t.invalidate(c, invalidation{}, 0, nil)
		}
	}
	for {
		for id, keys := range cached {
			if cached[id] = t.invalidateWhatFits(id, keys); len(cached[id]) == 0 {
				delete(cached, id)
			}
		}
		if len(cached) == 0 || !pause() {
			return
		}
	}
}

// invalidateWhatFits invalidates keys for one client until its output buffer has no room, and returns the rest.
func (t *Tracker) invalidateWhatFits(id int64, keys []string) (rest []string) {
	c := t.opts.Client(id)
	for i, key := range keys {
		var mode *Mode
		if c != nil {
			mode = c.Mode()
		}
		if mode != nil && !t.hasRoom(c, mode) {
			return keys[i:]
		}
		t.invalidateKey(&wire.Change{Key: wire.Key{Key: []byte(key)}}, t.table.TakeReader(key, id))
		if mode != nil && mode.Broadcast {
			t.invalidate(c, invalidation{keys: []string{key}}, 0, nil)
		}
	}
	return nil
}

// hasRoom reports whether a client's next invalidation is safe from the limits of its receiver.
func (t *Tracker) hasRoom(c *Client, mode *Mode) bool {
	if mode.Redirect != 0 {
		c = t.opts.Client(mode.Redirect)
	}
	return c == nil || c.out.HasRoom()
}
