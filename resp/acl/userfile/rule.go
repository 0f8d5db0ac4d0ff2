package userfile

import (
	"cmp"
	"slices"

	"github.com/dynaring/dynaring/resp/acl"
)

// Problem says why the users of a node's file are not in force; "": nothing is left to do.
type Problem string

// Due is the one problem that a node solves by itself.
const Due Problem = "it has changed, and is applied as soon as a majority answers"

const (
	notStarted    Problem = "it has changed since the node's start"
	noUsers       Problem = "it defines no users"
	opensDefault  Problem = "it would let everybody in, because it gives the user default no password"
	appliedBefore Problem = "it was applied before and has been replaced since, so it may bring back old passwords"
	overridden    Problem = "another node has applied a different file, which may be older"
	ageUnknown    Problem = "it may be older than the cluster's users, as after an upgrade or on a new disk"
)

// situation is a node's file and requirepass beside the cluster's users.
type situation struct {
	file    content
	record  record
	resumed bool // the file was already due at an earlier start

	requirePass requirePass

	users    *acl.Users
	history  history
	commands *acl.Catalog
}

// isCommanded reports whether the users are not known to be as a file has left them.
func (s situation) isCommanded() bool {
	return cmp.Or(s.history.Table, digestOf(acl.Initial())) != digestOf(s.users)
}

// differences returns the users that are not as the file says. Lines of the configuration may stand
// beside users that commands have made, and then speak only of those that they name, or have named.
func (s situation) differences() []string {
	names := s.commands.Differences(s.fileUsers(), s.users)
	if s.file.source.File != "" || !s.isCommanded() {
		return names
	}
	named := slices.Concat(s.file.source.namesInLines(), s.record.Names)
	return slices.DeleteFunc(names, func(name string) bool { return !slices.Contains(named, name) })
}

// agrees reports whether the file asks for nothing that the cluster has not done.
func (s situation) agrees() bool {
	return s.file.digest == s.history.latest() || s.file.empty && s.record.Settled == "" || len(s.differences()) == 0
}

// isFirst reports whether neither a file nor a command has made users, so that the file can bring
// nothing back.
func (s situation) isFirst() bool { return s.history.latest() == "" && !s.isCommanded() }

// refusal returns why a start does not apply the file, though it has changed; "" if it does. A node
// that had the latest file may go back to an earlier one: that is a rollback.
func (s situation) refusal() Problem {
	hadLatest := s.history.latest() == s.record.Settled
	switch {
	case s.file.empty:
		return noUsers
	case isOpen(s.fileUsers().Default()) && !isOpen(s.users.Default()):
		return opensDefault
	case s.isFirst():
		return ""
	case slices.Contains(s.history.Applied, s.file.digest) && (!s.record.isDue() || !hadLatest || s.resumed):
		return appliedBefore
	case !s.record.isDue(), s.resumed && !hadLatest:
		return ageUnknown
	}
	return ""
}

// isUnrecorded reports whether the users are as the file says, and the history does not know that.
func (s situation) isUnrecorded() bool {
	return !s.file.empty && len(s.commands.Differences(s.fileUsers(), s.users)) == 0 &&
		(s.isCommanded() || !slices.Contains(s.history.Applied, s.file.digest))
}

// afterStart returns the situation once the node's start has had its effect on the cluster.
func (s situation) afterStart() situation {
	switch {
	case s.isUnrecorded():
		s.history = s.history.with(s.file.digest, s.users)
	case !s.agrees() && s.refusal() == "":
		if latest := s.history.latest(); latest != s.record.Settled && latest != "" {
			s.history.Overridden = append(slices.Clone(s.history.Overridden), latest)
		}
		s.users = s.users.Load(s.fileUsers())
		s.history = s.history.with(s.file.digest, s.users)
	}
	return s
}

// problem returns what is left to do. An unchanged file that a later one has replaced is none: that
// is the state of most nodes during a rolling restart.
func (s situation) problem() Problem {
	isOverridden := slices.Contains(s.history.Overridden, s.file.digest)
	switch {
	case !isOverridden && s.record.afterStart(s.file, false).isSettled(), s.agrees():
		return ""
	case isOverridden:
		return overridden
	case s.file.digest != s.record.Started:
		return notStarted
	case s.record.isDue(), s.isFirst() && s.refusal() == "":
		return Due
	}
	return s.refusal()
}
