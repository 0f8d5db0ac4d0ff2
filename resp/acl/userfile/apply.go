package userfile

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/dynaring/dynaring/resp/acl"
	"github.com/dynaring/dynaring/resp/acl/login"
	"github.com/dynaring/dynaring/storage/wakeup"
)

// retryEvery is how often a node tries again what the cluster or its disk has refused.
const retryEvery = time.Second

// connectedPoll is how often a node looks whether all members are connected, while it waits for that.
const connectedPoll = 100 * time.Millisecond

// progress is what Run has done since the node's start.
type progress struct {
	recorded bool    // the history has had its chance to learn of the file
	latest   digest  // of the history, when the ACL file was last compared with it
	failure  string  // the last that was logged
	warnedOf warning // the last that was logged

	revokesRequirePass bool // the file would, and the log has said so
}

type warning struct {
	file    digest
	problem Problem
}

// ErrRefused ends Run: a node must not serve on as if an edited file were in force.
var ErrRefused = errors.New("the ACL file has changed, and is not applied")

// Run seeds the cluster's users, applies a changed file or requirepass, and keeps the node's records
// current, until ctx ends. It fails only with [ErrRefused].
func (l *Loader) Run(ctx context.Context) error {
	select {
	case <-l.table.Learnt():
	case <-ctx.Done():
		return nil
	}
	for p := new(progress); ; {
		err := l.exclusively(ctx, func() error { return l.reconcile(ctx, p) })
		switch {
		case errors.Is(err, ErrRefused):
			return err
		case err != nil && ctx.Err() == nil && err.Error() != p.failure:
			p.failure = err.Error()
			l.log.Warn("cannot compare requirepass and the ACL file with the cluster's users yet", "err", err)
		}
		var retry <-chan time.Time
		if file, _ := l.state(); err != nil || file.digest != "" && !p.recorded && l.table.Changed() { // the latter waits until the table is current
			retry = time.After(retryEvery)
		} else if l.needsMemberKey(l.situation()) {
			retry = time.After(connectedPoll)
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

// wake makes Run look again. It does not block.
func (l *Loader) wake() { wakeup.Signal(l.woken) }

// reconcile does what the node's settings and the cluster's users call for now.
func (l *Loader) reconcile(ctx context.Context, p *progress) error {
	if err := l.saveRecords(); err != nil { // first, so that the next start knows what may have been applied
		return err
	}
	if err := l.reconcilePassword(ctx); err != nil {
		return err
	}
	if file, _ := l.state(); file.digest != "" {
		if err := l.reconcileFile(ctx, p); err != nil {
			return err
		}
	}
	return l.reconcileMemberKey(ctx)
}

func (l *Loader) reconcileFile(ctx context.Context, p *progress) error {
	if file, _ := l.state(); !l.table.Changed() {
		if file.empty { // it must not use up the seed
			return nil
		}
		if err := l.table.Seed(ctx); err != nil {
			return err
		}
		l.log.Info("the cluster's users are seeded")
	}
	s := l.fileSituation()
	isDue := s.record.isDue() || s.isFirst() && s.refusal() == ""
	if isDue && s.file.digest == s.record.Started || !p.recorded && s.isUnrecorded() {
		if err := l.applyStart(ctx, s.file); err != nil {
			return err
		}
	}
	if _, state := l.table.Users(); state != login.Current { // they may agree only with an outdated table
		return l.saveRecords()
	}
	p.recorded = true
	l.followLatest(p)
	s, problem := l.review()
	if s.file.digest != s.record.Settled && s.agrees() {
		l.settle(s.file)
	}
	l.warnOfDifferences(s, problem, p)
	l.warnOfRevocation(s, p)
	return l.saveRecords()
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
func (l *Loader) applyStart(ctx context.Context, file content) error {
	var before situation
	after, err := l.change(ctx, func(s situation) (situation, error) {
		s.file = file
		before = s
		return s.afterStart(), nil
	})
	if err != nil {
		return err
	}
	if after.users != before.users {
		l.log.Info("the file has changed since the last start, and is applied to the cluster's users", "file", file.source.name())
	}
	switch {
	case after.agrees():
		l.setRecord(settledRecord(file))
	case after.record.isDue():
		return fmt.Errorf("%w: %s: %s. It differs in the users %s. Correct it, or start with the previous file, then put this one in its place and run ACL LOAD",
			ErrRefused, file.source.name(), after.refusal(), acl.ListNames(after.differences()))
	}
	return nil
}

// change changes the cluster's latest users and their history, and returns the outcome. The node's
// requirepass has its effect first, and again if a file no longer overrules it, so that the cluster
// is not open in between. do may be called several times.
func (l *Loader) change(ctx context.Context, do func(situation) (situation, error)) (after situation, err error) {
	var before, guarded situation
	err = l.table.ChangeWithHistory(ctx, func(users *acl.Users, stored []byte) (_ *acl.Users, _ []byte, err error) {
		before = l.fileSituation()
		before.users, before.history = users, decode[history](stored)
		guarded = l.guard(before)
		if after, err = do(guarded); err != nil {
			return nil, nil, err
		}
		after = l.guard(after)
		had, has := users.Default().Passwords(), after.users.Default().Passwords()
		if !slices.Equal(had, has) {
			after.history.Passwords = after.history.Passwords.afterChange(had, has)
		}
		if h := after.history; h.latest() != "" || len(h.Passwords.Seen) > 0 || h.Passwords.Version > 0 || h.MemberKey != "" {
			stored = encode(after.history)
		}
		return after.users, stored, nil
	})
	if err == nil {
		l.settlePassword(before, guarded)
	}
	return after, err
}

// guard returns the situation once the node's requirepass has had its effect.
func (l *Loader) guard(s situation) situation {
	if s.passwordEffect() != keepPasswords {
		return s.afterRequirePass()
	}
	return s
}

// situation returns the node's settings as they were last read, beside this node's copy of the users.
// Each login calls it.
func (l *Loader) situation() situation {
	users, stored := l.table.History()
	l.mu.Lock()
	defer l.mu.Unlock()
	if !bytes.Equal(stored, l.mu.stored) {
		l.mu.stored, l.mu.history = stored, decode[history](stored)
	}
	return situation{file: l.mu.file, record: l.mu.record, resumed: l.resumed, requirePass: l.requirePassLocked(), users: users, history: l.mu.history}
}

// fileSituation is situation with the server's commands, by which users are compared.
func (l *Loader) fileSituation() situation {
	s := l.situation()
	s.commands = l.parser().Commands
	return s
}

// review returns the situation and its problem. Before it reports one it reads the ACL file anew:
// the operator may have mended all copies, and run ACL LOAD at another node.
func (l *Loader) review() (situation, Problem) {
	s := l.fileSituation()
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

// warnOfRevocation tells of a requirepass that is valid although the file does not list it, as after an upgrade.
func (l *Loader) warnOfRevocation(s situation, p *progress) {
	revokes := s.fileRevokesRequirePass()
	if revokes && !p.revokesRequirePass {
		l.log.Warn("requirepass is valid only until the ACL file is next applied, because that does not list it for the user default: "+
			"add it there, or move its clients", "file", s.file.source.name())
	}
	p.revokesRequirePass = revokes
}

// saveRecords stores the records that have changed.
func (l *Loader) saveRecords() error {
	s := l.situation()
	if s.file.digest != "" {
		if err := l.saveRow(recordKey, encode(s.record)); err != nil {
			return err
		}
	}
	if s.requirePass.record.Origin == fromUpgrade {
		return l.saveRow(passwordRecordKey, nil)
	}
	return l.saveRow(passwordRecordKey, encode(s.requirePass.record))
}

func (l *Loader) saveRow(key string, row []byte) error {
	if bytes.Equal(row, l.savedRows[key]) {
		return nil
	}
	err := l.store.PutMeta(key, row)
	if err == nil {
		l.savedRows[key] = row
	}
	return err
}
