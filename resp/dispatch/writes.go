package dispatch

import (
	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/route"
)

// This file is Redis's two safeguards against writes: replica-read-only and min-replicas-to-write. The
// client's node enforces both.

// Errors in the words of Redis 7.
const (
	errReadOnly   = command.Fault("READONLY You can't write against a read only replica.")
	errNoReplicas = command.Fault("NOREPLICAS Not enough good replicas to write.")
)

// CheckWrite returns why the client may not write now.
func (c *Caller) CheckWrite() error {
	if c.AtReadOnlyPort() {
		return errReadOnly
	}
	if c.Server.LacksReplicas() {
		return errNoReplicas
	}
	return nil
}

// LacksReplicas reports whether min-replicas-to-write refuses writes now.
func (s *Server) LacksReplicas() bool {
	least := s.Settings().MinReplicas
	return least > 0 && s.GoodReplicas() < least
}

// AtReadOnlyPort reports whether the client has come by a replica port that takes no writes.
func (c *Caller) AtReadOnlyPort() bool {
	return c.Session.AtReplica() && !c.Server.Settings().WritableReplicas
}

// GoodReplicas returns how many copies a write could get now, besides the first. Any member of the site
// counts, because it stores a hint for an owner that is down.
func (s *Server) GoodReplicas() (good int) {
	n, _, _ := s.Cluster.Quorum()
	for _, member := range s.Cluster.Others() {
		if good < n-1 && s.Cluster.Reaches(member) {
			good++
		}
	}
	return good
}

// Quorum returns the quorums of the client's commands. Unless the client has chosen its own W, a write
// waits for the copies that min-replicas-to-write demands: a member that CheckWrite has counted may have just failed.
func (c *Caller) Quorum() route.Quorum {
	q := c.Session.Quorum
	if least := c.Server.Settings().MinReplicas; least > 0 && q.W == 0 {
		if n, _, w := c.Server.Cluster.Quorum(); least >= w {
			q.W = min(least+1, n)
		}
	}
	return q
}
