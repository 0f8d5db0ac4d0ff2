package report

import (
	"slices"
	"strconv"
	"strings"
)

// Status is a node's answer to DCLUSTER STATUS.
type Status struct {
	About   Record // the node that answered, and its cluster
	Members []Record

	// Connection holds the flags by which a suggested command reaches the cluster, each after a
	// space, as in " -a 10.0.0.1:6379". The caller sets it.
	Connection string

	// Unasked is a [Status.NewerMember] that the caller could not ask in this node's place.
	Unasked string

	incompatible []any // messages about members that cannot work together
	backups      []any // messages about backups that fail
}

// These fields of a member hold lists.
const (
	seenByField  = "seen-by"
	hintsField   = "hints-for"
	resyncsField = "reunions"
)

// Parse reads the reply of DCLUSTER STATUS.
func Parse(reply any) (Status, error) {
	fields, err := ParseRecord(reply)
	if err != nil {
		return Status{}, err
	}
	var s Status
	for _, f := range fields {
		switch f.Key {
		case "members":
			if s.Members, err = ParseRecords(f.Value); err != nil {
				return Status{}, err
			}
		case "apart":
			s.incompatible, _ = itemsOf(f.Value)
		case "backup-problems":
			s.backups, _ = itemsOf(f.Value)
		default:
			s.About = append(s.About, f)
		}
	}
	return s, nil
}

// NewerMember returns a member that has answered, and runs a later release than the node that was
// asked. A node passes on only the problems that its own release knows.
func (s Status) NewerMember() (newer Record, ok bool) {
	self := slices.IndexFunc(s.Members, func(m Record) bool { return m.Text("name") == s.About.Text("self") })
	for _, m := range s.Members {
		if self >= 0 && answered(m) && newestProtocol(m) > newestProtocol(s.Members[self]) {
			return m, true
		}
	}
	return nil, false
}

func newestProtocol(m Record) int {
	versions := m.Text("protocol") // as in "3-5"
	n, _ := strconv.Atoi(versions[strings.IndexByte(versions, '-')+1:])
	return n
}

// HintsHeld returns the hints that a member holds, a record for each owner; none if the member did
// not answer.
func HintsHeld(m Record) []Record {
	held, _ := ParseRecords(m.Value(hintsField))
	return held
}
