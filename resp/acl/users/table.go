package users

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/resp/acl"
	"github.com/dynaring/dynaring/resp/acl/login"
	"github.com/dynaring/dynaring/ring/mesh"
	"github.com/dynaring/dynaring/ring/paxos/register"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/wakeup"
)

// Options configure a [Table].
type Options struct {
	Joining  bool   // the data directory is new, or a stale copy
	OnChange func() // is called, with no lock held, after the result of Users has changed

	Store  *storage.Store
	Mesh   *mesh.Mesh
	Logger *slog.Logger
}

// Table is this node's copy of the cluster's users.
type Table struct {
	// Register has to be run, to serve its requests, and to pull from each new peer.
	Register *register.Register

	opt     Options
	learnt  chan struct{} // closed once the users are learnt
	changes chan struct{}
	now     atomic.Pointer[snapshot]

	mu      sync.Mutex // orders the changes of now, and guards initial
	initial value
}

// snapshot is the table at one time.
type snapshot struct {
	value
	data    []byte      // of the register, if users was decoded from it
	version uint64      // 0: never changed, and users is the initial table
	state   login.State // Loading also stands for Unjoined
}

// decode reads the register's data, and reuses what has not changed since the snapshot.
func (s *snapshot) decode(data []byte) (value, error) {
	if bytes.Equal(data, s.data) {
		return s.value, nil
	}
	return decodeValue(data, s.users)
}

// Open loads the users that this node last knew.
func Open(o Options) (t *Table, err error) {
	t = &Table{opt: o, learnt: make(chan struct{}), changes: make(chan struct{}, 1), initial: value{users: acl.Initial()}}
	t.Register, err = register.Open(register.Options{
		Name: "users", Kind: peer.KindUsers, Joining: o.Joining,
		OnChange: t.refresh, Replacement: t.encodeInitial,
		Store: o.Store, Mesh: o.Mesh, Logger: o.Logger,
	})
	if err != nil {
		return nil, fmt.Errorf("the users in the data directory: %w", err)
	}
	t.now.Store(&snapshot{value: t.initial})
	t.load()
	return t, nil
}

// Users returns the table in force, and what this node knows of the cluster's.
func (t *Table) Users() (*acl.Users, login.State) {
	s := t.now.Load()
	switch {
	case s.state.Learnt():
		return s.users, s.state
	case t.opt.Mesh.View().Ring == nil:
		return s.users, login.Unjoined
	case s.version == 0 && t.Register.IsFounder(): // it serves from the moment that it has joined
		return s.users, login.LastKnown
	}
	return s.users, login.Loading
}

// Learnt returns a channel that is closed once the node has learnt the users.
func (t *Table) Learnt() <-chan struct{} { return t.learnt }

// Changes returns a channel for one reader, which receives a value after the register's data or this
// node's state have changed.
func (t *Table) Changes() <-chan struct{} { return t.changes }

// Version counts the changes that have led to the table in force.
func (t *Table) Version() uint64 { return t.now.Load().version }

// Changed reports whether the cluster's users have ever been changed, as far as this node knows.
func (t *Table) Changed() bool { return t.Version() > 0 }

// SetInitial sets the users that are in force on this node while the cluster's have never been
// changed, and their history. The first change at this node starts from them.
func (t *Table) SetInitial(users *acl.Users, history []byte) {
	t.mu.Lock()
	t.initial = value{t.initial.users.ReplaceAll(users), history}
	t.mu.Unlock()
	t.refresh()
}

// initialValue returns what stands for an empty register.
func (t *Table) initialValue() value {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.initial
}

// encodeInitial returns the initial table as the register's data; nil if none was set.
func (t *Table) encodeInitial() []byte {
	if initial := t.initialValue(); !initial.users.Equal(acl.Initial()) {
		return initial.encode()
	}
	return nil
}

// refresh puts the register's value in force.
func (t *Table) refresh() {
	before, after := t.load()
	if after.version != before.version {
		t.logChange(before, after)
	}
	if after.users != before.users || after.state != before.state {
		t.opt.OnChange()
	}
	if after.version != before.version || after.state != before.state {
		wakeup.Signal(t.changes)
	}
}

// load updates the snapshot. If the value cannot be read, the node counts as not having learnt it.
func (t *Table) load() (before, after snapshot) {
	t.mu.Lock()
	defer t.mu.Unlock()
	before = *t.now.Load()
	v := t.Register.Copy()
	after = snapshot{value: before.value, version: v.Revision, state: login.LastKnown}
	if v.Uninformed {
		after.state = login.Loading
	} else if v.Surveyed {
		after.state = login.Current
	}
	if len(v.Data) == 0 {
		after.value = t.initial
	} else if decoded, err := before.decode(v.Data); err != nil {
		t.opt.Logger.Error("cannot read the cluster's users: this node serves no data", "err", err)
		after.state = login.Loading
	} else {
		after.value, after.data = decoded, v.Data
	}
	t.now.Store(&after)
	select {
	case <-t.learnt:
	default:
		if after.state.Learnt() {
			close(t.learnt)
		}
	}
	return before, after
}

func (t *Table) change(ctx context.Context, change func(value) (value, error)) error {
	err := t.Register.Change(ctx, func(data []byte) (_ []byte, err error) {
		latest := t.initialValue()
		if len(data) > 0 {
			if latest, err = t.now.Load().decode(data); err != nil {
				return nil, err
			}
		}
		next, err := change(latest)
		if err != nil {
			return nil, err
		}
		if len(data) == 0 && next.users.Equal(latest.users) && latest.users.Equal(acl.Initial()) {
			return nil, nil // still never changed
		}
		return next.encode(), nil
	})
	if err != nil {
		return t.explain(err)
	}
	t.refresh() // another goroutine may have learnt the value, and not put it in force yet
	t.opt.OnChange()
	return nil
}

// errSeeded ends a Seed that comes too late.
var errSeeded = errors.New("the cluster's users have been changed before")

// Seed makes the initial table the cluster's, unless the cluster's users have ever been changed.
func (t *Table) Seed(ctx context.Context) error {
	err := t.Register.Change(ctx, func(data []byte) ([]byte, error) {
		if len(data) > 0 {
			return nil, errSeeded
		}
		return t.encodeInitial(), nil
	})
	if t.refresh(); err == nil || errors.Is(err, errSeeded) {
		return nil
	}
	return t.explain(err)
}

// explain turns an error of the register into a reply.
func (t *Table) explain(err error) error {
	var noQuorum *register.NoQuorumError
	var inDoubt *register.InDoubtError
	switch {
	case errors.As(err, &inDoubt):
		return command.Fault(fmt.Sprintf("UNCERTAIN the change to the users may yet take effect: %v. Repeat it to be sure", err))
	case errors.As(err, &noQuorum), errors.Is(err, register.ErrContended):
		return command.Fault(fmt.Sprintf("NOQUORUM the users were not changed: %v", err))
	case errors.Is(err, register.ErrNotMember) && t.opt.Mesh.View().Ring == nil:
		return command.Fault(fmt.Sprintf("LOADING users belong to the cluster, and this node has none yet: %v", t.opt.Mesh.LoadingError()))
	case errors.Is(err, register.ErrNotMember):
		return command.Fault("ERR the users were not changed: this node has left the cluster, ask another one")
	}
	return err
}
