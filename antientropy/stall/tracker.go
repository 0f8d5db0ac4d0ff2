package stall

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/dynaring/dynaring/storage/wakeup"
)

const (
	// After is how long an item may fail before its job is stalled.
	After = time.Minute
	// minAttempts keeps two chance failures of a long transfer from counting as a stall.
	minAttempts = 3
	// forgetAfter is how long an item is kept that is not attempted any more.
	forgetAfter = time.Hour
	// checkEvery is how soon the beginning and the end of a stall are logged, and remindEvery how often it is logged again.
	checkEvery  = 5 * time.Second
	remindEvery = 10 * time.Minute
	// maxErrorLen bounds the characters of [Stall.Error].
	maxErrorLen = 400
)

// Stall is a stalled job. Nodes send it to each other, so the JSON keys are part of the protocol.
type Stall struct {
	Work  Work
	Job   string
	For   time.Duration
	Error string // the last one, in one line
	// WaitsFor are the members that are not up, if nothing else is wrong.
	WaitsFor []string `json:",omitempty"`
}

// Tracker has the failing items of all jobs of a node.
type Tracker struct {
	isUp func(member string) bool
	log  *slog.Logger

	mu   sync.Mutex
	jobs map[Job]failures
}

// NewTracker returns a Tracker that logs nothing before Run. isUp must not block.
func NewTracker(isUp func(member string) bool, log *slog.Logger) *Tracker {
	return &Tracker{isUp: isUp, log: log, jobs: map[Job]failures{}}
}

// Job returns the job of a name, which is the subject of a sentence, as in "hinted handoff to n2".
// The jobs of a nil Tracker record nothing.
func (t *Tracker) Job(work Work, name string) Job { return Job{t, work, name} }

// Stalls returns the stalled jobs, sorted by name. Each is described by the item that has failed
// longest, but an error comes before a wait for members.
func (t *Tracker) Stalls() (all []Stall) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for job, items := range t.jobs {
		maps.DeleteFunc(items, func(_ any, f *failure) bool { return t.isObsolete(f) })
		if len(items) == 0 {
			delete(t.jobs, job)
		}
		stalled := slices.DeleteFunc(slices.Collect(maps.Values(items)), func(f *failure) bool { return !f.isStalled() })
		if len(stalled) == 0 {
			continue
		}
		f := slices.MinFunc(stalled, func(a, b *failure) int {
			return cmp.Or(len(awaitedMembers(a.err))-len(awaitedMembers(b.err)), a.first.Compare(b.first))
		})
		all = append(all, Stall{
			Work: job.work, Job: job.name, For: time.Since(f.first).Round(time.Second),
			Error:    fmt.Sprintf("%.*s", maxErrorLen, strings.ReplaceAll(f.err.Error(), "\n", "; ")),
			WaitsFor: slices.Compact(slices.Sorted(slices.Values(awaitedMembers(f.err)))),
		})
	}
	slices.SortFunc(all, func(a, b Stall) int { return cmp.Compare(a.Job, b.Job) })
	return all
}

// isObsolete reports whether a failure says nothing about the present: it is old, or a member that it
// waited for is back.
func (t *Tracker) isObsolete(f *failure) bool {
	return !f.blocked && time.Since(f.last) >= forgetAfter || slices.ContainsFunc(awaitedMembers(f.err), t.isUp)
}

// Run logs stalls until ctx ends.
func (t *Tracker) Run(ctx context.Context) error {
	logged := map[string]time.Time{}
	for wakeup.Sleep(ctx, checkEvery) == nil {
		stalls := t.Stalls()
		for _, s := range stalls {
			if time.Since(logged[s.Job]) >= remindEvery {
				logged[s.Job] = time.Now()
				t.log.Warn("background work is stalled: dynaring cluster status says what to do", "job", s.Job, "for", s.For, "err", s.Error)
			}
		}
		for job := range logged {
			if !slices.ContainsFunc(stalls, func(s Stall) bool { return s.Job == job }) {
				delete(logged, job)
				t.log.Info("background work is no longer stalled", "job", job)
			}
		}
	}
	return nil
}
