package replica

// rollBack discards the lane's group after an update has panicked, as the update may have left
// the group half changed. works are those that have run in the group, the culprit last. The
// culprit is refused whole, so that no part of its transaction is stored. The work of other
// clients stays in works, to run again; background tasks fail, and are retried by their owners.
func (l *lane) rollBack(works []work, cause error) {
	g := &l.group
	g.shut(false)
	g.reset()
	g.begin()
	for i := range works {
		w := &works[i]
		if w.err = nil; i == len(works)-1 || !w.repeatable() {
			l.counts.refused.Add(uint64(w.ops))
			w.refused(cause)
			*w = work{}
		}
	}
}

// repeatable reports whether w may run again after its first run was discarded.
func (w *work) repeatable() bool {
	switch w.task.(type) {
	case nil, *ApplyBatch, *CommitRecordBatch, *turnBatch:
		return true
	}
	return false
}
