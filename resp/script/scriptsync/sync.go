package scriptsync

import (
	"context"
	"encoding/binary"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/resp/script/scriptstore"
	"github.com/dynaring/dynaring/ring/mesh"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version/hlc"
)

const (
	// pullEvery is how often a node pulls from another member.
	pullEvery = time.Second
	// requestTimeout bounds a push or a pull. The client that made a change waits this long at
	// most for the other nodes.
	requestTimeout = time.Second
	// messageBytes is the approximate limit of source text in one message.
	messageBytes = 4 << 20
)

// Options configure a [Syncer].
type Options struct {
	Store  *storage.Store
	Clock  *hlc.Clock // stamps changes
	Mesh   *mesh.Mesh
	Logger *slog.Logger
}

// Syncer holds a node's script stores, one of each kind.
type Syncer struct {
	opt  Options
	lock chan struct{} // a mutex for changes of now, held across a disk write
	now  [scriptstore.Kinds]atomic.Pointer[scriptstore.Store]
}

func keyPrefix(k scriptstore.Kind) string { return fmt.Sprintf("shelf/%d/", k) }

// itemKey returns an item's key on disk. No key is a prefix of another, because names contain
// no slash.
func itemKey(k scriptstore.Kind, name string) string { return keyPrefix(k) + name + "/" }

// Open loads the script stores from disk.
func Open(o Options) (*Syncer, error) {
	s := &Syncer{opt: o, lock: make(chan struct{}, 1)}
	for k := range scriptstore.Kinds {
		var all []scriptstore.Item
		var bad error
		err := s.opt.Store.EachMeta(keyPrefix(k), func(_ string, value []byte) {
			items, err := scriptstore.DecodeItems(value)
			if all = append(all, items...); err != nil {
				bad = err
			}
		})
		if err != nil {
			return nil, err
		}
		if bad != nil {
			s.opt.Logger.Warn("some scripts or functions in the data directory are damaged: they will be fetched from the other nodes", "err", bad)
		}
		now, _ := scriptstore.New(k).With(all...)
		s.now[k].Store(now)
	}
	return s, nil
}

// merge adds items to a store. They become visible only after they are on disk.
func (s *Syncer) merge(k scriptstore.Kind, items []scriptstore.Item) error {
	for i := range items {
		s.opt.Clock.Observe(items[i].Time)
	}
	s.lock <- struct{}{}
	defer func() { <-s.lock }()
	old := s.now[k].Load()
	now, added := old.With(items...)
	if len(added) == 0 {
		return nil
	}
	b := s.opt.Store.NewBatch()
	b.MarkFreesSpace() // allowed on a full disk: items are small, and their total is limited
	for _, name := range now.EvictedSince(old) {
		b.DeleteMetaPrefix(itemKey(k, name))
	}
	for _, it := range added {
		b.SetMeta(itemKey(k, it.Name), scriptstore.AppendItems(nil, it))
	}
	c, err := s.opt.Store.Apply(b, true)
	if err == nil {
		err = c.Wait()
	}
	if err == nil {
		s.now[k].Store(now)
	}
	return err
}

// Current returns a snapshot of a store.
func (s *Syncer) Current(k scriptstore.Kind) *scriptstore.Store { return s.now[k].Load() }

// Publish stamps changes, stores them here, and pushes them to all reachable members.
func (s *Syncer) Publish(k scriptstore.Kind, items ...scriptstore.Item) error {
	for i := range items {
		items[i].Stamp = scriptstore.Stamp{Time: s.opt.Clock.Now(), By: s.opt.Store.Actor().ID}
	}
	if err := s.merge(k, items); err != nil {
		return err
	}
	v := s.opt.Mesh.View()
	if v.Ring == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	var up []string
	for _, name := range s.opt.Mesh.Others(v.Ring) {
		if s.opt.Mesh.UpOrRelayed(v, name) {
			up = append(up, name)
		}
	}
	request := scriptstore.AppendItems([]byte{opStore, byte(k)}, items...)
	s.opt.Mesh.TellOtherSites(peer.KindScriptStore, request)
	s.opt.Mesh.AskInOrder(ctx, up, peer.KindScriptStore, request, requestTimeout)
	return nil
}

// A request of peer.KindScriptStore begins with one of these operations and the
// scriptstore.Kind.
const (
	opDigest  = iota // does the receiver's digest differ from this one?
	opLacking        // return the items that a node with these marks lacks
	opStore          // store these items
)

// Serve answers another node's request. It may block on the disk.
func (s *Syncer) Serve(req *peer.Request, body []byte) {
	if len(body) < 2 || body[1] >= byte(scriptstore.Kinds) {
		req.Fail(peer.CodeMalformed, scriptstore.ErrBad.Error())
		return
	}
	k, rest := scriptstore.Kind(body[1]), body[2:]
	switch now := s.now[k].Load(); body[0] {
	case opDigest:
		if string(rest) == string(binary.LittleEndian.AppendUint64(nil, now.Digest())) {
			req.Reply(nil)
		} else {
			req.Reply([]byte{1})
		}
	case opLacking:
		items, err := now.MissingFrom(rest, messageBytes)
		if err != nil {
			req.Fail(peer.CodeMalformed, err.Error())
			return
		}
		req.Reply(scriptstore.AppendItems(nil, items...))
	default:
		items, err := scriptstore.DecodeItems(rest)
		if err == nil {
			err = s.merge(k, items)
		}
		if err != nil {
			req.Fail(peer.CodeFailed, err.Error())
			return
		}
		req.Reply([]byte{1})
	}
}

// Pull fetches the items that this node lacks from one peer.
func (s *Syncer) Pull(ask mesh.AskFunc) error {
	for k := range scriptstore.Kinds {
		differs, err := ask(peer.KindScriptStore, binary.LittleEndian.AppendUint64([]byte{opDigest, byte(k)}, s.now[k].Load().Digest()))
		for err == nil && len(differs) > 0 {
			var answer []byte
			if answer, err = ask(peer.KindScriptStore, append([]byte{opLacking, byte(k)}, s.now[k].Load().Summary()...)); err != nil {
				break
			}
			var items []scriptstore.Item
			if items, err = scriptstore.DecodeItems(answer); err != nil || len(items) == 0 {
				break
			}
			before := s.now[k].Load()
			if err = s.merge(k, items); s.now[k].Load() == before { // the store is full
				break
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Run pulls from the other members periodically, until ctx ends.
func (s *Syncer) Run(ctx context.Context) error {
	s.opt.Mesh.PullPeriodically(ctx, pullEvery, func(name string) {
		if err := s.Pull(s.opt.Mesh.Asker(name, peer.Bulk, requestTimeout)); err != nil {
			s.opt.Logger.Debug("cannot synchronize scripts and functions", "with", name, "err", err)
		}
	})
	return nil
}
