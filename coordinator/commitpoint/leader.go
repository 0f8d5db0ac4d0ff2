package commitpoint

import (
	"slices"

	"github.com/dynaring/dynaring/coordinator/leadership"
	"github.com/dynaring/dynaring/storage"
)

// State is what has become of a [Write].
type State uint8

// A write leaves Pending once, and for good.
const (
	Pending  State = iota
	Admitted       // all its copies are, so the leader stores it (rule 3)
	Doomed         // the leader drops it (rule 4), although some of its copies may be admitted
)

func (s State) String() string { return [...]string{"pending", "admitted", "doomed"}[s] }

// Write is some writes that a leader stores or drops together. [Leader.Begin], an [Leader.AddCopy] for each of its
// copies, [Leader.Seal] and [Leader.End] follow each other. Between the last two it is decided.
type Write struct {
	Epoch  leadership.Epoch // that of its request
	Caller any              // for the caller's use

	state    State
	isSealed bool
	pending  int   // copies that are not admitted
	copies   []Seq // all of them
}

// State returns the write's state.
func (w *Write) State() State { return w.state }

// Reset makes an ended write a new one, and keeps its memory.
func (w *Write) Reset() { *w = Write{Caller: w.Caller, copies: w.copies[:0]} }

// sentCopy is a copy whose write, or that of an earlier copy, has not ended.
type sentCopy struct {
	write      *Write // nil: it has ended
	isAdmitted bool
}

// Leader is a process's part as the sender of copies. It is not safe for concurrent use.
type Leader struct {
	progress  Progress
	copies    []sentCopy         // from progress.Done+1 on
	last      [storage.Slots]Seq // the last copy with a cell of each slot
	undecided []*Write
	closed    leadership.Epoch // no write up to this epoch begins
}

// NewLeader returns the Leader of a process that has just started.
func NewLeader(self Process) *Leader { return &Leader{progress: Progress{Leader: self}} }

// Progress returns what the members may forget.
func (l *Leader) Progress() Progress { return l.progress }

// Begin comes before a write runs, and reports whether it may. It may be repeated.
func (l *Leader) Begin(w *Write) bool {
	if w.Epoch <= l.closed {
		return false
	}
	if !slices.Contains(l.undecided, w) {
		l.undecided = append(l.undecided, w)
	}
	return true
}

// AddCopy numbers a copy with cells of some slots, and fills in what its stamp says about its place among the others.
// The copies of a slot have to be added in the order in which their writes have run.
func (l *Leader) AddCopy(w *Write, slots []uint16, s *Stamp) {
	s.Seq, s.Epoch, s.After = l.progress.Done+Seq(len(l.copies))+1, w.Epoch, s.After[:0]
	for _, slot := range slots {
		if earlier := l.last[slot]; !slices.Contains(s.After, earlier) && l.isPending(earlier) { // this copy is not pending yet
			s.After = append(s.After, earlier)
		}
		l.last[slot] = s.Seq
	}
	s.Progress = l.progress
	l.copies = append(l.copies, sentCopy{write: w})
	w.pending, w.copies = w.pending+1, append(w.copies, s.Seq)
}

// Refresh brings the stamp of a copy up to date that is sent again. It no longer follows those that are admitted by now, or were
// dropped before its write ran. The copy of a doomed write keeps them all: they may have been dropped with it.
func (l *Leader) Refresh(s *Stamp) {
	s.Progress = l.progress
	if c := l.find(s.Seq); c != nil && c.write.state != Doomed {
		s.After = slices.DeleteFunc(s.After, func(earlier Seq) bool { return !l.isPending(earlier) })
	}
}

// find returns nil if a copy's write has ended, or there is no such copy.
func (l *Leader) find(seq Seq) *sentCopy {
	if at := seq - l.progress.Done - 1; at < Seq(len(l.copies)) && l.copies[at].write != nil {
		return &l.copies[at]
	}
	return nil
}

func (l *Leader) isPending(seq Seq) bool {
	c := l.find(seq)
	return c != nil && !c.isAdmitted
}

// Seal says that a write has all its copies, and reports whether it is decided already. If not, one later call of Admit,
// Revoke or End decides it. A write without copies has nothing to drop.
func (l *Leader) Seal(w *Write) (isDecided bool) {
	if w.isSealed = true; len(w.copies) == 0 || w.pending == 0 && w.state == Pending {
		l.decide(w, Admitted)
	}
	return w.state != Pending
}

// Admit records that a member has admitted a copy. It returns the write that this decides, or nil.
func (l *Leader) Admit(seq Seq) (decided *Write) {
	c := l.find(seq)
	if c == nil || c.isAdmitted {
		return nil
	}
	w := c.write
	c.isAdmitted = true
	if w.pending--; w.pending > 0 || !w.isSealed || w.state != Pending {
		return nil
	}
	l.decide(w, Admitted)
	return w
}

func (l *Leader) decide(w *Write, state State) {
	w.state, l.undecided = state, slices.DeleteFunc(l.undecided, func(other *Write) bool { return other == w })
}

// Close lets no further write up to an epoch begin, and reports whether those that have begun are decided (rule 9).
func (l *Leader) Close(epoch leadership.Epoch) (isDrained bool) {
	l.closed = max(l.closed, epoch)
	return !slices.ContainsFunc(l.undecided, func(w *Write) bool { return w.Epoch <= epoch })
}

// Revoke dooms the pending writes up to an epoch. It returns those that are sealed.
func (l *Leader) Revoke(epoch leadership.Epoch) (decided []*Write) {
	l.Close(epoch)
	for _, w := range slices.Clone(l.undecided) {
		if w.Epoch > epoch {
			continue
		}
		if l.decide(w, Doomed); w.isSealed {
			decided = append(decided, w)
		}
	}
	return decided
}

// End says that the leader is done with a write, and whether W disks have all its cells. It reports whether this decides it.
func (l *Leader) End(w *Write, hasQuorum bool) (decides bool) {
	if w.state == Pending {
		l.decide(w, Doomed)
		decides = w.isSealed
	}
	for _, seq := range w.copies {
		if l.find(seq).write = nil; !hasQuorum {
			l.progress.Missed = max(l.progress.Missed, seq)
		}
	}
	done := 0
	for done < len(l.copies) && l.copies[done].write == nil {
		done++
	}
	l.progress.Done, l.copies = l.progress.Done+Seq(done), slices.Delete(l.copies, 0, done)
	return decides
}
