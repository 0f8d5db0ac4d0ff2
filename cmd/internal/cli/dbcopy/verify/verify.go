package verify

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/job"
	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/keys"
	"github.com/dynaring/dynaring/cmd/internal/cli/progress"
)

const (
	// maxSuspects bounds the keys that wait to be compared again. If as many still differ after a
	// recheck, further ones are only counted.
	maxSuspects = 100_000
	// rechecks is how often a suspect is compared again before it is reported.
	rechecks = 3
)

// Difference is a key that was not seen equal.
type Difference struct {
	DB     int
	Name   string
	Reason string
	// Changing means that the key was written to between its comparisons, so that the target may
	// only be behind.
	Changing bool
}

// Result is the state of a comparison.
type Result struct {
	Compared    int64        // keys of the source
	Differences []Difference // by database and name
	Unnamed     int64        // further keys that differ, beyond maxSuspects
	Libraries   bool         // the function libraries differ
}

// Count returns the number of differences.
func (r *Result) Count() int64 {
	n := int64(len(r.Differences)) + r.Unnamed
	if r.Libraries {
		n++
	}
	return n
}

// Comparison compares the ends of a job. It is not safe for concurrent use.
type Comparison struct {
	ends      *keys.Ends
	libraries bool // they are compared too
	status    *job.Status
	catchUp   func(context.Context) error

	suspects          map[key]*suspect
	compared, unnamed int64
	slowest           time.Duration // the longest that reading a page has taken
}

type key struct {
	db   int
	name string
}

type suspect struct {
	Difference
	source fingerprint // at the last comparison
}

// New returns a Comparison that calls catchUp before it compares a key again, so that the target
// can get the writes that are on their way.
func New(j *job.Job, catchUp func(context.Context) error) *Comparison {
	return &Comparison{ends: keys.NewEnds(j), libraries: j.CopiesLibraries(), status: j.Status, catchUp: catchUp}
}

// CompareAll compares every key once. It starts again after a lost connection.
func (c *Comparison) CompareAll(ctx context.Context) error {
	return c.ends.Run(ctx, func(source, target *keys.Reader) error {
		c.suspects, c.compared, c.unnamed = make(map[key]*suspect), 0, 0
		total, err := source.CountAll(ctx)
		if err != nil {
			return err
		}
		c.status.Meter().Begin("comparing", progress.Keys)
		c.status.Meter().SetTotal(total)
		for page, err := range source.Scan(ctx) {
			if err == nil {
				err = c.compareNewPage(ctx, source, target, page)
			}
			if err != nil {
				return err
			}
			c.compared += int64(len(page.Names))
			c.status.Meter().Set(c.compared)
		}
		return c.findExtraKeys(ctx, source, target)
	})
}

// findExtraKeys looks for keys that only the target has.
func (c *Comparison) findExtraKeys(ctx context.Context, source, target *keys.Reader) error {
	c.status.Meter().Begin("looking for extra keys", progress.Keys)
	c.status.Meter().SetTotal(c.compared)
	for page, err := range target.Scan(ctx) {
		c.status.Meter().Add(int64(len(page.Names)))
		if err == nil {
			_, page.Names, err = source.Partition(ctx, page)
		}
		if err == nil {
			err = c.compareNewPage(ctx, source, target, page)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// compareNewPage makes room for more suspects when it is needed, as long as that helps.
func (c *Comparison) compareNewPage(ctx context.Context, source, target *keys.Reader, page keys.Page) error {
	if len(c.suspects)+len(page.Names) > maxSuspects && c.unnamed == 0 {
		if err := c.recheckSuspects(ctx, source, target); err != nil {
			return err
		}
	}
	return c.comparePage(ctx, source, target, page)
}

func (c *Comparison) comparePage(ctx context.Context, source, target *keys.Reader, page keys.Page) error {
	var inSource, inTarget []fingerprint
	var both errgroup.Group
	// A field that expires before both ends have been read would be found at only one of them.
	began := time.Now()
	horizon := began.Add(expiryTolerance + 2*c.slowest).UnixMilli()
	s := scope{horizon: horizon, allSiblings: source.ShowsSiblings() && target.ShowsSiblings()}
	both.Go(func() (err error) { inSource, err = readFingerprints(ctx, source, page, s); return err })
	both.Go(func() (err error) { inTarget, err = readFingerprints(ctx, target, page, s); return err })
	if err := both.Wait(); err != nil {
		return err
	}
	c.slowest = max(c.slowest, time.Since(began))
	tolerance := expiryTolerance
	if source.HasExactExpiries() && target.HasExactExpiries() {
		tolerance = 0
	}
	for i, name := range page.Names {
		c.record(key{page.DB, name}, inSource[i], inTarget[i], tolerance)
	}
	return nil
}

func (c *Comparison) record(k key, source, target fingerprint, tolerance time.Duration) {
	reason := describeDifference(source, target, tolerance)
	switch known := c.suspects[k]; {
	case reason == "":
		delete(c.suspects, k)
	case known != nil:
		written := source != known.source && describeDifference(source, known.source, tolerance) != ""
		known.Reason, known.Changing, known.source = reason, known.Changing || written, source
	case len(c.suspects) < maxSuspects:
		c.suspects[k] = &suspect{Difference{DB: k.db, Name: k.name, Reason: reason}, source}
	default:
		c.unnamed++
	}
}

// Recheck compares the suspects of CompareAll again, and the function libraries. It may be called
// repeatedly.
func (c *Comparison) Recheck(ctx context.Context) (*Result, error) {
	result := &Result{Compared: c.compared, Unnamed: c.unnamed}
	err := c.ends.Run(ctx, func(source, target *keys.Reader) (err error) {
		if err := c.recheckSuspects(ctx, source, target); err != nil {
			return err
		}
		result.Libraries, err = c.compareLibraries(ctx, source, target)
		return err
	})
	for _, s := range c.suspects {
		result.Differences = append(result.Differences, s.Difference)
	}
	slices.SortFunc(result.Differences, func(a, b Difference) int { return cmp.Or(a.DB-b.DB, cmp.Compare(a.Name, b.Name)) })
	return result, err
}

func (c *Comparison) recheckSuspects(ctx context.Context, source, target *keys.Reader) error {
	for round := 0; round < rechecks && len(c.suspects) > 0; round++ {
		if err := c.catchUp(ctx); err != nil {
			return err
		}
		for _, page := range c.pagesOfSuspects() {
			if err := c.comparePage(ctx, source, target, page); err != nil {
				return err
			}
		}
		if round == 0 { // only the writes between the rechecks tell of a writer
			for _, s := range c.suspects {
				s.Changing = false
			}
		}
	}
	return nil
}

func (c *Comparison) pagesOfSuspects() (pages []keys.Page) {
	names := make(map[int][]string)
	for k := range c.suspects {
		names[k.db] = append(names[k.db], k.name)
	}
	for db, all := range names {
		for chunk := range slices.Chunk(all, keys.PageSize) {
			pages = append(pages, keys.Page{DB: db, Names: chunk})
		}
	}
	return pages
}

func (c *Comparison) compareLibraries(ctx context.Context, source, target *keys.Reader) (differ bool, err error) {
	if !c.libraries {
		return false, nil
	}
	inSource, err := source.Libraries(ctx)
	var inTarget []string
	if err == nil {
		inTarget, err = target.Libraries(ctx)
	}
	if errors.Is(err, keys.ErrHiddenLibraries) {
		c.status.Notef("function libraries are NOT compared: %v", err)
		return true, nil
	}
	return !slices.Equal(inSource, inTarget), err
}
