package coordinator

import (
	"github.com/dynaring/dynaring/coordinator/quorum"
)

// Stats are a coordinator's numbers, counts since New.
type Stats struct {
	Reads     uint64                        // keys read
	Diverged  [quorum.SiblingBuckets]uint64 // of them, those that had 2, 3 … versions, or quorum.SiblingBuckets + 1 and more
	Writes    uint64                        // operations given to the local replica
	NoQuorum  uint64                        // groups of a batch that found too few owners
	Uncertain uint64                        // operations that ended in *UncertainError
	Hedges    uint64                        // further owners asked because one was late

	TxnAttempts uint64 // runs of transactions over several slots, scripts included
	TxnCommits  uint64 // of them, those that have taken effect

	Stragglers    uint64 // acks of writes that came after the answer
	Missed        uint64 // batches of cells that neither an owner nor a fallback for it is known to have stored
	HintsSent     uint64 // batches of cells sent to fallbacks
	HintsFailed   uint64 // of them, those that the fallback did not keep
	LateCovered   uint64 // of them, those for a node that was late
	StandIns      uint64 // operations carried out in place of owners that cannot be reached
	Degraded      int    // nodes that are passed over now, because they cannot store
	TimesDegraded uint64 // how often a node was passed over

	RepairsQueued  uint64 // cells
	RepairsDone    uint64
	RepairsFailed  uint64
	RepairsDropped uint64 // because too many were queued, or they had become too old

	Forwarded    uint64 // commands passed on to another node
	Rerouted     uint64 // of them, passed on once more
	Served       uint64 // commands that others passed on to this node
	ServeRefused uint64 // frames of them refused because too many were queued
}

// Stats reads the numbers. Each is right by itself, but they are not all of one moment.
func (c *Coordinator) Stats() Stats {
	r, q, f := &c.Router.Counters, &c.Quorums.Counters, &c.Forwarder.Counters
	s := Stats{
		Reads:          q.Reads.Load(),
		Writes:         q.Writes.Load(),
		NoQuorum:       r.NoQuorum.Load() + q.NoQuorum.Load() + f.NoQuorum.Load(),
		Uncertain:      q.Uncertain.Load() + f.Uncertain.Load(),
		Hedges:         q.Hedges.Load() + f.Hedges.Load(),
		TxnAttempts:    c.Attempts.Load(),
		TxnCommits:     c.Commits.Load(),
		Degraded:       c.DegradedPeers(),
		TimesDegraded:  r.TimesDegraded.Load(),
		Stragglers:     q.Stragglers.Load(),
		Missed:         q.Missed.Load(),
		HintsSent:      q.HintsSent.Load(),
		HintsFailed:    q.HintsFailed.Load(),
		LateCovered:    q.LateCovered.Load(),
		StandIns:       q.StandIns.Load(),
		RepairsQueued:  q.RepairsQueued.Load(),
		RepairsDone:    q.RepairsDone.Load(),
		RepairsFailed:  q.RepairsFailed.Load(),
		RepairsDropped: q.RepairsDropped.Load(),
		Forwarded:      f.Forwarded.Load(),
		Rerouted:       f.Rerouted.Load(),
		Served:         f.Served.Load(),
		ServeRefused:   f.ServeRefused.Load(),
	}
	for i := range s.Diverged {
		s.Diverged[i] = q.Diverged[i].Load()
	}
	return s
}
