package register

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"

	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/mesh"
	"github.com/dynaring/dynaring/ring/paxos"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/wakeup"
)

// Options configure a [Register].
type Options struct {
	Name string // in the keys of its rows
	Kind uint8  // of its requests
	// Joining: the data directory is new or a stale copy, so what it holds says nothing about
	// the cluster.
	Joining bool
	// OnChange is called, with no lock held, after the result of Copy has changed.
	OnChange func()
	// Replacement returns the data to go on with if no member has an undamaged copy; nil: none.
	Replacement func() []byte

	Store  *storage.Store
	Mesh   *mesh.Mesh
	Logger *slog.Logger
}

// Register is this node's part of a replicated register.
type Register struct {
	opt   Options
	actor uint64

	mu       sync.Mutex
	acceptor paxos.Acceptor // may be ahead of the disk
	survey   paxos.Survey   // nil once it is complete
	informed paxos.Survey   // those in survey that go by their value
	hasHeard bool           // see Copy

	saving chan struct{}  // a mutex for stored, held across a disk write
	stored paxos.Acceptor // what the disk holds

	proposing chan struct{} // a mutex that keeps this node's rounds from competing
	voted     chan struct{} // tells Run that the acceptor may need a round
}

// Open loads a register from disk.
func Open(o Options) (*Register, error) {
	r := &Register{
		opt: o, actor: o.Store.Actor().ID, survey: paxos.Survey{}, informed: paxos.Survey{},
		saving: make(chan struct{}, 1), proposing: make(chan struct{}, 1), voted: make(chan struct{}, 1),
	}
	var rows paxos.Rows
	var err error
	for i := range rows {
		if rows[i], err = o.Store.GetMeta(r.rowKey(i)); err != nil {
			return nil, err
		}
	}
	if r.acceptor, err = paxos.DecodeAcceptor(rows); err != nil {
		o.Logger.Warn("a replicated register in the data directory is damaged: it will be fetched from the other nodes", "register", o.Name)
	} else {
		r.stored = r.acceptor
	}
	r.acceptor.Uninformed = r.acceptor.Uninformed || o.Joining
	return r, r.save()
}

func (r *Register) rowKey(i int) string { return fmt.Sprintf("register/%s/%d", r.opt.Name, i) }

// Copy is what a node knows of a register.
type Copy struct {
	paxos.Value // the latest that is known to be chosen
	// Uninformed: the value must not be used, because the node has yet to hear from the cluster.
	Uninformed bool
	// HasHeard: since its start, an uninformed node has caught up with an informed one. The value then includes
	// every change that all members had at that time.
	HasHeard bool
	// Surveyed: the value includes every change that was acknowledged before the node's start.
	Surveyed bool
}

// Copy returns what this node knows now.
func (r *Register) Copy() Copy {
	r.mu.Lock()
	defer r.mu.Unlock()
	return Copy{r.acceptor.Chosen, r.acceptor.Uninformed, r.hasHeard, r.survey == nil}
}

// Settled reports whether this node knows of no round that has yet to run.
func (r *Register) Settled() bool { return !r.needsRound() }

func (r *Register) snapshot() paxos.Acceptor {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.acceptor
}

// update changes the acceptor in memory, and reports whether it has learnt something. A chosen
// value holds at once, even if the disk hangs.
func (r *Register) update(change func(*paxos.Acceptor)) (learnt bool) {
	r.mu.Lock()
	before, surveying, hadHeard := r.acceptor, r.survey != nil, r.hasHeard
	change(&r.acceptor)
	r.checkSurvey()
	after, surveyEnded, heard := r.acceptor, surveying && r.survey == nil, r.hasHeard != hadHeard
	r.mu.Unlock()
	learnt = before.Chosen.Stamp() != after.Chosen.Stamp() || before.Uninformed != after.Uninformed || surveyEnded || heard
	if learnt {
		r.opt.OnChange()
	}
	if learnt || before.Accepted != after.Accepted {
		wakeup.Signal(r.voted)
	}
	return learnt
}

// hear notes that the acceptor has been compared with that of a node which has a value with some stamp. mu is held.
func (r *Register) hear(theirs paxos.Stamp, isInformed bool) {
	if isInformed && r.acceptor.Uninformed && !r.acceptor.Chosen.Stamp().Before(theirs) {
		r.hasHeard = true
	}
}

// checkSurvey ends the survey if it is complete, this node's own votes included. mu is held.
func (r *Register) checkSurvey() {
	if r.survey == nil {
		return
	}
	a := &r.acceptor
	r.survey.Add(a.Answer(r.actor, a.NewRequest(paxos.Learn)))
	if v := r.opt.Mesh.View(); r.survey.IsComplete(viewMembership(v), a.Chosen.Voters) {
		r.survey, a.Uninformed = nil, false
	} else if a.Uninformed && isInformedBySite(v, r.actor, r.survey, r.informed) {
		a.Uninformed = false
	}
}

// Sync returns when the value that Copy has returned, or a later one, is on disk.
func (r *Register) Sync() error { return r.save() }

// save returns when the acceptor as it is now, or a later state of it, is on disk.
func (r *Register) save() error {
	r.saving <- struct{}{}
	defer func() { <-r.saving }()
	a := r.snapshot()
	rows := a.ChangedRows(&r.stored)
	if !slices.ContainsFunc(rows[:], func(row []byte) bool { return row != nil }) {
		return nil
	}
	b := r.opt.Store.NewBatch()
	b.MarkFreesSpace() // allowed on a full disk: the rows replace others
	for i, row := range rows {
		if row != nil {
			b.SetMeta(r.rowKey(i), row)
		}
	}
	c, err := r.opt.Store.Apply(b, true)
	if err == nil {
		err = c.Wait()
	}
	if err == nil {
		r.stored = a
	}
	return err
}

// saveLearnt saves the acceptor where no vote depends on that. After a failure the next save
// includes what was missed.
func (r *Register) saveLearnt() {
	if err := r.save(); err != nil && !errors.Is(err, storage.ErrClosed) {
		r.opt.Logger.Debug("cannot store a replicated register", "register", r.opt.Name, "err", err)
	}
}

// Run keeps the register current, until ctx ends. The node must be a member.
func (r *Register) Run(ctx context.Context) error {
	founder := r.IsFounder()
	r.update(func(a *paxos.Acceptor) { a.Uninformed = a.Uninformed && !founder }) // a single node's survey ends here
	r.saveLearnt()
	var pulls sync.WaitGroup
	defer pulls.Wait()
	pulls.Go(func() { r.opt.Mesh.PullPeriodically(ctx, pullEvery, r.pullFrom) })
	r.runNeededRounds(ctx)
	return nil
}

// IsFounder reports whether this data directory was the first to join the cluster, and is
// undamaged. It then needs no other node to inform it.
func (r *Register) IsFounder() bool {
	events := r.opt.Mesh.View().History.Events()
	first := slices.IndexFunc(events, func(e ring.Event) bool { return e.Kind == ring.Join })
	return first >= 0 && events[first].Actor == r.actor && !r.snapshot().Amnesiac
}
