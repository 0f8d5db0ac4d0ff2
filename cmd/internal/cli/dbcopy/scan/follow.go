package scan

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/changes"
	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/keys"
	"github.com/dynaring/dynaring/storage/wakeup"
)

const (
	// roundInterval is the least time between two copies of one key, which spares the source.
	roundInterval = 100 * time.Millisecond
	// databasesInterval is how often a busy source is asked for keys in databases that had none.
	databasesInterval = 5 * time.Second
	// maxMirrored bounds the keys whose last state is remembered.
	maxMirrored = 1 << 16
)

// allChangedError says why all keys have to be copied again.
type allChangedError string

func (e allChangedError) Error() string { return string(e) }

// follower copies what its copier's watcher reports.
type follower struct {
	*copier

	// A name without a database is copied in the databases that are in use. The others are
	// checked for keys before the target counts as synced with a quiet source.
	inUse     map[int]bool // by database
	unchecked time.Time    // since when such names wait for that check; zero: none does

	// With chosen databases, such a name may be that of a key in another one, whose writers go on.
	// So a key counts as written only if it differs from the last time, which this map tells.
	mirrored map[changes.Key]uint64
}

// follow returns only with an error.
func follow(ctx context.Context, c *copier, settings *changes.Settings) (err error) {
	if c.watcher, err = changes.Watch(ctx, c.source, settings); err != nil {
		return err
	}
	defer c.watcher.Close()
	if len(c.source.Databases()) == 0 {
		return fmt.Errorf("%s has lost %s", c.source.Endpoint, c.job.Databases)
	}
	if err := c.removeCheckpoints(ctx); err != nil {
		return err
	}
	f := &follower{copier: c, inUse: map[int]bool{c.source.Databases()[0]: true}, mirrored: make(map[changes.Key]uint64)}
	for {
		err := f.copyAll(ctx, func(page keys.Page) error { return f.afterPage(ctx, page) })
		for f.reconcile = true; err == nil; {
			err = f.runRound(ctx)
		}
		reason, ok := errors.AsType[allChangedError](err)
		if !ok || f.job.Status.IsStopping() {
			return err
		}
		f.job.Status.Notef("copying all keys again: %v", reason)
	}
}

// afterPage keeps the set of changed keys from overflowing during a long pass.
func (f *follower) afterPage(ctx context.Context, page keys.Page) error {
	f.inUse[page.DB] = true
	if !f.watcher.IsUrgent() {
		return nil
	}
	if err := f.loader.Flush(ctx); err != nil {
		return err
	}
	_, err := f.copyChanges(ctx)
	return err
}

// runRound brings the target up to the time of the call.
func (f *follower) runRound(ctx context.Context) error {
	began := time.Now()
	if err := f.watcher.Sync(ctx); err != nil {
		return err
	}
	changed, err := f.copyChanges(ctx)
	if err != nil {
		return err
	}
	if !f.unchecked.IsZero() && (changed == 0 || time.Since(f.unchecked) > databasesInterval) {
		if err := f.checkUnusedDatabases(ctx); err != nil {
			return err
		}
	}
	if changed, err := f.copyLibraries(ctx, false); err != nil {
		return err
	} else if changed {
		f.job.Status.Changed(1)
	}
	if err := f.flush(ctx); err != nil {
		return err
	}
	f.job.Status.Synced(began)
	return wakeup.Sleep(ctx, roundInterval-time.Since(began))
}

// copyChanges queues the keys that have changed, and returns how many it has queued. The loader
// must be flushed, because a key is deleted only if the target shows it.
func (f *follower) copyChanges(ctx context.Context) (total int, err error) {
	batch := f.watcher.Take()
	if batch.Flushed {
		if err := f.job.CheckFlush(ctx, f.job.Databases); err != nil {
			return 0, err
		}
	}
	if batch.All != "" {
		return 0, allChangedError(batch.All)
	}
	for db, names := range f.groupByDatabase(batch) {
		for chunk := range slices.Chunk(names, keys.PageSize) {
			n, err := f.mirrorPage(ctx, keys.Page{DB: db, Names: chunk})
			if err != nil {
				return 0, err
			}
			if total += n; n > 0 {
				f.job.Status.Changed(n)
			}
		}
	}
	return total, nil
}

func (f *follower) groupByDatabase(batch changes.Batch) map[int][]string {
	names := make(map[int][]string)
	for key := range batch.Keys {
		if key.DB != changes.AnyDatabase {
			if f.job.Databases.Include(key.DB) {
				names[key.DB] = append(names[key.DB], key.Name)
			}
			continue
		}
		if f.unchecked.IsZero() {
			f.unchecked = time.Now()
		}
		for db := range f.inUse {
			names[db] = append(names[db], key.Name)
		}
	}
	return names
}

// mirrorPage copies or deletes the keys of a page, and returns how many. A key that has expired at
// both ends is neither, so that expiring sessions do not look like a writer.
func (f *follower) mirrorPage(ctx context.Context, page keys.Page) (int, error) {
	var missing []string
	written := 0
	err := f.copyPage(ctx, page, func(state keys.State) {
		if !state.Exists && state.Err == nil {
			missing = append(missing, state.Name)
		} else if !f.isAsBefore(page.DB, state) {
			written++
		}
	})
	if err != nil {
		return 0, err
	}
	deleted, _, err := f.target.Partition(ctx, keys.Page{DB: page.DB, Names: missing})
	if err != nil {
		return 0, err
	}
	return written + len(deleted), f.deletePage(ctx, keys.Page{DB: page.DB, Names: deleted})
}

// isAsBefore reports whether a key was mirrored in the same state the last time, and remembers it.
func (f *follower) isAsBefore(db int, state keys.State) bool {
	if f.job.Databases == nil || state.Payload == nil {
		return false
	}
	if len(f.mirrored) == maxMirrored {
		clear(f.mirrored)
	}
	key, hash := changes.Key{DB: db, Name: state.Name}, xxhash.Sum64(state.Payload)
	if f.source.HasExactExpiries() {
		hash += uint64(state.Expiry)
	}
	before := f.mirrored[key]
	f.mirrored[key] = hash
	return hash == before
}

// checkUnusedDatabases returns an allChangedError if one of them has got keys.
func (f *follower) checkUnusedDatabases(ctx context.Context) (err error) {
	for _, db := range f.source.Databases() {
		if f.inUse[db] {
			continue
		}
		found, failed := f.source.HasKeys(ctx, db)
		if failed != nil {
			return failed
		}
		if found {
			f.inUse[db], err = true, allChangedError("the source uses another database now")
		}
	}
	f.unchecked = time.Time{}
	return err
}
