package fencing

import (
	"encoding/binary"
	"errors"
	"maps"
	"slices"

	"github.com/dynaring/dynaring/storage/codec"
)

// Start identifies one start of a node on its data directory: 64 random bits, 0 for none.
type Start uint64

// maxStarts is how many starts a directory remembers. A member that has seen none of them
// considers the directory a stale copy. So maxStarts must exceed the number of times that a
// node restarts while a peer is down.
const maxStarts = 4096

// History holds the starts of a data directory, the current one last.
type History []Start

// With returns p with one more start.
func (p History) With(s Start) History {
	return append(slices.Clone(p[max(0, len(p)+1-maxStarts):]), s)
}

// Current returns the current start.
func (p History) Current() Start { return p.before(1) }

// Previous returns the start before the current one.
func (p History) Previous() Start { return p.before(2) }

func (p History) before(n int) Start {
	if len(p) < n {
		return 0
	}
	return p[len(p)-n]
}

// ErrBad: bytes that nothing in this package has encoded.
var ErrBad = errors.New("damaged record of starts")

// Record is the fencing state that a data directory stores about itself.
type Record struct {
	Location string // where the directory was last used: a copy is elsewhere
	Starts   History
}

// Encode returns the record's encoding: place, starts 8 each.
func (r Record) Encode() []byte {
	return appendStarts(codec.AppendBytes(nil, r.Location), r.Starts)
}

// DecodeRecord reads what Encode gave.
func DecodeRecord(b []byte) (Record, error) {
	if len(b) == 0 {
		return Record{}, nil
	}
	d := codec.Read(b)
	r := Record{Location: string(d.Bytes()), Starts: readStarts(&d)}
	if d.Bad {
		return Record{}, ErrBad
	}
	return r, nil
}

func appendStarts(b []byte, p History) []byte {
	for _, s := range p {
		b = binary.LittleEndian.AppendUint64(b, uint64(s))
	}
	return b
}

// readStarts reads starts up to the end.
func readStarts(d *codec.Reader) (p History) {
	for len(d.Rest) > 0 {
		p = append(p, Start(d.Uint64()))
	}
	return p
}

// Claim is a node's request to act as a member.
type Claim struct {
	Start  Start
	After  Start  // a start that the directory has had before
	Addr   string // where this process can be reached
	DryRun bool   // the member records nothing: the node has not opened its directory yet
	// Force: the directory may be an old copy, but its data may be nowhere else. So the node
	// goes on, and merges.
	Force bool
}

// Answer is a member's reply to a claim. The zero Answer is an acceptance by a member that has
// never seen this one.
type Answer struct {
	Refused    bool
	Superseded bool    // another directory has replaced the member's: the node was restarted with an empty one
	LastSeen   Start   // the last start that the member has seen, this one included
	Before     Start   // the one before that, if the claim is accepted
	Addr       string  // where that one runs, if it runs elsewhere
	Own        History // the member's own last starts, so that the node can check them in turn
}

// MaxOwn is how many starts an answer carries.
const MaxOwn = 64

// Holder is the process that a member has last seen under an actor.
type Holder struct {
	Start  Start
	Before Start // the start seen before; 0: none
	Addr   string
}

// Registry is what a member remembers of the other members, by their actors. It is immutable.
type Registry map[uint64]Holder

// AnswerClaim answers the claim of an actor, and returns the state to remember from then on: b
// itself if nothing is new. runs tells whether a process that was seen earlier still runs.
func (b Registry) AnswerClaim(actor uint64, c Claim, runs func(Holder) bool) (Answer, Registry) {
	h, known := b[actor]
	if known && h.Start != c.Start {
		if h.Addr != c.Addr && runs(h) {
			return Answer{Refused: true, LastSeen: h.Start, Addr: h.Addr}, b
		}
		if h.Start != c.After && !c.Force {
			return Answer{Refused: true, LastSeen: h.Start}, b
		}
	}
	next := Holder{c.Start, h.Start, c.Addr}
	if known && h.Start == c.Start {
		next.Before = h.Before
	}
	a := Answer{LastSeen: c.Start, Before: next.Before}
	if c.DryRun || c.Start == 0 || known && h == next { // a claim without a start is not recorded
		return a, b
	}
	out := maps.Clone(b)
	if out == nil {
		out = Registry{}
	}
	out[actor] = next
	return a, out
}

// CheckPeer is [Registry.AnswerClaim] for a member that has answered this node's own claim: own are the
// last starts of that member's directory, the current one last.
func (b Registry) CheckPeer(actor uint64, own History, addr string, runs func(Holder) bool) (Answer, Registry) {
	c := Claim{Start: own.Current(), Addr: addr}
	if met := b[actor].Start; slices.Contains(own, met) {
		c.After = met
	}
	return b.AnswerClaim(actor, c, runs)
}

// Verdict is what an answer means for the node that made the claim.
type Verdict int

const (
	Accepted   Verdict = iota // it may act as the member
	Retry                     // the directory has had the start that the member knows: claim again after that
	Duplicate                 // as far as the member knows, another process acts as this node
	Stale                     // the member has seen a later state of the directory
	Superseded                // by the ring's history, the directory is no longer a member
)

// Judge says what an answer means for a directory.
func (p History) Judge(a Answer) Verdict {
	switch {
	case !a.Refused:
		return Accepted
	case a.Addr != "":
		return Duplicate
	case a.Superseded:
		return Superseded
	case slices.Contains(p, a.LastSeen):
		return Retry
	}
	return Stale
}

// MustYield reports whether a running node has to stop because another process acts as its member.
// friends is how many members accept this process. If both processes have some, for example
// after a network partition, the one with the lower start goes on.
func MustYield(own, other Start, friends int) bool { return friends == 0 || own > other }

// MustRejoinEmpty reports whether a node that starts on a stale copy must rejoin as if it had
// lost its disk. older is how many of the other members report the copy as stale. If a majority
// does, the node drops its data, because the cluster may have deleted keys since. A minority
// may itself be wrong: then the node keeps its data, and deleted keys may be resurrected.
func MustRejoinEmpty(older, others int) bool { return 2*older > others }

// Encode returns the encoding: (actor 8, start 8, before 8, address)…, by actor.
func (b Registry) Encode() []byte {
	var out []byte
	for _, actor := range slices.Sorted(maps.Keys(b)) {
		out = binary.LittleEndian.AppendUint64(out, actor)
		out = binary.LittleEndian.AppendUint64(out, uint64(b[actor].Start))
		out = binary.LittleEndian.AppendUint64(out, uint64(b[actor].Before))
		out = codec.AppendBytes(out, b[actor].Addr)
	}
	return out
}

// DecodeRegistry reads what Encode gave.
func DecodeRegistry(b []byte) (Registry, error) {
	d, out := codec.Read(b), Registry{}
	for len(d.Rest) > 0 && !d.Bad {
		actor := d.Uint64()
		out[actor] = Holder{Start(d.Uint64()), Start(d.Uint64()), string(d.Bytes())}
	}
	if d.Bad {
		return nil, ErrBad
	}
	return out, nil
}

// Encode returns the claim's encoding: start 8, after 8, flags 1, address.
func (c Claim) Encode() []byte {
	b := binary.LittleEndian.AppendUint64(nil, uint64(c.Start))
	b = binary.LittleEndian.AppendUint64(b, uint64(c.After))
	return codec.AppendBytes(append(b, flag(c.DryRun, 1)|flag(c.Force, 2)), c.Addr)
}

// DecodeClaim reads what Encode gave.
func DecodeClaim(b []byte) (Claim, error) {
	d := codec.Read(b)
	c := Claim{Start: Start(d.Uint64()), After: Start(d.Uint64())}
	flags := d.Byte()
	c.DryRun, c.Force, c.Addr = flags&1 != 0, flags&2 != 0, string(d.Bytes())
	if d.Bad || c.Start == 0 {
		return Claim{}, ErrBad
	}
	return c, nil
}

// RefuseSuperseded answers the claim of a directory that another one has replaced. holder is the process
// that was last seen on the new directory.
func RefuseSuperseded(holder Holder, runs bool) Answer {
	a := Answer{Refused: true, Superseded: true, LastSeen: holder.Start}
	if runs {
		a.Addr = holder.Addr
	}
	return a
}

// Encode returns the answer's encoding: flags 1, met 8, before 8, address, starts 8 each.
func (a Answer) Encode() []byte {
	b := binary.LittleEndian.AppendUint64([]byte{flag(a.Refused, 1) | flag(a.Superseded, 2)}, uint64(a.LastSeen))
	b = binary.LittleEndian.AppendUint64(b, uint64(a.Before))
	return appendStarts(codec.AppendBytes(b, a.Addr), a.Own[max(0, len(a.Own)-MaxOwn):])
}

// DecodeAnswer reads what Encode gave.
func DecodeAnswer(b []byte) (Answer, error) {
	d := codec.Read(b)
	flags := d.Byte()
	a := Answer{Refused: flags&1 != 0, Superseded: flags&2 != 0, LastSeen: Start(d.Uint64()), Before: Start(d.Uint64()), Addr: string(d.Bytes()), Own: readStarts(&d)}
	if d.Bad {
		return Answer{}, ErrBad
	}
	return a, nil
}

func flag(is bool, bit byte) byte {
	if is {
		return bit
	}
	return 0
}
