package collection

import (
	"slices"

	"github.com/dynaring/dynaring/storage/version"
)

// This file loads the pages of a bitmap. Its readers take it for a string, so it is loaded by bytes, and like any
// string without a limit.

// planForPages is planFor for a key that is paged, and for a projection that names a page.
func planForPages(p *version.Projection) plan {
	switch {
	case p.IsWhole():
		return joinAll
	case len(p.Names) > 0 && !p.Counted:
		return byName
	case !p.Blind && (p.Head || p.Bytes != nil || p.Kind == version.Bitmap):
		return byBytes
	}
	return headOnly // the command is one for another type
}

// loadPages returns the head with the pages that p selects, and with the last page, which tells the length.
func (l *Loader) loadPages(p *version.Projection) (version.Head, error) {
	l.held = heldBytes{}
	last, err := l.lastPage()
	switch {
	case err != nil:
		return version.Head{}, err
	case len(p.Names) > 0:
		return l.LoadFields(version.Sorted(append(p.Fields(), last...)))
	case len(last) == 0:
		return l.Head, nil
	}
	pages, _ := l.Head.With(last).Pages(l.Now)
	from, to := p.BytesOf(pages.Len())
	var found []version.Field
	if from < to {
		end := append(version.PagePosition(to-1), 0)
		selected := stretch{from: l.rowAt(version.PagePosition(from)), to: l.rowAt(end), expected: min(l.Head.NumElements(), 2+(to-from)/version.BitmapPageBytes)}
		if found, err = l.walkFields(selected, nil, upTo(0)); err != nil {
			return version.Head{}, err
		}
	}
	return l.Head.With(version.Sorted(slices.Concat(found, last))).WithResult(&version.QueryResult{JoinedBytes: to - from}), nil
}

// lastPage returns the last page that the bitmap shows, or none.
func (l *Loader) lastPage() ([]version.Field, error) {
	if _, ok := l.Head.Pages(l.Now); !ok {
		return nil, nil
	}
	from, to := version.Bitmap.ElementPositions()
	return l.walkFields(stretch{from: l.rowAt(from), to: l.rowAt(to), back: true, onlyVisible: true, expected: 1}, nil, upTo(1))
}
