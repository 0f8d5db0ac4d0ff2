package dblock

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/replica/wire"
)

type memoryStore struct{ sync.Map }

func (s *memoryStore) GetMeta(key string) ([]byte, error) {
	value, _ := s.Load(key)
	b, _ := value.([]byte)
	return b, nil
}

func (s *memoryStore) PutMeta(key string, value []byte) error {
	s.Store(key, value)
	return nil
}

var db1 = SetOf(wire.OnlyDB(1))

func mustLock(t *testing.T, table *Table) *Lock {
	t.Helper()
	l, err := (&Share{Table: table}).Lock(t.Context(), db1)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func TestLockWaitsForSharesOfItsDatabases(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := New(Options{})
		user, other := Share{Table: table}, Share{Table: table}
		user.TryUse(1)
		other.TryUse(200)
		if _, err := (&Share{Table: table}).Lock(t.Context(), db1); err != errInUse || !other.TryUse(1) {
			t.Fatalf("beside an endless command: %v", err)
		}
		user.Release()
		time.AfterFunc(time.Second, other.Release)
		began, l := time.Now(), mustLock(t, table)
		if time.Since(began) < time.Second || user.TryUse(1) || !user.TryUse(200) {
			t.Error("the lock does not exclude exactly the shares of its database")
		}
		time.AfterFunc(time.Minute, l.Release)
		if err := user.Use(t.Context(), db1); err != nil {
			t.Errorf("beside a long flush: %v", err)
		}
	})
}

func TestRevokedLockIsNotPrepared(t *testing.T) {
	table := New(Options{})
	l := mustLock(t, table)
	defer l.Release()
	if table.apply(opRevoke, l.Claim); l.Prepare() != errLost {
		t.Error("the flush may commit")
	}
}

// A prepared lock outlasts a restart. Its recovery is repeated, whatever has made it fail.
func TestRecovery(t *testing.T) {
	for _, c := range []struct {
		finished, waited error
	}{{nil, nil}, {errors.New("the disk has failed"), errRecovering}, {command.ErrSyntax, errRecovering}} {
		synctest.Test(t, func(t *testing.T) {
			store := new(memoryStore)
			l := mustLock(t, New(Options{Store: store}))
			if err := l.Prepare(); err != nil {
				t.Fatal(err)
			}
			l.Abandon()
			table := New(Options{Store: store})
			share := Share{Table: table}
			if err := table.Load(); err != nil || share.TryUse(1) {
				t.Fatalf("the restart has unlocked the database: %v", err)
			}
			go table.Run(t.Context(), func(context.Context, Claim) error { return c.finished })
			time.Sleep(lease)
			if err := share.Use(t.Context(), db1); err != c.waited {
				t.Errorf("recovery ends with %v, and a command with %v", c.finished, err)
			}
			synctest.Wait()
			if row, _ := store.GetMeta(rowName); (len(row) == 0) != (c.waited == nil) {
				t.Errorf("recovery ends with %v, and the store has %x", c.finished, row)
			}
		})
	}
}
