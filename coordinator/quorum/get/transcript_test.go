package get

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// TestTranscripts replays the files in testdata. Each block is a get of one key that node n0 runs:
//
//	get r=2 owners=(n0,n1,n2) [fallbacks=(n3)] [down=(n1)] [degraded=(n3)] [origin=n3] [first=n1] [local=old] [strict] [seeks-hints]
//
// Its lines are the events:
//
//	n1 agrees, n1 has new    n1 answers with the local cell, or with another: old, new, other or nothing
//	n1 is ahead              n1 has more writes than it can send
//	n1 fails, n1 times out, n1 breaks off, n1 is no owner
//	n1 is down               the failure detector says so
//	20ms                     time passes
//
// The cell new has replaced old, and other is concurrent with both. Nodes are late after 20 ms, and owners have 100 ms until
// fallbacks are asked. The output has the requests that follow from each event, and the reply once the get is done.
func TestTranscripts(t *testing.T) {
	t.Parallel()
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			s := newTranscript(t, d)
			for line := range strings.Lines(d.Input) {
				s.play(t, strings.TrimSpace(line))
			}
			return s.out.String()
		})
	})
}

// transcript is the driver of one get.
type transcript struct {
	get       Get
	statuses  map[string]route.Status
	positions map[string]int
	cells     map[string]*version.Cell
	local     *version.Cell
	isStrict  bool
	now, half time.Time
	isDone    bool
	out       strings.Builder
}

func (s *transcript) Status(node string) route.Status        { return s.statuses[node] }
func (s *transcript) HedgeDelay(string, uint8) time.Duration { return 20 * time.Millisecond }
func (s *transcript) CanRelay(origin, node string) bool      { return origin != "" && origin != node }

func newTranscript(t *testing.T, d *datadriven.TestData) *transcript {
	s := &transcript{statuses: map[string]route.Status{}, positions: map[string]int{}, cells: sampleCells(t), isStrict: d.HasArg("strict")}
	s.now = time.Unix(0, 0)
	s.half = s.now.Add(100 * time.Millisecond)
	var owners, down, degraded []string
	var local string
	p := Plan{Self: "n0", SeeksHints: d.HasArg("seeks-hints"), RerouteBy: s.half}
	d.ScanArgs(t, "r", &p.R)
	d.ScanArgs(t, "owners", &owners)
	for key, to := range map[string]any{"fallbacks": &p.Fallbacks, "down": &down, "degraded": &degraded, "origin": &p.Origin, "first": &p.First, "local": &local} {
		d.MaybeScanArgs(t, key, to)
	}
	for _, node := range degraded {
		s.statuses[node] = route.Status{Disk: route.CannotStore}
	}
	p.List, p.IsOwner = &ring.Preference{Owners: owners, Width: len(owners)}, slices.Contains(owners, p.Self)
	p.Owners = slices.DeleteFunc(slices.Clone(owners), func(node string) bool { return node == p.Self || slices.Contains(down, node) })
	p.Direct, s.local = len(p.Owners), s.cells[local]
	var own *Answer
	if p.IsOwner {
		own = new(Answer)
	}
	s.get.Init(p, s)
	s.report("at first", s.get.Start(own, s.now))
	return s
}

func sampleCells(t *testing.T) map[string]*version.Cell {
	cells := map[string]*version.Cell{}
	for i, write := range []struct{ value, replaces string }{{"old", ""}, {"new", "old"}, {"other", ""}} {
		mint := version.Mint{Actor: vclock.Actor{ID: 1}, Time: 1}
		if mint.Actor.ID += uint64(i); i > 0 {
			mint.Time++
		}
		cell, _, _, err := cells[write.replaces].Put(mint, version.Write{Value: []byte(write.value)})
		if err != nil {
			t.Fatal(err)
		}
		cells[write.value] = cell
	}
	return cells
}

var failures = map[string]error{
	"fails":       &peer.RemoteError{Code: peer.CodeFailed},
	"times out":   peer.ErrTimeout,
	"breaks off":  errors.New("connection reset"),
	"is no owner": &peer.RemoteError{Code: peer.CodeNotOwner},
}

func (s *transcript) play(t *testing.T, line string) {
	node, event, _ := strings.Cut(line, " ")
	if wait, err := time.ParseDuration(node); err == nil {
		s.now = s.now.Add(wait)
		asks, next := s.get.Tick(s.now, s.half, s.now.Add(time.Hour))
		if wait = next.Sub(s.now); wait < time.Hour && !s.get.IsDone() {
			s.report(line, asks, fmt.Sprint("looks again after ", wait))
		} else {
			s.report(line, asks)
		}
		return
	}
	answer := Answer{Cells: []wire.Answer{{Status: wire.Same}}, Err: failures[event]}
	switch name, has := strings.CutPrefix(event, "has "); {
	case event == "is down":
		s.statuses[node] = route.Status{Contact: route.Silent}
		return
	case event == "is ahead":
		answer.Cells[0].Status = wire.Delta
	case has && s.cells[name] != nil:
		answer.Cells[0] = wire.Answer{Status: wire.Found, Cell: s.cells[name]}
	case event == "has nothing" && s.local != nil:
		answer.Cells[0].Status = wire.Absent
	case event != "agrees" && event != "has nothing" && answer.Err == nil:
		t.Fatalf("%q?", line)
	}
	pos, isAsked := s.positions[node]
	if !isAsked {
		t.Fatalf("%s has not been asked", node)
	}
	s.report(line, s.get.Step(pos, answer, s.now))
}

// report prints what follows from an event.
func (s *transcript) report(event string, asks []Ask, more ...string) {
	var effects []string
	for _, ask := range asks {
		s.positions[ask.Node] = ask.Pos
		if effects = append(effects, "asks "+ask.Node); ask.IsRelayed {
			effects[len(effects)-1] += " through " + s.get.Origin
		}
	}
	if s.get.IsDone() && !s.isDone {
		s.isDone, effects = true, append(effects, s.describeReply()...)
	}
	if effects = append(effects, more...); len(effects) == 0 {
		effects = []string{"-"}
	}
	fmt.Fprintf(&s.out, "%s: %s\n", event, strings.Join(effects, ", "))
}

func (s *transcript) describeReply() []string {
	r := s.get.Reply(0, s.local, s.isStrict)
	missed, _ := errors.AsType[*route.NoQuorumError](r.Err)
	redirect, _ := errors.AsType[*route.RedirectError](r.Err)
	switch {
	case s.get.NeedsReroute():
		return []string{"is repeated under a newer ring"}
	case s.get.LacksFirst():
		return []string{"gives up on " + s.get.First}
	case redirect != nil:
		return []string{"redirects to " + redirect.Node}
	case missed != nil && missed.Unknown:
		return []string{"cannot tell whether the key exists"}
	case missed != nil:
		return []string{fmt.Sprintf("fails with %d of %d", missed.Got, missed.Need)}
	case r.Cell == nil:
		return []string{"replies nothing"}
	}
	var values []string
	for _, v := range r.Cell.Versions {
		values = append(values, string(v.Value))
	}
	slices.Sort(values)
	effects := []string{"replies " + strings.Join(values, " and ")}
	if r.IsBehind && s.get.IsOwner {
		r.Stale = append(r.Stale, s.get.Self)
	}
	for _, node := range r.Stale {
		effects = append(effects, "repairs "+node)
	}
	return effects
}
