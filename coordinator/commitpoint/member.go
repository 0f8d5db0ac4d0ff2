package commitpoint

import (
	"maps"
	"slices"

	"github.com/dynaring/dynaring/coordinator/leadership"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/version/hlc"
)

// Verdict is a member's answer to a copy.
type Verdict uint8

// The verdicts. After each refusal the leader sends the cells again, without a stamp, once another member has admitted them.
const (
	Admit      Verdict = iota
	Revoked            // rule 2
	NotNamed           // rule 10
	OutOfOrder         // rule 5
)

func (v Verdict) String() string {
	return [...]string{"it is admitted", "its epoch is revoked", "it does not name this process", "an earlier copy is missing"}[v]
}

// Copy is an admitted copy.
type Copy struct {
	Leader  string
	Seq     Seq
	Epoch   leadership.Epoch
	Sent    hlc.Timestamp
	Record  wire.TxnID // zero: it has none
	Kind    uint8
	Request []byte // with its stamp
}

// Member is a process's part as the receiver of copies. It is not safe for concurrent use.
type Member struct {
	self  Process
	tails map[string]*tail

	toSpread []Copy
	obsolete []wire.TxnID
}

// tail is what a member keeps for one leader.
type tail struct {
	process  Process
	copies   []Copy                 // in the order of their arrival
	receipts map[string]*receiptLog // by origin; they outlast the leader's process
}

// maxTail is the number of copies at which a tail is spread. One write that hangs in its leader's store keeps all later ones in it.
const maxTail = 1 << 14

// NewMember returns the Member of a process that has just started.
func NewMember(self Process) *Member { return &Member{self: self, tails: map[string]*tail{}} }

// Receive judges a copy with some stamp. revoked is the last of the leader's epochs that this node has revoked. The caller must
// not let a barrier pass between reading that and this call.
func (m *Member) Receive(c Copy, s *Stamp, revoked leadership.Epoch) Verdict {
	switch {
	case s.Epoch <= revoked:
		return Revoked
	case !s.Processes.Has(m.self):
		return NotNamed
	}
	m.Advance(c.Leader, s.Progress)
	t := m.tails[c.Leader]
	if slices.ContainsFunc(s.After, t.lacks) {
		return OutOfOrder
	}
	if len(t.copies) >= maxTail {
		m.Lose(c.Leader)
	}
	c.Seq, c.Epoch = s.Seq, s.Epoch
	t.copies = append(t.copies, c)
	t.keepReceipts(s.Receipts)
	return Admit
}

func (t *tail) lacks(seq Seq) bool {
	for i := range slices.Backward(t.copies) { // mostly it is the last
		if t.copies[i].Seq == seq {
			return false
		}
	}
	return true
}

// Advance ends the copies that a leader is done with. Those that W disks may lack are spread, as are all of another process.
func (m *Member) Advance(leader string, p Progress) {
	t := m.tails[leader]
	if t == nil {
		t = &tail{receipts: map[string]*receiptLog{}}
		m.tails[leader] = t
	}
	if t.process != p.Leader {
		m.Lose(leader)
		t.process = p.Leader
	}
	for len(t.copies) > 0 && t.copies[0].Seq <= p.Done { // one that has overtaken another only keeps that a little longer
		if c := t.copies[0]; c.Seq <= p.Missed {
			m.toSpread = append(m.toSpread, c)
		} else {
			m.retire(c)
		}
		t.copies[0], t.copies = Copy{}, t.copies[1:]
	}
}

func (m *Member) retire(c Copy) {
	if c.Record != (wire.TxnID{}) {
		m.obsolete = append(m.obsolete, c.Record)
	}
}

// Lose has all copies of a leader spread.
func (m *Member) Lose(leader string) {
	t := m.tails[leader]
	m.toSpread, t.copies = append(m.toSpread, t.copies...), nil
}

// Revoke has the tails spread that have a copy of a revoked epoch. The others in them may be what that builds on.
func (m *Member) Revoke(revoked func(leader string) leadership.Epoch) {
	for _, leader := range slices.Sorted(maps.Keys(m.tails)) {
		last := revoked(leader)
		if slices.ContainsFunc(m.tails[leader].copies, func(c Copy) bool { return c.Epoch <= last }) {
			m.Lose(leader)
		}
	}
}

// Oldest returns the first copy of each tail that has one.
func (m *Member) Oldest() map[string]Seq {
	all := map[string]Seq{}
	for leader, t := range m.tails {
		if len(t.copies) > 0 {
			all[leader] = t.copies[0].Seq
		}
	}
	return all
}

// TakeToSpread returns the copies that the caller has to store at a quorum of their owners. [Member.Spread] follows each.
func (m *Member) TakeToSpread() (all []Copy) {
	all, m.toSpread = m.toSpread, nil
	return all
}

// Spread says whether W disks have a copy now. If not, its receipts prove nothing, and only its record can complete it.
func (m *Member) Spread(c Copy, hasQuorum bool) {
	if hasQuorum {
		m.retire(c)
		return
	}
	encoded, _ := wire.CutStamp(c.Request)
	s, _ := DecodeStamp(encoded) // as on its arrival
	m.tails[c.Leader].doubtReceipts(s.Receipts)
}

// TakeObsolete returns the commit records that the caller has to delete.
func (m *Member) TakeObsolete() (all []wire.TxnID) {
	all, m.obsolete = m.obsolete, nil
	return all
}
