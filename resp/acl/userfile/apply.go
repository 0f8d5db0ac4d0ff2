package userfile

import (
	"bytes"
	"context"
	"time"

	"github.com/dynaring/dynaring/resp/acl"
	"github.com/dynaring/dynaring/resp/acl/login"
	"github.com/dynaring/dynaring/storage/wakeup"
)

// retryEvery is how often a node tries again what the cluster or its disk has refused.
const retryEvery = time.Second

// progress is what Run has done since the node's start.
type progress struct {
	recorded bool    // the history has had its chance to learn of the file
	latest   digest  // of the history, when the ACL file was last compared with it
	failure  string  // the last that was logged
	warnedOf warning // the last that was logged
}

type warning struct {
	file    digest
	problem Problem
}

// Run seeds the cluster's users or applies a changed file, and keeps the node's record current,
// until ctx ends.
func (l *Loader) Run(ctx context.Context) error {
	select {
	case <-l.table.Learnt():
	case <-ctx.Done():
		return nil
	}
	for p := new(progress); ; {
		var retry <-chan time.Time
		if file, _ := l.state(); file.digest != "" {
			err := l.exclusively(ctx, func() error { return l.reconcile(ctx, p) })
			if err != nil && ctx.Err() == nil && err.Error() != p.failure {
				p.failure = err.Error()
				l.warnOfFailure(err)
			}
			if err != nil || !p.recorded && l.table.Changed() { // the latter waits until the table is current
				retry = time.After(retryEvery)
			}
		}
		select {
		case <-retry:
		case <-l.woken:
		case <-l.table.Changes():
		case <-ctx.Done():
			return nil
		}
	}
}

func (l *Loader) warnOfFailure(err error) {
	if l.table.Changed() {
		l.log.Warn("cannot compare the file with the cluster's users yet", "err", err)
	} else {
		l.log.Warn("the users of the file hold only on this node until the cluster takes them", "err", err)
	}
}

// wake makes Run look again. It does not block.
func (l *Loader) wake() { wakeup.Signal(l.woken) }

// reconcile does what the file and the cluster's users call for now.
func (l *Loader) reconcile(ctx context.Context, p *progress) error {
	if err := l.saveRecord(); err != nil { // first, so that the next start knows what may have been applied
		return err
	}
	if file, _ := l.state(); !l.table.Changed() {
		if file.empty { // it must not use up the seed
			return nil
		}
		if err := l.table.Seed(ctx); err != nil {
			return err
		}
		l.log.Info("the cluster's users are seeded")
	}
	s := l.situation()
	if s.record.isDue() && s.file.digest == s.record.Started || !p.recorded && s.isUnrecorded() {
		if err := l.applyStart(ctx, s); err != nil {
			return err
		}
	}
	if _, state := l.table.Users(); state != login.Current { // they may agree only with an outdated table
		return l.saveRecord()
	}
	p.recorded = true
	l.followLatest(p)
	s, problem := l.review()
	if s.file.digest != s.record.Settled && s.agrees() {
		l.settle(s.file)
	}
	l.warnOfDifferences(s, problem, p)
	return l.saveRecord()
}

// followLatest notices that the ACL file has become the one that another node has applied. Else the
// next change here would seem to come from a node that never had that file.
func (l *Loader) followLatest(p *progress) {
	s := l.situation()
	if latest := s.history.latest(); latest != p.latest && latest != s.file.digest && s.file.source.File != "" {
		p.latest = latest
		if now, err := s.file.source.read(l.parser()); err == nil && now.digest == latest {
			l.settle(now)
		}
	}
}

// applyStart decides on the cluster's latest users, which this node's copy need not be.
func (l *Loader) applyStart(ctx context.Context, s situation) error {
	var after situation
	err := l.table.ChangeWithHistory(ctx, func(users *acl.Users, stored []byte) (*acl.Users, []byte) {
		s.users, s.history = users, decode[history](stored)
		if after = s.afterStart(); after.history.latest() == "" {
			return users, stored
		}
		return after.users, encode(after.history)
	})
	if err != nil {
		return err
	}
	if after.users != s.users {
		l.log.Info("the file has changed since the last start, and is applied to the cluster's users", "file", s.file.source.name())
	}
	if after.agrees() {
		l.setRecord(settledRecord(s.file))
	} else {
		s.record.Refused = true
		l.setRecord(s.record)
	}
	return nil
}

// situation returns the file as it was last read, beside this node's copy of the users.
func (l *Loader) situation() situation {
	file, r := l.state()
	users, stored := l.table.History()
	return situation{file, r, l.resumed, users, decode[history](stored), l.parser().Commands}
}

// review returns the situation and its problem. Before it reports one it reads the ACL file anew:
// the operator may have mended all copies, and run ACL LOAD at another node.
func (l *Loader) review() (situation, Problem) {
	s := l.situation()
	problem := s.problem()
	if problem == "" || s.file.source.File == "" {
		return s, problem
	}
	now := s
	var err error
	if now.file, err = s.file.source.read(l.parser()); err == nil && now.problem() == "" {
		return now, ""
	}
	return s, problem
}

// Problem returns why the users of this node's file are not in force, if anything is left to do.
func (l *Loader) Problem() Problem {
	file, _ := l.state()
	if _, state := l.table.Users(); file.digest == "" || !state.Learnt() || !l.table.Changed() {
		return ""
	}
	_, problem := l.review()
	return problem
}

// warnOfDifferences names the users that are not as the file says, once for each file and problem.
func (l *Loader) warnOfDifferences(s situation, problem Problem, p *progress) {
	last := p.warnedOf
	if p.warnedOf = (warning{s.file.digest, problem}); p.warnedOf == last || problem == "" && s.file.digest == last.file {
		return
	}
	names := s.differences()
	switch attrs := []any{"file", s.file.source.name(), "users", acl.ListNames(names)}; {
	case len(names) == 0:
	case problem == "":
		l.log.Info("the cluster's users have changed since this node's file was in force, and the cluster wins", attrs...)
	default:
		l.log.Warn("the file is not applied, and the cluster wins: "+string(problem)+
			". ACL LOAD replaces all users with the file's. If you are locked out, set --rescue-password", attrs...)
	}
}

// saveRecord stores the record, if it has changed.
func (l *Loader) saveRecord() error {
	_, r := l.state()
	row := encode(r)
	if bytes.Equal(row, l.savedRecord) {
		return nil
	}
	err := l.store.PutMeta(recordKey, row)
	if err == nil {
		l.savedRecord = row
	}
	return err
}
