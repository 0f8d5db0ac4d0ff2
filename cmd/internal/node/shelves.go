package node

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/replica/peer"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/resp/scriptstore"
)

// This file keeps the scripts and function libraries that all nodes have. Package scriptstore decides what is the newest. Who
// changes something tells all others at once. Nodes also compare what they have when they connect, so that one that was
// away knows everything before it serves clients, and again and again, should a message have been lost.

const (
	versionShelf peer.Version = 3 // brings wire.KindScriptStore

	// compareShelves is how often a node compares its shelves with those of another one.
	compareShelves = time.Second
	// shelfPatience is how long who changes something waits until the others know it, too.
	shelfPatience = time.Second
	// shelfMessage is about how many bytes of texts go into one message.
	shelfMessage = 4 << 20
)

// shelves is what this node has.
type shelves struct {
	n    *Node
	turn chan struct{} // holds a token while one shelf changes
	now  [scriptstore.Kinds]atomic.Pointer[scriptstore.Store]
}

func shelfPrefix(k scriptstore.Kind) string { return fmt.Sprintf("shelf/%d/", k) }

// shelfKey is where an item is kept. No key is the beginning of another one, as names have no slash.
func shelfKey(k scriptstore.Kind, name string) string { return shelfPrefix(k) + name + "/" }

// openShelves reads what the disk has.
func (n *Node) openShelves() (*shelves, error) {
	s := &shelves{n: n, turn: make(chan struct{}, 1)}
	for k := range scriptstore.Kinds {
		var all []scriptstore.Item
		var bad error
		err := n.store.EachMeta(shelfPrefix(k), func(_ string, value []byte) {
			items, err := scriptstore.DecodeItems(value)
			if all = append(all, items...); err != nil {
				bad = err
			}
		})
		if err != nil {
			return nil, err
		}
		if bad != nil {
			n.log.Warn("some scripts or functions in the data directory are damaged: the other nodes have them", "err", bad)
		}
		now, _ := scriptstore.New(k).With(all...)
		s.now[k].Store(now)
	}
	return s, nil
}

// take adds items, on disk, before anybody sees them.
func (s *shelves) take(k scriptstore.Kind, items []scriptstore.Item) error {
	for i := range items {
		s.n.clock.Observe(items[i].Time)
	}
	s.turn <- struct{}{}
	defer func() { <-s.turn }()
	old := s.now[k].Load()
	now, news := old.With(items...)
	if len(news) == 0 {
		return nil
	}
	b := s.n.store.NewBatch()
	b.Frees() // mostly: they are small, and there is a limit
	for _, name := range now.Lost(old) {
		b.ForgetMeta(shelfKey(k, name))
	}
	for _, it := range news {
		b.SetMeta(shelfKey(k, it.Name), scriptstore.AppendItems(nil, it))
	}
	c, err := s.n.store.Apply(b, true)
	if err == nil {
		err = c.Wait()
	}
	if err == nil {
		s.now[k].Store(now)
	}
	return err
}

// ScriptStore returns what this node knows now.
func (c cluster) ScriptStore(k scriptstore.Kind) *scriptstore.Store { return c.n.shelves.now[k].Load() }

// StoreScripts stamps changes and stores them here, and then has all other nodes store them that can be reached.
func (c cluster) StoreScripts(k scriptstore.Kind, items ...scriptstore.Item) error {
	for i := range items {
		items[i].Stamp = scriptstore.Stamp{Time: c.n.clock.Now(), By: c.n.store.Actor().ID}
	}
	if err := c.n.shelves.take(k, items); err != nil {
		return err
	}
	v := c.n.gossip.View()
	if v.Ring == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), shelfPatience)
	defer cancel()
	var up []string
	for _, name := range c.n.others(v.Ring) {
		if v.Alive[name] && c.n.peers.Up(name) && c.n.peers.Speaks(name, versionShelf) {
			up = append(up, name)
		}
	}
	c.n.ask(ctx, up, wire.KindScriptStore, scriptstore.AppendItems([]byte{shelfItems, byte(k)}, items...), shelfPatience)
	return nil
}

// Requests of wire.KindScriptStore begin with one of these and the scriptstore.Kind.
const (
	shelfDigest = iota // whether the answering node has another digest than this one
	shelfMarks         // the items that the asking node lacks, which has these marks
	shelfItems         // items to be stored
)

// serve answers another node. It may take a while.
func (s *shelves) serve(req *peer.Request, body []byte) {
	if len(body) < 2 || body[1] >= byte(scriptstore.Kinds) {
		req.Fail(wire.CodeMalformed, scriptstore.ErrBad.Error())
		return
	}
	k, rest := scriptstore.Kind(body[1]), body[2:]
	switch now := s.now[k].Load(); body[0] {
	case shelfDigest:
		if string(rest) == string(binary.LittleEndian.AppendUint64(nil, now.Digest())) {
			req.Reply(nil)
		} else {
			req.Reply([]byte{1})
		}
	case shelfMarks:
		items, err := now.Lacking(rest, shelfMessage)
		if err != nil {
			req.Fail(wire.CodeMalformed, err.Error())
			return
		}
		req.Reply(scriptstore.AppendItems(nil, items...))
	default:
		items, err := scriptstore.DecodeItems(rest)
		if err == nil {
			err = s.take(k, items)
		}
		if err != nil {
			req.Fail(wire.CodeFailed, err.Error())
			return
		}
		req.Reply([]byte{1})
	}
}

// compare gets from another node what this one lacks.
func (s *shelves) compare(ask func(kind uint8, body []byte) ([]byte, error)) error {
	for k := range scriptstore.Kinds {
		differs, err := ask(wire.KindScriptStore, binary.LittleEndian.AppendUint64([]byte{shelfDigest, byte(k)}, s.now[k].Load().Digest()))
		for err == nil && len(differs) > 0 {
			var answer []byte
			if answer, err = ask(wire.KindScriptStore, append([]byte{shelfMarks, byte(k)}, s.now[k].Load().Marks()...)); err != nil {
				break
			}
			var items []scriptstore.Item
			if items, err = scriptstore.DecodeItems(answer); err != nil || len(items) == 0 {
				break
			}
			before := s.now[k].Load()
			if err = s.take(k, items); s.now[k].Load() == before { // it has no room for them
				break
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// keepShelves compares this node's shelves with those of another one again and again.
func (n *Node) keepShelves(ctx context.Context) error {
	tick := time.NewTicker(compareShelves)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
		others := n.others(n.gossip.View().Ring)
		if len(others) == 0 {
			continue
		}
		name := others[rand.IntN(len(others))]
		if !n.peers.Up(name) || !n.peers.Speaks(name, versionShelf) {
			continue
		}
		err := n.shelves.compare(func(kind uint8, body []byte) ([]byte, error) {
			answer := make(chan peer.Reply, 1)
			n.peers.Call(name, peer.Bulk, kind, body, time.Now().Add(shelfPatience), func(r peer.Reply) {
				r.Body = bytes.Clone(r.Body)
				answer <- r
			})
			r := <-answer
			return r.Body, r.Err
		})
		if err != nil {
			n.log.Debug("scripts and functions cannot be compared", "with", name, "err", err)
		}
	}
}
