package dblock

import "context"

// Share is one client's shared lock on the databases that its commands are using. One goroutine uses it at a time.
// The zero value locks nothing and never waits, which suits work that is covered by another client's Share.
type Share struct {
	Table *Table
	// Gone ends a wait when it is closed. It may be nil.
	Gone <-chan struct{}

	held Set
}

// TryUse adds a database to the share, unless a flush has locked it, and reports whether it has.
func (s *Share) TryUse(db uint8) bool { return s.Table == nil || s.held.Has(db) || s.add(db) }

// add counts the client first, and then looks for a lock. A flush does the reverse, so one of them sees the other.
func (s *Share) add(db uint8) bool {
	users := &s.Table.users[db]
	users.Add(1)
	if locked := s.Table.locked.Load(); locked != nil && locked.Has(db) {
		users.Add(-1)
		return false
	}
	s.held.Add(db)
	return true
}

// Use adds databases to the share. While it waits for a flush it holds no database at all, as that flush may
// be waiting for one of them.
func (s *Share) Use(ctx context.Context, dbs Set) error {
	for !s.tryAll(&dbs) {
		dbs = dbs.Union(s.held)
		s.Release()
		if err := s.Table.awaitUnlocked(ctx, s.Gone, dbs); err != nil {
			return err
		}
	}
	return nil
}

func (s *Share) tryAll(dbs *Set) bool {
	for db := range dbs.all {
		if !s.TryUse(db) {
			return false
		}
	}
	return true
}

// Release gives up all databases.
func (s *Share) Release() {
	if s.held.IsEmpty() {
		return
	}
	for db := range s.held.all {
		s.Table.users[db].Add(-1)
	}
	s.held = Set{}
}
