package usage

import (
	"cmp"
	"context"
	"encoding/binary"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/dynaring/dynaring/coordinator/eviction/maxdata"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/codec"
)

const (
	// refreshEvery is how soon the monitor learns of this node's usage, and of members that are down.
	refreshEvery = 250 * time.Millisecond
	// pollPause is the least time between two polls, and memberPause that for each member that was asked. So a node
	// whose writers wait sends no more in a large cluster than in a small one.
	pollPause   = time.Millisecond
	memberPause = pollPause / 4
	// pollTimeout is how long a poll waits for a member. One that is silent for longer holds
	// no writer back.
	pollTimeout = 250 * time.Millisecond
	// refusalLogPause is the least time between two lines about refused writes. A node at the bound
	// may begin and end refusing with every write.
	refusalLogPause = 10 * time.Second
)

// Poller keeps a monitor's usage current while max-data is set.
type Poller struct {
	*Meter
	// WakeEvictor is called when a poll finds this node over the bound. It must not block.
	WakeEvictor func()
	// NoteRequest is called before a member's poll is answered. It must not block.
	NoteRequest func(from string)
	Logger      *slog.Logger

	reports map[string]report // the latest of each member that is up; only Run uses it
	asked   int               // members, by the last poll or refresh; likewise

	mu struct {
		sync.Mutex
		last, announced report            // of this node
		settings        *maxdata.Settings // of the announcement
	}
}

// report is a usage on its way. Announcements and the answers to polls can overtake each other, so a process numbers them.
type report struct {
	maxdata.Usage
	process, serial uint64
}

func (r report) isOlderThan(o report) bool { return r.process == o.process && r.serial < o.serial }

// Run polls until ctx ends. The node must be a member.
func (p *Poller) Run(ctx context.Context) error {
	refusals := refusalLog{log: p.Logger}
	for {
		var due <-chan time.Time
		if p.Monitor.Settings().MaxData > 0 {
			if p.Monitor.NeedsPoll() {
				p.Monitor.Poll(func() []maxdata.Usage { return p.gatherUsage(ctx, p.Mesh.View().Ring.Names()) })
			} else {
				p.Monitor.Refresh(func(ask []string) []maxdata.Usage { return p.gatherUsage(ctx, ask) })
			}
			time.Sleep(max(pollPause, time.Duration(p.asked)*memberPause))
		}
		if s := p.Monitor.Settings(); s.MaxData > 0 || refusals.refusing {
			refusals.observe(p.Now(), s, p.Usage)
			due = time.After(refreshEvery)
		}
		select {
		case <-due:
		case <-p.Monitor.PollWanted():
		case <-ctx.Done():
			return nil
		}
	}
}

// refusalLog logs when this node begins and ends refusing writes.
type refusalLog struct {
	log      *slog.Logger
	refusing bool      // according to the last line
	next     time.Time // no line comes before it
}

func (r *refusalLog) observe(now time.Time, s *maxdata.Settings, usage func() maxdata.Usage) {
	if now.Before(r.next) {
		return
	}
	u := usage()
	if s.IsFull(u) == r.refusing {
		return
	}
	r.refusing, r.next = !r.refusing, now.Add(refusalLogPause)
	if r.refusing {
		r.log.Warn("max-data is reached: refusing writes that grow this node's data", "problem", describeProblem(s, u, nil, 0, ""))
	} else {
		r.log.Info("no longer refusing writes for max-data")
	}
}

// gatherUsage returns the latest usage of this node, and of the members that are up. It asks the given members, and
// leaves out any of them that does not answer.
func (p *Poller) gatherUsage(ctx context.Context, wanted []string) []maxdata.Usage {
	m := p.Mesh
	up := slices.DeleteFunc(m.Others(m.View().Ring), func(name string) bool { return !m.Peers.Up(name) })
	ask := slices.DeleteFunc(slices.Clone(up), func(name string) bool { return !slices.Contains(wanted, name) })
	answers := m.Ask(ctx, ask, peer.KindUsage, nil, pollTimeout)
	nodes, reports := []maxdata.Usage{p.pollSelf().Usage}, make(map[string]report, len(up))
	for _, name := range up {
		body := answers[name]
		if !slices.Contains(ask, name) {
			body = m.Outliers.Usage(name)
		} else if body == nil {
			continue
		}
		r, ok := decodeReport(name, body)
		if last, known := p.reports[name]; known && (!ok || r.isOlderThan(last)) {
			r, ok = last, true
		}
		if ok {
			nodes, reports[name] = append(nodes, r.Usage), r
		}
	}
	p.reports, p.asked = reports, len(ask)
	return nodes
}

// pollSelf returns this node's usage, and announces it if it is news. So whatever a poll has seen is corrected
// by a later announcement.
func (p *Poller) pollSelf() report {
	p.mu.Lock()
	defer p.mu.Unlock()
	s, r := p.Monitor.Settings(), report{p.Usage(), cmp.Or(p.mu.last.process, rand.Uint64()|1), p.mu.last.serial + 1}
	if p.mu.last = r; p.mu.settings != s || s.IsNews(p.mu.announced.Usage, r.Usage) {
		p.mu.announced, p.mu.settings = r, s
	}
	if (s.Evicts() || r.Probing) && r.Bytes > s.MaxData {
		p.WakeEvictor()
	}
	return r
}

// Announcement returns what the health checks say about this node's usage; nil without max-data. It does not block.
func (p *Poller) Announcement() []byte {
	if p.Monitor.Settings().MaxData == 0 {
		return nil
	}
	p.pollSelf()
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.mu.announced.encode()
}

// Serve answers another node's poll. It does not block.
func (p *Poller) Serve(req *peer.Request) {
	p.NoteRequest(req.From.Name)
	req.Reply(p.pollSelf().encode())
}

// A report is its bytes, these flags, its process and its serial, each as a varint.
const (
	flagCounting = 1 << iota
	flagExhausted
	flagCatchingUp
	flagCompacting
	flagProbing
)

func (r report) encode() []byte {
	u := r.Usage
	flags := flagIf(u.Counting, flagCounting) | flagIf(u.Exhausted, flagExhausted) | flagIf(u.CatchingUp, flagCatchingUp) |
		flagIf(u.Compacting, flagCompacting) | flagIf(u.Probing, flagProbing)
	b := binary.AppendUvarint(binary.AppendUvarint(nil, uint64(u.Bytes)), flags)
	return binary.AppendUvarint(binary.AppendUvarint(b, r.process), r.serial)
}

func flagIf(set bool, flag uint64) uint64 {
	if set {
		return flag
	}
	return 0
}

func decodeReport(node string, body []byte) (out report, ok bool) {
	r := codec.Read(body)
	bytes, flags := int64(r.Uint()), r.Uint()
	out.process, out.serial = r.Uint(), r.Uint()
	out.Usage = maxdata.Usage{
		Node: node, Bytes: bytes,
		Counting: flags&flagCounting != 0, Exhausted: flags&flagExhausted != 0, CatchingUp: flags&flagCatchingUp != 0,
		Compacting: flags&flagCompacting != 0, Probing: flags&flagProbing != 0,
	}
	return out, !r.Bad && bytes >= 0
}
