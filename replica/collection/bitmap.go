package collection

import (
	"encoding/binary"

	"github.com/dynaring/dynaring/replica/cache"
	"github.com/dynaring/dynaring/storage/version"
)

// This file loads a bitmap. Its readers take it for a string, so it is loaded by bytes, and like any string without
// a limit. The pages go straight from their rows into one slice, which is cached as the runs of walk.go are.

// maxReadLag bounds, in ms, how much earlier a command's time is than that of its load. A leader reads its clock first.
const maxReadLag = 60_000

// planForPages is planFor for a key that is paged, and for a projection that names a page.
func planForPages(p *version.Projection) plan {
	switch {
	case p.IsWhole():
		return joinAll
	case p.Kind == version.Bitmap && p.Counted:
		return byBytes
	case len(p.Names) > 0:
		return byName
	case !p.Blind && (p.Head || p.Bytes != nil):
		return byBytes
	}
	return headOnly // the command is one for another type
}

// loadPages returns the head with the bytes that p selects, or with the page that it names and the last one.
func (l *Loader) loadPages(p *version.Projection) (version.Head, error) {
	now := l.Now
	if _, ok := l.Head.Pages(now); !ok { // it may have expired only just
		now -= maxReadLag
	}
	last, err := l.lastPage(now)
	if err != nil {
		return version.Head{}, err
	}
	if len(p.Names) > 0 {
		return l.LoadFields(version.Sorted(append(p.Fields(), last...)))
	}
	pages, ok := l.Head.With(last).Pages(now)
	if !ok {
		return l.Head, nil
	}
	found := version.Substring{Length: pages.Len()}
	if from, to := p.Bytes.Of(found.Length); from < to {
		found.Offset = from
		found.Bytes, err = l.cachedJoin(pages, from, to)
	}
	return l.Head.WithResult(&version.QueryResult{Substring: found}), err
}

// lastPage returns the last page that the bitmap shows at a Unix time in ms, or none. It tells the length.
func (l *Loader) lastPage(now int64) ([]version.Field, error) {
	if _, ok := l.Head.Pages(now); !ok {
		return nil, nil
	}
	from, to := version.Bitmap.ElementPositions()
	return l.walkFields(stretch{from: l.rowAt(from), to: l.rowAt(to), back: true, onlyVisible: true, expected: 1}, nil, upTo(1))
}

// cachedJoin is join through the cache. Nobody changes the bytes, so lanes share them with readers.
func (l *Loader) cachedJoin(pages version.Pages, from, to int) ([]byte, error) {
	if l.Joins == nil || l.Knobs.NoRuns || pages.HasUnions() { // the digest does not tell whether those have expired
		return l.join(pages, from, to)
	}
	key, state := l.Joins.Key(joinName(l.Row, from, to)), l.Head.Digest()
	if run := l.Joins.Run(key, state); run != nil {
		return run.Joined, nil
	}
	joined, err := l.join(pages, from, to)
	if err == nil && l.Joins.NoteWalk(key, state) && isUnchanged(l.Joins, l.Row, l.Head) {
		l.Joins.FillRun(key, &cache.Run{State: state, Joined: joined})
	}
	return joined, err
}

// joinName returns the name in the cache of a key's bytes [from, to). No row and no stretch begins as it does.
func joinName(row []byte, from, to int) []byte {
	return append(binary.AppendUvarint(binary.AppendUvarint([]byte{0, 2}, uint64(from)), uint64(to)), row...)
}

// join reads the bytes [from, to) from the rows of their pages.
func (l *Loader) join(pages version.Pages, from, to int) (joined []byte, err error) {
	if l.memoryOnly { // before the bytes are allocated
		return nil, errNotInMemory
	}
	first, end := l.rowAt(version.PagePosition(from)), l.rowAt(append(version.PagePosition(to-1), 0))
	joined = pages.Join(from, to, func(yield func(*version.Field) bool) {
		var page version.Field
		err = l.walk(first, end, false, func(row, value []byte, damaged error) (_ bool, err error) {
			page, err = decodeInPlace(row, value, damaged)
			return err == nil && yield(&page), err
		})
	})
	return joined, err
}
