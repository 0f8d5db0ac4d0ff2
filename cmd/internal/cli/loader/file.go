package loader

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"iter"
	"slices"

	"github.com/dynaring/dynaring/storage/rdb"
	"github.com/dynaring/dynaring/storage/rdb/rdbfile"
	"github.com/dynaring/dynaring/storage/version"
)

// Load writes the keys and libraries of an RDB file, and flushes. If the file is damaged, the keys
// before the damage are written.
func (l *Loader) Load(ctx context.Context, r *rdbfile.Reader) error {
	for {
		record, err := r.Next()
		if err == nil {
			err = l.LoadRecord(ctx, record, r.Pieces())
		}
		if err == io.EOF {
			return l.Flush(ctx)
		}
		if err != nil {
			return cmp.Or(l.Flush(ctx), err)
		}
	}
}

// LoadRecord queues one record of an RDB file. It skips a key that has expired. pieces is the
// record's value.
func (l *Loader) LoadRecord(ctx context.Context, r *rdbfile.Record, pieces iter.Seq2[rdb.Value, error]) error {
	switch {
	case r.Type == rdbfile.KeyRecord:
		return l.loadKey(ctx, r, pieces)
	case r.Type == rdbfile.MemberExpiriesRecord && (l.opts.Selects == nil || l.opts.Selects(r.DB, r.Name)):
		l.tally.countFailure(Failure{DB: r.DB, Key: bytes.Clone(r.Name), Err: r.Unsupported})
	case r.Type == rdbfile.FunctionRecord && l.opts.SkipFunctions:
	case r.Type == rdbfile.FunctionRecord && r.Unsupported != nil:
		l.tally.countFailure(Failure{Library: true, Key: r.Name, Err: r.Unsupported})
	case r.Type == rdbfile.FunctionRecord:
		return l.PutFunctions(ctx, []string{string(r.Data)})
	case r.Type == rdbfile.UsersRecord && l.opts.OnUsers != nil:
		l.opts.OnUsers(r.Data)
	case r.Type == rdbfile.ModuleRecord && l.opts.OnModuleData != nil:
		l.opts.OnModuleData(r.Unsupported)
	}
	return nil
}

func (l *Loader) loadKey(ctx context.Context, r *rdbfile.Record, pieces iter.Seq2[rdb.Value, error]) error {
	if l.opts.Selects != nil && !l.opts.Selects(r.DB, r.Name) {
		l.tally.countKey(filtered)
		return nil
	}
	key := Key{DB: r.DB, Name: bytes.Clone(r.Name), Expiry: r.Expiry, Payload: bytes.Clone(r.Payload)}
	err := r.Unsupported
	switch {
	case err == nil && r.Kind == rdb.String && r.HasSiblings:
		if err = l.loadSiblings(ctx, key, pieces); err == nil || !rdbfile.Skipped(err) {
			return err
		}
	case l.hasPassed(key.Expiry), l.allFieldsExpired(key.Payload):
		l.tally.countKey(expired)
		return nil
	case key.Payload != nil && (err == nil || !l.servers.dynaring): // Redis may know the type
		return l.Put(ctx, key)
	case err == nil:
		if err = l.PutPieces(ctx, key, pieces); err == nil || !rdbfile.Skipped(err) {
			return err
		}
	}
	l.tally.countFailure(Failure{DB: key.DB, Key: key.Name, Err: err})
	return nil
}

// loadSiblings queues a string with those of its siblings that have not expired since the file was written.
func (l *Loader) loadSiblings(ctx context.Context, key Key, pieces iter.Seq2[rdb.Value, error]) error {
	var all version.Carried
	for v, err := range pieces { // there is one
		if err != nil {
			return err
		}
		all = v.WithoutExpired(l.Now().UnixMilli()).Siblings
	}
	for i := len(all) - 2; i >= 0 && l.hasPassed(all.Newest().Expiry); i-- {
		if kept := all[i]; kept.Kept { // it is what GET returns now
			all = append(slices.Delete(all.Older(), i, i+1), kept)
		}
	}
	if l.hasPassed(all.Newest().Expiry) && (len(all) == 1 || !l.servers.dynaring) { // else DGET still shows the others
		l.tally.countKey(expired)
		return nil
	}
	key.Expiry, key.Payload = all.Newest().Expiry, rdb.Append(nil, rdb.StringOf(all))
	return l.Put(ctx, key)
}

func (l *Loader) hasPassed(expiry int64) bool { return expiry != 0 && expiry <= l.Now().UnixMilli() }
