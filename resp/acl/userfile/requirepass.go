package userfile

import (
	"context"
	"strings"
	"time"

	"github.com/dynaring/dynaring/resp/acl"
	"github.com/dynaring/dynaring/resp/acl/login"
)

// passwordRecordKey names the row of the node's passwordRecord.
const passwordRecordKey = "requirepass"

// datingTime is how long a node with a changed requirepass has to learn what the cluster did before
// that change. What it learns afterwards may have happened later.
const datingTime = 5 * time.Second

// PendingPassword returns this node's requirepass while the cluster has yet to take it, and else "".
// For that long it is one more password of the default user, at this node alone.
func (l *Loader) PendingPassword() string {
	s := l.situation()
	if s.requirePass.password != "" && s.passwordEffect() != keepPasswords {
		return s.requirePass.password
	}
	return ""
}

// IsUnsettled reports whether the cluster has yet to take this node's requirepass, or to get a member key.
func (l *Loader) IsUnsettled() bool {
	s := l.situation()
	return s.passwordEffect() != keepPasswords || l.needsMemberKey(s) && l.allConnected()
}

// PasswordIsIgnored reports whether the node was given a requirepass that the cluster has not taken.
func (l *Loader) PasswordIsIgnored() bool {
	s := l.situation()
	return s.requirePass.record.Ignored && !s.requirePass.isDue() && !s.hasPassword(s.requirePass.hash())
}

// SetPassword is CONFIG SET requirepass: it replaces all passwords of the cluster's default user. With
// "", that user needs none.
func (l *Loader) SetPassword(ctx context.Context, password string) error {
	l.warnOfNewline(password)
	_, err := l.change(ctx, func(s situation) (situation, error) {
		return s.withPasswords(requirePass{password: password}, nil), nil
	})
	return err
}

// ReloadPassword takes the node's requirepass as SIGHUP has read it. If the cluster does not answer,
// Run goes on trying.
func (l *Loader) ReloadPassword(ctx context.Context, password string) {
	l.mu.Lock()
	before := l.mu.requirePass.password
	if password != before {
		l.mu.requirePass.password = password
		l.mu.requirePass, l.mu.noticedAt = l.mu.requirePass.noticed(), time.Now()
	}
	l.mu.Unlock()
	if password == before {
		return
	}
	l.warnOfNewline(password)
	if _, state := l.table.Users(); state.Learnt() {
		_ = l.exclusively(ctx, func() error { return l.reconcilePassword(ctx) })
	}
	l.wake()
}

func (l *Loader) warnOfNewline(password string) {
	if strings.HasSuffix(password, "\n") || strings.HasSuffix(password, "\r") {
		l.log.Warn("requirepass ends with a newline, which is part of the password: clients have to send it too. " +
			"If it slipped in, as from echo without -n, set the password without it")
	}
}

// openPassword reads the node's record of requirepass, or begins one on a new disk.
func (l *Loader) openPassword() error {
	row, err := l.store.GetMeta(passwordRecordKey)
	if err != nil {
		return err
	}
	flag := l.situation().requirePass
	l.savedRows[passwordRecordKey], flag.record = row, decode[passwordRecord](row)
	switch {
	case !l.joining:
	case flag.record.Origin == fromRecord && flag.isDue(): // a copy, as for a fork: it may get a new password, but no old one
		flag.record = passwordRecord{Origin: fromRecord}
	default:
		flag.record = passwordRecord{Origin: fromNewDisk}
	}
	flag = flag.noticed()
	l.mu.Lock()
	l.mu.requirePass, l.mu.noticedAt = flag, time.Now()
	l.mu.Unlock()
	l.warnOfNewline(flag.password)
	if flag.isUndated { // the node may stop before it learns the users
		_ = l.saveRow(passwordRecordKey, encode(flag.record)) // a full disk must not stop it: Run tries again, and reports
	}
	return nil
}

// requirePassLocked returns the node's requirepass, which stays undated for datingTime at most.
func (l *Loader) requirePassLocked() requirePass {
	flag := l.mu.requirePass
	flag.isUndated = flag.isUndated && time.Since(l.mu.noticedAt) < datingTime
	return flag
}

// datePassword records which version of the cluster's passwords the node knows.
func (l *Loader) datePassword() error {
	if _, state := l.table.Users(); state == login.Current {
		s := l.situation()
		l.mu.Lock()
		s.requirePass = l.requirePassLocked() // a command or SIGHUP may have changed it meanwhile
		l.mu.requirePass = s.dated()
		l.mu.Unlock()
	}
	return l.saveRecords()
}

func (l *Loader) setPasswordRecord(r passwordRecord) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.requirePass.record = r
}

// reconcilePassword does what the node's requirepass and the cluster's users call for now.
func (l *Loader) reconcilePassword(ctx context.Context) error {
	if err := l.datePassword(); err != nil {
		return err
	}
	_, state := l.table.Users()
	switch s := l.situation(); {
	case s.passwordEffect() != keepPasswords:
		if _, err := l.change(ctx, func(s situation) (situation, error) { return s, nil }); err != nil {
			return err
		}
	case state == login.Current: // an outdated table may have a password that the latest has lost
		l.settlePassword(s, s.afterRequirePass())
	}
	return l.datePassword()
}

// settlePassword records and logs what has become of the node's requirepass.
func (l *Loader) settlePassword(before, after situation) {
	flag := after.requirePass
	if after.users != before.users {
		l.log.Info("requirepass is now the password of the user default at all nodes", "passwords", len(after.users.Default().Passwords()))
	}
	if flag.record == before.requirePass.record {
		return
	}
	l.setPasswordRecord(flag.record)
	l.wake()
	switch {
	case flag.record.Ignored && after.isOverruled():
		l.log.Warn("requirepass is not applied, because the ACL file gives the user default other passwords, and wins as in Redis: " +
			"remove requirepass, or add it to that user in the file")
	case flag.record.Ignored:
		l.log.Warn("requirepass is not applied, because it may be older than the cluster's password, which applies at this node too: " +
			"give the node the current password. If you are locked out, set --rescue-password")
	case flag.password == "" && before.requirePass.record.Last != "" && !after.users.Default().NoPassword():
		l.log.Warn(`requirepass has been removed, and the cluster keeps its password: to let everybody in, send CONFIG SET requirepass ""`)
	}
}

// Users returns the cluster's users, and what this node knows of them.
func (l *Loader) Users() (*acl.Users, login.State) { return l.table.Users() }

// ChangeUsers changes the cluster's users for a command. The command sees the node's requirepass as
// one of their passwords, even if it comes right after the start.
func (l *Loader) ChangeUsers(ctx context.Context, change func(*acl.Users) (*acl.Users, error)) error {
	_, err := l.change(ctx, func(s situation) (_ situation, err error) {
		s.users, err = change(s.users)
		return s, err
	})
	return err
}
