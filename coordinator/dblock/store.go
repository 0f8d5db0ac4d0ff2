package dblock

import (
	"bytes"
	"errors"
	"sync"
)

// This file keeps the prepared locks across a restart, and gives them to a member that has missed them. A lock that
// outlives its flush in this way only makes clients wait: its recovery finds nothing to do.

const rowName = "database-locks"

// Store is where a member keeps its prepared locks.
type Store interface {
	GetMeta(key string) ([]byte, error)
	PutMeta(key string, value []byte) error
}

var errBadClaims = errors.New("the list of database locks is malformed")

// storedRow is what the store has. Its mutex is held across the write, so that a later list is never overwritten.
type storedRow struct {
	sync.Mutex
	value []byte
}

// Load takes up the locks that were prepared when the node last stopped.
func (t *Table) Load() (err error) {
	t.row.Lock()
	defer t.row.Unlock()
	if t.row.value, err = t.opts.Store.GetMeta(rowName); err != nil {
		return err
	}
	return t.adopt(t.row.value)
}

// Pull takes up the prepared locks of a member to which this node has just connected.
func (t *Table) Pull(ask func(body []byte) ([]byte, error)) error {
	list, err := ask([]byte{byte(opList)})
	if err != nil {
		return err
	}
	return t.adopt(list)
}

func (t *Table) adopt(list []byte) error {
	claims, ok := decodeClaims(list)
	if !ok {
		return errBadClaims
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, c := range claims {
		if t.mu.grants[c.ID] == nil {
			t.add(c)
		}
		t.mu.grants[c.ID].isPrepared = true
	}
	return nil
}

func (t *Table) encodePrepared() (list []byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, g := range t.mu.grants {
		if g.isPrepared {
			list = g.append(list)
		}
	}
	return list
}

// save stores the prepared locks. A member that cannot still holds them, and gets them from the others after a restart.
func (t *Table) save() {
	t.row.Lock()
	defer t.row.Unlock()
	list := t.encodePrepared()
	if t.opts.Store == nil || bytes.Equal(list, t.row.value) {
		return
	}
	if err := t.opts.Store.PutMeta(rowName, list); err != nil {
		t.opts.Logger.Warn("cannot store the lock of a flush", "err", err)
		return
	}
	t.row.value = list
}
