package users

import (
	"context"
	"time"

	"github.com/dynaring/dynaring/resp/acl"
	"github.com/dynaring/dynaring/ring/peer"
)

// dropEvery is how often a node looks for a history while a member cannot read one.
const dropEvery = 250 * time.Millisecond

// History returns the table in force, and the history of files that is stored with it; nil: none.
func (t *Table) History() (*acl.Users, []byte) {
	s := t.now.Load()
	return s.users, s.history
}

// KeepsHistory reports whether a history can be stored. A member whose release this node has not
// heard of keeps it from beginning one.
func (t *Table) KeepsHistory() bool {
	v := t.opt.Mesh.View()
	return v.Ring != nil && t.opt.Gate.Upgraded(peer.VersionHistory) &&
		(t.hasHistory() || v.Speaks(uint8(peer.VersionHistory)) && t.opt.Store.Format() >= formatHistory)
}

func (t *Table) hasHistory() bool {
	s := t.now.Load()
	return s.data != nil && s.history != nil
}

// ChangeWithHistory is ChangeUsers for the users and their history, which change at once. A first
// history is dropped unless the cluster [Table.KeepsHistory].
func (t *Table) ChangeWithHistory(ctx context.Context, change func(*acl.Users, []byte) (*acl.Users, []byte)) error {
	return t.change(ctx, func(v value) (next value, _ error) {
		if next.users, next.history = change(v.users, v.history); v.history == nil && !t.KeepsHistory() {
			next.history = nil
		}
		return next, nil
	})
}

// DropHistoryForOlderMembers removes the history whenever a member cannot read it, until ctx ends.
// That member answers LOADING meanwhile. To bar it instead would cost every cluster with an ACL file
// its way back to the previous release.
func (t *Table) DropHistoryForOlderMembers(ctx context.Context) error {
	for {
		changed, again := t.opt.Mesh.Gossip.Changed(), (<-chan time.Time)(nil)
		if !t.opt.Gate.Upgraded(peer.VersionHistory) {
			again = time.After(dropEvery)
			if t.hasHistory() && t.change(ctx, func(v value) (value, error) { return value{users: v.users}, nil }) == nil {
				t.opt.Logger.Info("a member runs the previous release: the cluster forgets which files of users it has applied")
			}
		}
		select {
		case <-changed:
		case <-again:
		case <-ctx.Done():
			return nil
		}
	}
}
