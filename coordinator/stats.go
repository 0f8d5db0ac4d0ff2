package coordinator

import (
	"github.com/dynaring/dynaring/coordinator/quorum"
)

// Stats are a coordinator's counters since New.
type Stats struct {
	Reads     uint64                        // keys read
	Diverged  [quorum.SiblingBuckets]uint64 // of those, keys with 2, 3, and 4 or more siblings
	Writes    uint64                        // operations given to the local replica
	Uncertain uint64                        // operations that ended in *route.UncertainError
	Hedges    uint64                        // hedged reads: further owners asked because one was late

	LeasedReads uint64 // keys that a slot's leader has read without a quorum

	TxnAttempts uint64 // attempts of two-phase commits, scripts included
	TxnCommits  uint64 // of those, the committed ones

	JoinedPipelines uint64 // that have committed as one transaction
	LockedReads     uint64 // reads of several slots that have asked for locks
	MergedCommits   uint64 // two-phase commits that the transactions of several clients have shared
	Shipped         uint64 // runs of scripts at their slots' leaders, within a prepare
	Delegated       uint64 // scripts, or pipelines of scripts, that have run at the leader of a hot slot

	Failovers     uint64 // how often this node has set out to lead in place of an absent one
	RevokedEpochs uint64 // how often it has had the members revoke another node's epoch
	Unordered     uint64 // keys that were read or written without the leadership that they ask for

	Dropped uint64 // batches and commits that this node has dropped as their leader
	Settled uint64 // requests whose outcome it has had to ask the members for
	Spread  uint64 // copies that it has stored at their owners in place of their leader

	Stragglers     uint64 // acknowledgements of writes that came after the reply
	Missed         uint64 // copies that neither their owner nor a fallback is known to have stored
	HintsSent      uint64 // batches of cells sent to fallbacks
	HintsFailed    uint64 // of those, batches that the fallback did not store
	LateCovered    uint64 // of those, batches for a node that fell silent during the write
	FallbackWrites uint64 // operations run as a fallback coordinator for unreachable owners
	Degraded       int    // nodes that are degraded now, because they cannot store
	TimesDegraded  uint64 // how often a node became degraded

	RepairsQueued  uint64 // read repairs, in cells
	RepairsDone    uint64
	RepairsFailed  uint64
	RepairsDropped uint64 // because too many were queued, or they had become too old

	Forwarded    uint64 // clients' commands forwarded to another node
	Rerouted     uint64 // of those, commands sent to a further node
	Served       uint64 // commands that other nodes forwarded to this one
	ServeRefused uint64 // frames of those, refused because too many were queued
}

// Stats reads the numbers. Each is right by itself, but they are not all of one moment.
func (c *Coordinator) Stats() Stats {
	r, q, f := &c.Router.Counters, &c.Quorums.Counters, &c.Forwarder.Counters
	s := Stats{
		Reads:           q.Reads.Load(),
		Writes:          q.Writes.Load(),
		Uncertain:       q.Uncertain.Load() + f.Uncertain.Load(),
		Hedges:          q.Hedges.Load() + f.Hedges.Load(),
		LeasedReads:     q.LeasedReads.Load(),
		TxnAttempts:     c.Attempts.Load(),
		TxnCommits:      c.Commits.Load(),
		JoinedPipelines: c.Merger().Counters.JoinedPipelines.Load(),
		LockedReads:     c.Merger().Counters.LockedReads.Load(),
		MergedCommits:   c.Merger().Counters.MergedCommits.Load(),
		Shipped:         c.Merger().Counters.Shipped.Load(),
		Delegated:       c.Merger().Counters.Delegated.Load(),
		Failovers:       c.Leadership.Counters.Failovers.Load(),
		RevokedEpochs:   c.Leadership.Counters.RevokedEpochs.Load(),
		Unordered:       q.Unordered.Load(),
		Dropped:         q.Dropped.Load(),
		Settled:         q.Settled.Load(),
		Spread:          q.Spread.Load(),
		Degraded:        c.DegradedPeers(),
		TimesDegraded:   r.TimesDegraded.Load(),
		Stragglers:      q.Stragglers.Load(),
		Missed:          q.Missed.Load(),
		HintsSent:       q.HintsSent.Load(),
		HintsFailed:     q.HintsFailed.Load(),
		LateCovered:     q.LateCovered.Load(),
		FallbackWrites:  q.FallbackWrites.Load(),
		RepairsQueued:   q.RepairsQueued.Load(),
		RepairsDone:     q.RepairsDone.Load(),
		RepairsFailed:   q.RepairsFailed.Load(),
		RepairsDropped:  q.RepairsDropped.Load(),
		Forwarded:       f.Forwarded.Load(),
		Rerouted:        f.Rerouted.Load(),
		Served:          f.Served.Load(),
		ServeRefused:    f.ServeRefused.Load(),
	}
	for i := range s.Diverged {
		s.Diverged[i] = q.Diverged[i].Load()
	}
	return s
}
