package quorum

import (
	"math/bits"
	"time"

	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/wire"
)

// This file decides which nodes answer a read. Like cover.go it is pure: the time and how
// the nodes stand are arguments. ask.go does what is decided here.

// poll asks nodes until R of them have answered, whoever they are. It asks as many as are
// needed, and a further one where one fails or is late. Where the owners are too few, or
// take too long, fallbacks answer too: the first healthy nodes do, owners before fallbacks
// (paper, section 4.6). tally.unsent returns who has to be sent the question.
type poll struct {
	self      string
	sender    string   // the node that has passed the read on, through which it may reach others; "": none has
	tally     tally    // position 0 is this node, i+1 is targets[i]
	owners    uint64   // positions of present owners
	through   uint64   // of them, those that are asked through the sender
	twice     uint64   // of these, those that may also answer what they were asked directly
	targets   []string // other nodes that can be called, the first to ask first: present owners, and then fallbacks
	next      int      // target to ask next
	fallbacks []string
	wide      bool      // fallbacks are among the targets
	late      time.Time // when to ask a further node; zero: never
	result    outcome
}

// here reports whether this node is a present owner.
func (p *poll) here() bool { return p.owners&bit(0) != 0 }

// ask asks the next target, if there is one.
func (p *poll) ask(now time.Time, o outlook) bool {
	if p.next == len(p.targets) {
		return false
	}
	node := p.targets[p.next]
	p.next++
	p.tally.ask(p.next)
	p.late = route.Later(p.late, now.Add(o.HedgeDelay(node, wire.KindRead)))
	return true
}

// detour asks owners once more, through the node that has passed the read on, and reports whether
// that can be done for any of them.
func (p *poll) detour(owners uint64, now time.Time, o outlook) (any bool) {
	for left := owners & p.owners &^ p.through &^ bit(0); left != 0; left &= left - 1 {
		if pos := bits.TrailingZeros64(left); o.CanProxy(p.sender, p.targets[pos-1]) {
			p.through |= bit(pos)
			p.tally.retry(pos)
			any = true
		}
	}
	if any {
		p.late = route.Later(p.late, now.Add(o.HedgeDelay(p.sender, wire.KindRead)))
	}
	return any
}

// widen lets fallbacks answer too, those that are passed over last.
func (p *poll) widen(o outlook) {
	p.wide, p.tally.loose = true, true
	for _, last := range [...]bool{false, true} {
		for _, n := range p.fallbacks {
			stands := o.Health(n)
			if n != p.self && stands != route.Unreachable && (stands == route.Degraded) == last && len(p.targets) < route.MaxOwners-1 {
				p.targets = append(p.targets, n)
				p.tally.admit(len(p.targets))
			}
		}
	}
}

// advance asks as many nodes as the quorum is short of, and notes the outcome once it is
// known. settled says that the answers settle every key: if not, further ones may.
func (p *poll) advance(settled bool, now time.Time, o outlook) {
	for p.result == pending {
		switch result := p.tally.outcome(); {
		case result == failed && !p.wide:
			p.widen(o)
		case result == pending && (p.tally.short() == 0 || !p.ask(now, o)),
			result == enough && !settled && (p.tally.waiting()&p.tally.voters != 0 || p.ask(now, o)):
			return
		case result != pending:
			p.result = result
		}
	}
}

// look asks a further node when one is late, and fallbacks when the owners have had half of
// the time. It returns when to look again, at the latest at next.
func (p *poll) look(now, half, next time.Time, o outlook) time.Time {
	if p.result != pending {
		return next
	}
	if !p.wide && len(p.fallbacks) > 0 {
		if now.Before(half) {
			next = route.Earlier(next, half)
		} else {
			p.widen(o)
			for n := p.tally.need - p.tally.acks(); n > 0 && p.ask(now, o); n-- {
			}
		}
	}
	if !p.late.IsZero() && !now.Before(p.late) {
		p.late = time.Time{}
		if direct := p.through; !p.ask(now, o) && p.detour(p.tally.waiting(), now, o) {
			p.twice |= p.through &^ direct
		}
	}
	if !p.late.IsZero() {
		next = route.Earlier(next, p.late)
	}
	return next
}
