package hint

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"

	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/codec"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/wakeup"
)

// This file enforces the bound on hints, and counts the stored hints at the start.

// DefaultLimit is the default bound, in bytes, on the hints for one owner.
const DefaultLimit = 256 << 20

// budgetShare: with a limit on the live data, all hints together take at most this fraction (1/n)
// of it. In a cache, most of what is written during a long outage is evicted before it ends.
const budgetShare = 8

// ErrFull means that the owner's hints have reached their limit. Nothing was stored, and the
// owner is marked for a full compare ([Stats]).
var ErrFull = errors.New("this node keeps as many hints for that owner as it may")

// metaFull is the store's row that names the owners marked full: n × bytes.
const metaFull = "hints refused"

// Open counts the hints in a store, before any lane writes. limit bounds one owner's hints in
// bytes; 0 means no limit. Damaged hints can never be delivered: Open deletes them, marks their
// owners as full, and returns their number as lost. If the disk has no room even for that, they stay
// in the accounts, and are dropped like hints whose damage is found later.
func Open(store *storage.Store, limit, now int64, log *slog.Logger) (a *Accounts, lost int, err error) {
	a = &Accounts{store: store, limit: limit, due: make(chan struct{}, 1)}
	a.owners.Store(new([]*Owner))
	a.sites.Store(new([]*Owner))
	marks, err := store.GetMeta(metaFull)
	if err != nil {
		return a, 0, err
	}
	if len(marks) > 0 {
		m := codec.Read(marks)
		for range m.Count(1) {
			name := string(m.Bytes())
			if m.Bad {
				break
			}
			if o := a.Owner(name); o != nil {
				o.full.Store(true)
			}
		}
		if !m.Done() {
			log.Error("the list of owners that need a full compare is damaged: the regular anti-entropy repairs them")
			wakeup.Signal(a.due)
		}
	}
	b := store.NewBatch()
	b.MarkFreesSpace()
	var undeleted []damagedHint
	from, to := rowkey.HintRows("")
	err = store.Scan(context.Background(), from, to, 0, func(row, value []byte, damaged error) (bool, error) {
		o, slot, err := a.loadHint(row, value, damaged, now)
		if d, ok := errors.AsType[*storage.DamagedRowError](err); ok {
			undeleted = append(undeleted, damagedHint{o, slot, len(row) + d.Bytes})
		}
		if err != nil {
			log.Error("dropping a damaged hint: its owner needs a full compare", "err", err)
			b.Delete(row)
			lost++
		}
		return true, nil
	})
	if err != nil || lost == 0 {
		b.Close()
		return a, 0, err
	}
	b.SetMeta(metaFull, a.encodeFull())
	if err := store.Write(b); !errors.Is(err, storage.ErrDiskFull) {
		return a, lost, err
	}
	for _, h := range undeleted {
		h.owner.addRow(h.slot, h.bytes)
	}
	return a, 0, nil
}

type damagedHint struct {
	owner *Owner
	slot  uint16
	bytes int
}

// loadHint counts a stored hint unless it is damaged, and returns where it belongs.
func (a *Accounts) loadHint(row, value []byte, damaged error, now int64) (_ *Owner, slot uint16, _ error) {
	owner, slot, _, key, err := rowkey.ParseHint(row)
	if err != nil {
		return nil, 0, err
	}
	o := a.Owner(owner)
	if o == nil || slot >= storage.Slots {
		return nil, 0, fmt.Errorf("key %q in slot %d for %q: too many owners, or no such slot", key, slot, owner)
	}
	cell, err := storage.DecodeCell(row, value, damaged)
	if err != nil {
		o.full.Store(true)
		return o, slot, err
	}
	o.add(slot, len(row), cell, now)
	return o, slot, nil
}

// Admit returns the account of an owner for which a hint is about to be stored, or ErrFull.
// With ignoreHintLimit, the limit does not apply.
func (a *Accounts) Admit(owner string, ignoreHintLimit bool) (*Owner, error) {
	o := a.Owner(owner)
	switch {
	case o == nil:
		return nil, fmt.Errorf("%w: it keeps some for %d others", ErrFull, maxOwners)
	case ignoreHintLimit || a.hasRoom(o):
		return o, nil
	}
	a.setFull(o, true)
	return nil, fmt.Errorf("%w: %d bytes", ErrFull, o.bytes.Load())
}

// hasRoom reports whether an owner's hints are below the limit and, if the live data is limited,
// whether all hints for nodes, or for sites, are within their share of the disk budget.
func (a *Accounts) hasRoom(o *Owner) bool {
	if a.limit != 0 && o.bytes.Load() >= a.limit {
		return false
	}
	dataLimit, all := a.store.Budget().DataLimit, int64(0)
	for _, other := range *a.listOf(o.name).Load() {
		all += other.bytes.Load()
	}
	return dataLimit == 0 || all < dataLimit/budgetShare
}

// ClearFull removes the mark of an owner that has been compared in full.
func (a *Accounts) ClearFull(owner string) {
	for _, o := range a.All() {
		if o.name == owner {
			a.setFull(o, false)
		}
	}
}

// MarkFull marks the owner of a hint that can no longer be delivered, and returns its account once that is on disk.
func (a *Accounts) MarkFull(owner string) (*Owner, error) {
	o, err := a.Admit(owner, true)
	if err != nil {
		return nil, err
	}
	o.full.Store(true)
	return o, a.Save()
}

func (a *Accounts) setFull(o *Owner, full bool) {
	if o.full.Swap(full) != full {
		wakeup.Signal(a.due)
	}
}

// Due has a token when Save has something to store.
func (a *Accounts) Due() <-chan struct{} { return a.due }

// Save persists which owners are marked full. Only one goroutine calls it, so that the latest
// state wins. It fails only if the store has failed or is closed.
func (a *Accounts) Save() error { return a.store.PutMeta(metaFull, a.encodeFull()) }

func (a *Accounts) encodeFull() []byte {
	var dst []byte
	n := 0
	for _, o := range a.All() {
		if o.full.Load() {
			dst = codec.AppendBytes(dst, o.name)
			n++
		}
	}
	return append(binary.AppendUvarint(nil, uint64(n)), dst...)
}
