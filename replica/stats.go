package replica

// Stats are a replica's numbers. Those without a unit are counts since New.
type Stats struct {
	QueueOps   int // operations waiting in the lanes' queues, now
	QueueBytes int // bytes of them
	Jobs       int // peers' requests waiting for a worker, now
	Syncs      int // groups on their way to the disk, now

	Groups   uint64 // groups of work that the lanes have done
	Updates  uint64 // operations of UpdateBatches
	Applies  uint64 // cells of ApplyBatches
	Writes   uint64 // cells stored, without Applies that changed nothing
	Refused  uint64 // operations and cells that the store refused
	Ingested uint64 // cells that another replica has handed over, and that were stored as tables
}

// Stats reads the numbers. Each is correct, but they are not all of one moment.
func (r *Replica) Stats() Stats {
	var s Stats
	for _, l := range r.lanes {
		ops, bytes := l.queue.stats()
		s.QueueOps += ops
		s.QueueBytes += bytes
		s.Syncs += len(l.commits.flights)
		s.Groups += l.counts.groups.Load()
		s.Updates += l.counts.updates.Load()
		s.Applies += l.counts.applies.Load()
		s.Writes += l.counts.writes.Load()
		s.Refused += l.counts.refused.Load()
	}
	s.Ingested = r.intakes.cells.Load()
	s.Jobs = r.server.QueuedJobs()
	return s
}
