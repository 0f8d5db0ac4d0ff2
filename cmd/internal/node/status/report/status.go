package report

// Status is a node's answer to DCLUSTER STATUS.
type Status struct {
	About   Record // the node that answered, and its cluster
	Members []Record

	// Connection holds the flags by which a suggested command reaches the cluster, each after a
	// space, as in " -a 10.0.0.1:6379". The caller sets it.
	Connection string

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

// HintsHeld returns the hints that a member holds, a record for each owner; none if the member did
// not answer.
func HintsHeld(m Record) []Record {
	held, _ := ParseRecords(m.Value(hintsField))
	return held
}
