package usage

import (
	"context"
	"encoding/binary"
	"log/slog"
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/eviction/maxdata"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/codec"
)

const (
	// pollEvery is how often the members' usage is polled while no writer asks for it.
	pollEvery = 250 * time.Millisecond
	// pollPause is the least time between two polls.
	pollPause = time.Millisecond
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
	Logger      *slog.Logger
}

// Run polls until ctx ends. The node must be a member.
func (p *Poller) Run(ctx context.Context) error {
	refusals := refusalLog{log: p.Logger}
	for {
		var due <-chan time.Time
		if p.Monitor.Settings().MaxData > 0 {
			p.Monitor.Poll(func() []maxdata.Usage { return p.gatherUsage(ctx) })
			time.Sleep(pollPause)
		}
		if s := p.Monitor.Settings(); s.MaxData > 0 || refusals.refusing {
			refusals.observe(p.Now(), s, p.Usage)
			due = time.After(pollEvery)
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

// gatherUsage returns the usage of this node, and of the members that answer.
func (p *Poller) gatherUsage(ctx context.Context) []maxdata.Usage {
	m := p.Mesh
	names := slices.DeleteFunc(m.Others(m.View().Ring), func(name string) bool { return !m.Peers.Up(name) })
	answers := m.Ask(ctx, names, peer.KindUsage, nil, pollTimeout)
	nodes := []maxdata.Usage{p.pollSelf()}
	for _, name := range names {
		if u, ok := decodeUsage(name, answers[name]); ok {
			nodes = append(nodes, u)
		}
	}
	return nodes
}

func (p *Poller) pollSelf() maxdata.Usage {
	u := p.Usage()
	if s := p.Monitor.Settings(); (s.Evicts() || u.Probing) && u.Bytes > s.MaxData {
		p.WakeEvictor()
	}
	return u
}

// Serve answers another node's poll. It does not block.
func (p *Poller) Serve(req *peer.Request) { req.Reply(encodeUsage(p.pollSelf())) }

// A usage is its bytes and these flags, each as a varint.
const (
	flagCounting = 1 << iota
	flagExhausted
	flagCatchingUp
	flagCompacting
	flagProbing
)

func encodeUsage(u maxdata.Usage) []byte {
	flags := flagIf(u.Counting, flagCounting) | flagIf(u.Exhausted, flagExhausted) | flagIf(u.CatchingUp, flagCatchingUp) |
		flagIf(u.Compacting, flagCompacting) | flagIf(u.Probing, flagProbing)
	return binary.AppendUvarint(binary.AppendUvarint(nil, uint64(u.Bytes)), flags)
}

func flagIf(set bool, flag uint64) uint64 {
	if set {
		return flag
	}
	return 0
}

func decodeUsage(node string, body []byte) (u maxdata.Usage, ok bool) {
	r := codec.Read(body)
	bytes, flags := int64(r.Uint()), r.Uint()
	return maxdata.Usage{
		Node: node, Bytes: bytes,
		Counting: flags&flagCounting != 0, Exhausted: flags&flagExhausted != 0, CatchingUp: flags&flagCatchingUp != 0,
		Compacting: flags&flagCompacting != 0, Probing: flags&flagProbing != 0,
	}, !r.Bad && bytes >= 0
}
