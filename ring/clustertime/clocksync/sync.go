package clocksync

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/ring/clustertime"
	"github.com/dynaring/dynaring/ring/mesh"
	"github.com/dynaring/dynaring/ring/peer"
)

const (
	// stepCheckEvery is how often a node checks whether its clock was stepped. Without a step,
	// it samples other clocks every sampleEvery, samplesPerRound members at a time.
	stepCheckEvery  = 250 * time.Millisecond
	sampleEvery     = 10 * time.Second
	samplesPerRound = 8
)

// Syncer compares a node's clock with those of the other members.
type Syncer struct {
	clock   *clustertime.Clock
	mesh    *mesh.Mesh
	log     *slog.Logger
	warning atomic.Pointer[string] // what is wrong with the clock
	tied    atomic.Bool            // the last comparison found no majority that agrees
}

// New returns a Syncer that corrects clock.
func New(clock *clustertime.Clock, m *mesh.Mesh, log *slog.Logger) *Syncer {
	return &Syncer{clock: clock, mesh: m, log: log}
}

// SampleNewPeer samples the clock of a newly connected member, so that the cluster time is
// right before clients are served.
func (s *Syncer) SampleNewPeer(who peer.Identity, ask mesh.AskFunc) {
	asked := s.clock.Monotonic()
	if answer, err := ask(peer.KindClock, nil); err == nil { // else Run asks again
		if s.recordSample(who.Name, answer, asked); s.lacksMajority() {
			s.compare()
		}
	}
}

// ConfirmedTime is [clustertime.Clock.Confirmed]. The only member of a site does not wait for Run to find
// that it is a majority, because no new peer prompts that before its first client comes.
func (s *Syncer) ConfirmedTime() time.Time {
	if !s.clock.IsConfirmed() {
		if r := s.mesh.View().Ring; r != nil && len(r.Members()) == 1 {
			s.compare()
		}
	}
	return s.clock.Confirmed()
}

// clockReply is the answer to a KindClock request, as JSON.
type clockReply struct {
	Own   time.Time            // the answering node's system clock
	Known map[string]time.Time // the clocks that it has sampled, by member
}

func (s *Syncer) recordSample(name string, answer []byte, asked time.Duration) {
	var c clockReply
	if err := json.Unmarshal(answer, &c); err == nil {
		s.clock.Observe(name, c.Own, c.Known, asked)
	}
}

// Serve answers a peer's request for this node's clock.
func (s *Syncer) Serve(req *peer.Request) {
	answer, err := json.Marshal(clockReply{s.clock.Own(), s.clock.Known()})
	if err != nil {
		req.Fail(peer.CodeFailed, err.Error()) // a clock beyond the year 9999
		return
	}
	req.Reply(answer)
}

// Run samples the members' clocks periodically. It samples all of them at once after this node's clock was
// stepped, and for as long as no majority agrees on the time. A tie can last until an operator sets a
// clock, so its samples back off exponentially.
func (s *Syncer) Run(ctx context.Context) error {
	tick := time.NewTicker(stepCheckEvery)
	defer tick.Stop()
	last, next, needsAll := -sampleEvery, 0, false
	var backoff time.Duration
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
		stepped, waited := s.clock.WasSet(), s.clock.Monotonic()-last
		if stepped || !s.tied.Load() {
			backoff = 0
		}
		urgent := stepped || s.lacksMajority() && waited >= backoff
		if waited < sampleEvery && !urgent {
			continue
		}
		var heard sync.WaitGroup
		others := s.mesh.AllOthers(s.mesh.View().Ring)
		samples := min(samplesPerRound, len(others))
		if urgent || needsAll {
			samples = len(others)
		}
		for range samples {
			name := others[next%len(others)]
			if next++; !s.mesh.Peers.Up(name) {
				continue
			}
			heard.Add(1)
			asked := s.clock.Monotonic()
			s.mesh.Peers.Call(name, peer.Foreground, peer.KindClock, nil, time.Now().Add(clustertime.Slack/2), func(r peer.Reply) {
				defer heard.Done()
				if r.Err == nil {
					s.recordSample(name, r.Body, asked)
				}
			})
		}
		heard.Wait()
		verdict := s.compare()
		s.warn(verdict)
		last, needsAll = s.clock.Monotonic(), verdict.NeedsSamples
		backoff = min(max(2*backoff, stepCheckEvery/2), sampleEvery)
	}
}

// compare corrects the cluster time by the samples. A node without a ring does not know who counts.
func (s *Syncer) compare() clustertime.Verdict {
	r := s.mesh.View().Ring
	if r == nil {
		return s.clock.Compare(nil, math.MaxInt)
	}
	v := s.clock.Compare(s.mesh.AllOthers(r), 1+len(s.mesh.Others(r)))
	s.tied.Store(v.Spread > 0)
	return v
}

// lacksMajority reports whether the time may be wrong: a confirmed time can still be behind.
func (s *Syncer) lacksMajority() bool { return !s.clock.IsConfirmed() || s.tied.Load() }

// warn logs when clock skew begins or ends.
func (s *Syncer) warn(v clustertime.Verdict) {
	text := skewWarning(s.mesh.Self, v)
	if old := s.warning.Swap(&text); old != nil && (*old == "") == (text == "") || old == nil && text == "" {
		return
	}
	if text == "" {
		s.log.Info("clock skew has ended")
	} else {
		s.log.Warn(text)
	}
}

// skewWarning describes a node's clock skew, with advice; "" if there is none.
func skewWarning(name string, v clustertime.Verdict) string {
	const cure = "set the clock and check NTP"
	off := v.Offset.Abs().Round(time.Second)
	switch {
	case v.Offset > 0:
		return fmt.Sprintf("the clock of %s is %v ahead of the majority: %s. Until then, keys expire by the majority's time", name, off, cure)
	case v.Offset < 0:
		return fmt.Sprintf("the clock of %s is %v behind the majority: %s. Until then, keys expire by the majority's time", name, off, cure)
	case v.Spread > 0:
		return fmt.Sprintf("clock skew of %v between the nodes, and no majority agrees on the time: %s on every node. Until then, keys expire earlier at some nodes", v.Spread.Round(time.Second), cure)
	}
	return ""
}

// Warning returns the current warning about clock skew; "" if there is none.
func (s *Syncer) Warning() string {
	if text := s.warning.Load(); text != nil {
		return *text
	}
	return ""
}
