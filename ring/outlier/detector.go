package outlier

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/ring/peer"
)

const (
	// minRound is the time between two health checks, and for their answers. In a large site a round takes
	// roundPerMember for each member, so that a node's work stays the same.
	minRound       = 200 * time.Millisecond
	roundPerMember = 20 * time.Millisecond
	// checkTimeout only ends a call. The failure detector suspects a silent peer much earlier.
	checkTimeout = 5 * time.Second
	// resignWithin is how long an ejected node waits for its work as a leader, which may be stuck on the disk.
	resignWithin = time.Second
)

// Peers are the connections to the other nodes: *peer.Peers.
type Peers interface {
	Call(to string, class peer.Class, kind uint8, body []byte, deadline time.Time, done func(peer.Reply))
	Up(name string) bool
}

// Options are what a [Detector] runs with. No function may block.
type Options struct {
	Peers Peers
	// Site returns the other members of this site, and how many owners a slot has. Without members, nobody is ejected.
	Site func() (others []string, copies int)
	// Writes counts the writes that this node has stored.
	Writes func() uint64
	// SlowestIO returns how long the store has waited for its disk at most since the last call, and why.
	SlowestIO func() (time.Duration, string)
	// CPUTime returns the processor time that this node has used; nil: it is not known.
	CPUTime func() time.Duration
	// Resign gives up the leadership of all slots, and reports whether no update of theirs is under way any more.
	// With force it disowns those that are.
	Resign func(force bool) bool
	Logger *slog.Logger
}

// Detector knows which members are ejected. The zero value knows of none, and all methods may be called concurrently.
type Detector struct {
	verdicts atomic.Pointer[verdicts]

	mu struct {
		sync.Mutex
		judge
		waiting map[string]bool // the members that have a health check to answer
	}
}

// verdicts is immutable.
type verdicts struct {
	ejected map[string]State // "" is this node
	doubted []string
	own     Ejection // has a Reason also if this node is needed all the same
}

// Ejection describes why this node is ejected.
type Ejection struct {
	Reason   string
	Since    time.Time
	OnlyDisk bool // its network and its CPU are well
}

// State returns the state of a member; "" is this node. It takes no lock.
func (d *Detector) State(name string) State {
	if v := d.verdicts.Load(); v != nil {
		return v.ejected[name]
	}
	return InService
}

// Own returns this node's ejection, which is zero while it is in service.
func (d *Detector) Own() Ejection {
	if v := d.verdicts.Load(); v != nil && v.ejected[""] != InService {
		return v.own
	}
	return Ejection{}
}

// IsDoubted reports whether a member that has returned from an outage has yet to pass a health check. It takes no lock.
func (d *Detector) IsDoubted(name string) bool {
	v := d.verdicts.Load()
	return v != nil && slices.Contains(v.doubted, name)
}

// IsOneWay reports whether a member has just reached this node, which cannot reach it.
func (d *Detector) IsOneWay(name string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	m := d.mu.members[name]
	return m != nil && !m.up && m.late.present && m.unseen < troubledAt
}

// Run checks the members' health until ctx ends.
func (d *Detector) Run(ctx context.Context, o Options) error {
	d.mu.Lock()
	d.mu.judge, d.mu.waiting = judge{start: rand.Uint64() | 1, members: map[string]*member{}}, map[string]bool{}
	d.mu.Unlock()
	self, logged := selfObserver{Options: o}, &verdicts{}
	for {
		others, copies := o.Site()
		round := max(minRound, time.Duration(len(others)+1)*roundPerMember)
		d.beginRound(o.Peers, others, round, self.isIdle())
		own, err := self.observe(ctx, round)
		if err != nil {
			return nil
		}
		d.update(func(j *judge) { j.endRound(own, copies) })
		now := d.verdicts.Load()
		if now.logChanges(logged, o.Logger); now.ejected[""] == Resigning && o.Resign(time.Since(now.own.Since) >= resignWithin) {
			d.update(func(j *judge) { j.state = Resigned })
		}
		logged = now
	}
}

func (v *verdicts) logChanges(before *verdicts, log *slog.Logger) {
	for name := range v.ejected {
		switch {
		case before.ejected[name] != InService:
		case name == "":
			log.Warn("this node is ejected: the others lead its slots until it is well again", "reason", v.own.Reason)
		default:
			log.Warn("another node is ejected: its log and its /ready say why", "node", name)
		}
	}
	for name := range before.ejected {
		if v.ejected[name] == InService {
			log.Info("a node is no longer ejected", "node", cmp.Or(name, "this one"))
		}
	}
	if v.ejected[""] == InService && v.own.Reason != "" && before.own.Reason == "" {
		log.Warn("this node is not well, but stays in service, because the others cannot spare it", "reason", v.own.Reason)
	}
}

// beginRound sends a health check to each member that has answered its last one.
func (d *Detector) beginRound(peers Peers, others []string, round time.Duration, idle bool) {
	var checks []check
	d.update(func(j *judge) {
		j.setMembers(others)
		for _, name := range others {
			m := j.members[name]
			if m.up = peers.Up(name); m.up && !d.mu.waiting[name] {
				checks = append(checks, check{name: name, began: time.Now(), round: round, repeats: m.repeats(idle)})
				d.mu.waiting[name] = true
			}
		}
	})
	for _, c := range checks {
		d.send(peers, c)
	}
}

// check is a health check of a member.
type check struct {
	name    string
	began   time.Time
	round   time.Duration
	sent    int // how many came before it in this round
	repeats int // how many there are after the first, within a quarter of the round
}

func (d *Detector) send(peers Peers, c check) {
	var body []byte
	d.update(func(j *judge) {
		if m := j.members[c.name]; m != nil {
			body = new(j.messageFor(m)).encode(m.late.present && c.sent == 1) // the first has told the member that it is accused
		}
	})
	sent := time.Now()
	peers.Call(c.name, peer.Foreground, peer.KindHealth, body, time.Now().Add(checkTimeout), func(r peer.Reply) {
		said, _ := decodeMessage(r.Body) // empty from a node that does not know this one as a member, or takes no part
		took := time.Since(c.began)
		again := r.Err == nil && took <= c.round/4 && c.sent < c.repeats
		d.update(func(j *judge) {
			if !again {
				delete(d.mu.waiting, c.name)
			}
			if m := j.members[c.name]; r.Err == nil && m != nil {
				j.hear(m, said)
				m.answered, m.inTime, m.quick = true, took <= m.timeLimit(c.round) && !again, time.Since(sent) <= c.round/4
			}
		})
		if c.sent++; again {
			d.send(peers, c)
		}
	})
}

// Serve answers a member's health check. It never blocks.
func (d *Detector) Serve(req *peer.Request) {
	var answer []byte
	if said, ok := decodeMessage(req.Body); ok {
		d.update(func(j *judge) {
			if m := j.members[req.From.Name]; m != nil {
				j.hear(m, said)
				out := j.messageFor(m)
				m.asked, answer = true, out.encode(len(req.Body) > padding)
			}
		})
	}
	req.Reply(answer)
}

// update changes the judge, and publishes its verdicts.
func (d *Detector) update(change func(*judge)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	j, old := &d.mu.judge, d.verdicts.Load()
	change(j)
	var now verdicts
	eject := func(name string, s State) {
		if now.ejected == nil {
			now.ejected = map[string]State{}
		}
		now.ejected[name] = s
	}
	for name, m := range j.members {
		if m.said.state != InService {
			eject(name, m.said.state)
		}
		if m.doubted {
			now.doubted = append(now.doubted, name)
		}
	}
	slices.Sort(now.doubted)
	now.own.Reason, now.own.OnlyDisk = j.reason(), j.slowness() == ""
	if j.state != InService {
		eject("", j.state)
		if now.own.Since = time.Now(); old.ejected[""] != InService {
			now.own.Since, now.own.Reason = old.own.Since, cmp.Or(now.own.Reason, old.own.Reason) // it returns at the end of a round
		}
	}
	if old == nil || old.own != now.own || !maps.Equal(old.ejected, now.ejected) || !slices.Equal(old.doubted, now.doubted) {
		d.verdicts.Store(new(now))
	}
}
