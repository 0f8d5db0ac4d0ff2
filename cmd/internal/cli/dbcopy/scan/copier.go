package scan

import (
	"context"
	"errors"
	"slices"

	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/changes"
	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/endpoint"
	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/job"
	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/keys"
	"github.com/dynaring/dynaring/cmd/internal/cli/loader"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/storage/rdb"
)

// copier gives keys of the target the state that they have in the source. It lasts as long as its
// connections.
type copier struct {
	job            *job.Job
	source, target *keys.Reader
	loader         *loader.Loader
	watcher        *changes.Watcher // nil unless the job follows

	reconcile bool     // the target may have keys and libraries that the source has deleted
	libraries []string // as they were last copied
}

// copyAll makes a pass over all keys, and calls afterPage in between.
func (c *copier) copyAll(ctx context.Context, afterPage func(keys.Page) error) error {
	total, err := c.source.CountAll(ctx)
	if err != nil {
		return err
	}
	c.job.Status.Begin("copying", total)
	c.job.Status.ForgetFailures()
	if c.reconcile {
		if err := c.job.CheckLostKeys(ctx, c.source.Endpoint); err != nil {
			return err
		}
		if err := c.removeExtraKeys(ctx); err != nil {
			return err
		}
	}
	for page, err := range c.source.Scan(ctx) {
		if err == nil {
			err = c.copyPage(ctx, page, func(keys.State) {})
		}
		if err != nil {
			return err
		}
		c.job.Status.Advance(len(page.Names))
		if err := afterPage(page); err != nil {
			return err
		}
	}
	if _, err := c.copyLibraries(ctx, true); err != nil {
		return err
	}
	if err := c.flush(ctx); err != nil {
		return err
	}
	c.job.Status.End()
	return nil
}

// flush returns when the target has all that was queued, and has lost nothing by a restart.
func (c *copier) flush(ctx context.Context) error {
	if err := c.loader.Flush(ctx); err != nil {
		return err
	}
	return c.target.CheckServers(ctx)
}

// removeExtraKeys deletes the keys of the target that the source lacks.
func (c *copier) removeExtraKeys(ctx context.Context) error {
	if err := c.loader.Flush(ctx); err != nil {
		return err
	}
	for page, err := range c.target.Scan(ctx) {
		if err == nil {
			_, page.Names, err = c.source.Partition(ctx, page)
		}
		if err == nil {
			err = c.deletePage(ctx, page)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// deletePage deletes keys that were found missing, unless a restart of the source is the cause.
func (c *copier) deletePage(ctx context.Context, page keys.Page) error {
	if len(page.Names) == 0 {
		return nil
	}
	if err := c.source.CheckServers(ctx); err != nil {
		return err
	}
	for _, name := range page.Names {
		if err := c.loader.Delete(ctx, page.DB, []byte(name)); err != nil {
			return err
		}
	}
	return nil
}

// copyPage queues the keys of a page that the source has, and shows each key to observe.
func (c *copier) copyPage(ctx context.Context, page keys.Page, observe func(keys.State)) error {
	if c.reconcile { // a client reconnects unnoticed, also to a server with older values
		if err := c.source.CheckServers(ctx); err != nil {
			return err
		}
	}
	for state, err := range c.source.Read(ctx, page) {
		switch {
		case err != nil:
		case state.Err != nil:
			c.job.Status.Fail(page.DB, []byte(state.Name), state.Err)
		case state.Exists:
			err = c.copyKey(ctx, page.DB, state)
		}
		if err != nil {
			return err
		}
		observe(state)
	}
	return nil
}

func (c *copier) copyKey(ctx context.Context, db int, state keys.State) error {
	key := loader.Key{DB: db, Name: []byte(state.Name), Expiry: state.Expiry, Payload: state.Payload}
	if key.Payload != nil {
		if c.watcher != nil && rdb.HoldsStream(key.Payload) {
			v, _ := rdb.Parse(key.Payload, proto.MaxBulk) // the loader reports a failure
			c.watcher.WatchStream(changes.Key{DB: db, Name: state.Name}, v.Stream)
		}
		return c.loader.Put(ctx, key)
	}
	var last rdb.Value
	err := c.loader.PutPieces(ctx, key, func(yield func(rdb.Value, error) bool) {
		for piece, err := range c.source.ReadPieces(ctx, db, state.Name) {
			if last = piece; !yield(piece, err) {
				return
			}
		}
	})
	if c.watcher != nil && (last.Stream != nil || keys.IsGone(err)) {
		c.watcher.WatchStream(changes.Key{DB: db, Name: state.Name}, last.Stream)
	}
	switch {
	case err == nil, ctx.Err() != nil, endpoint.IsTransient(err):
		return err
	case c.watcher == nil || !keys.IsGone(err): // else the watcher will name the key
		c.job.Status.Fail(db, key.Name, err)
	}
	return nil
}

// copyLibraries copies the function libraries if they have changed, or always.
func (c *copier) copyLibraries(ctx context.Context, always bool) (changed bool, err error) {
	if !c.job.CopiesLibraries() {
		return false, nil
	}
	libraries, err := c.source.Libraries(ctx)
	if errors.Is(err, keys.ErrHiddenLibraries) {
		c.job.Status.FailLibrary([]byte("*"), err)
		return false, nil
	}
	if err != nil || !always && slices.Equal(libraries, c.libraries) {
		return false, err
	}
	if c.reconcile {
		if err := c.removeExtraLibraries(ctx, libraries); err != nil {
			return false, err
		}
	}
	c.libraries = libraries
	return true, c.loader.PutFunctions(ctx, libraries)
}

// removeExtraLibraries removes all libraries of the target if it has one that is not wanted.
func (c *copier) removeExtraLibraries(ctx context.Context, wanted []string) error {
	found, err := c.target.Libraries(ctx)
	if endpoint.IsRefusal(err) && len(c.libraries) == 0 {
		return nil // this user cannot have loaded any
	}
	if err != nil || !slices.ContainsFunc(found, func(code string) bool { return !slices.Contains(wanted, code) }) {
		return err
	}
	for _, master := range c.target.Masters() {
		if err := master.FunctionFlush(ctx).Err(); err != nil {
			return err
		}
	}
	return nil
}

// removeCheckpoints deletes the positions that an earlier run by PSYNC has left, which our writes
// would make untrue.
func (c *copier) removeCheckpoints(ctx context.Context) error {
	if c.target.Endpoint.Cluster {
		return nil // PSYNC does not write to one
	}
	client, err := c.target.Select(ctx, c.job.Lease.DB)
	if err != nil {
		return err
	}
	found := client.Scan(ctx, 0, job.BookkeepingPrefix+"checkpoint*", keys.PageSize).Iterator()
	for key := range found.Vals(ctx) {
		if !job.IsBookkeeping(key) {
			continue
		}
		if err := client.Del(ctx, key).Err(); err != nil {
			return err
		}
	}
	return found.Err()
}
