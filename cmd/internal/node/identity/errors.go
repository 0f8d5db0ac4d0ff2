package identity

import (
	"errors"
	"fmt"

	"github.com/dynaring/dynaring/storage"
)

// CopyError means that another process acts as the same member: one of the two data directories
// is a copy of the other.
type CopyError struct {
	Name, Dir, Addr string
	Alone           bool // the cluster has no other members
}

func (e *CopyError) Error() string {
	lacks, fork := "", "in a cluster of its own: run dynaring fork WORD %s for the copies of all nodes, with the same word, and start them with their own --join"
	if e.Alone {
		lacks, fork = ". This directory lacks what was written to the other since the copy was made", "as a database of its own: run dynaring fork WORD %s, and start it again"
	}
	return fmt.Sprintf("%s is a copy of the data directory of %s, which runs at %s. Or that directory is the copy, and was started while this node was down. "+
		"Only one of the two can run. To run this one, stop the other process and restart this node%s. If this directory is the copy, it can also run "+fork,
		e.Dir, e.Name, e.Addr, lacks, e.Dir)
}

// OutdatedError means that the data directory turned out to be a stale copy after the node had
// started. An immediate restart resolves it: the startup check then recognises the copy.
type OutdatedError struct{ Name string }

func (e *OutdatedError) Error() string {
	return "the data directory of " + e.Name + " is a stale copy: other members have seen a later state of it"
}

// NeedsRestart reports whether a node has stopped with an error that an immediate restart
// resolves.
func NeedsRestart(err error) bool {
	outdated := (*OutdatedError)(nil)
	return errors.As(err, &outdated) || errors.Is(err, storage.ErrReopen)
}
