package quorum

import (
	"fmt"
	"math/bits"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/coordinator/quorum/tally"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
)

// scripted is a peerState that a golden file sets. By default a node is Healthy.
type scripted struct {
	stand map[string]route.Status
}

func newScripted() *scripted {
	return &scripted{map[string]route.Status{}}
}

// hear applies a line that describes a node, and reports whether the line is one.
func (s *scripted) hear(node, what string) bool {
	switch what {
	case "is down":
		s.stand[node] = route.Status{Contact: route.Silent}
	case "is degraded":
		s.stand[node] = route.Status{Disk: route.CannotStore}
	default:
		return false
	}
	return true
}

func (s *scripted) Status(node string) route.Status        { return s.stand[node] }
func (s *scripted) HedgeDelay(string, uint8) time.Duration { return 20 * time.Millisecond }
func (s *scripted) CanRelay(origin, node string) bool      { return origin != "" && origin != node }

// nodesOf returns the nodes that an argument of a golden file lists.
func nodesOf(d *datadriven.TestData, key string) []string {
	for _, arg := range d.CmdArgs {
		if arg.Key == key {
			return arg.Vals
		}
	}
	return nil
}

// TestCopies replays testdata/copies: a write that node n0 runs, then what happens, one
// event a line, and to whom the cells are sent because of it. Owners are late after 10 ms,
// and fallbacks after 20 ms.
func TestCopies(t *testing.T) {
	datadriven.RunTest(t, "testdata/copies", func(t *testing.T, d *datadriven.TestData) string {
		present, pendingOwners, o := nodesOf(d, "owners"), nodesOf(d, "pending"), newScripted()
		for _, n := range nodesOf(d, "degraded") {
			o.hear(n, "is degraded")
		}
		k := copies{fallbacks: nodesOf(d, "fallbacks"), calls: []copyCall{{node: "n0"}}}
		if present[0] == "n0" {
			present, k.calls[0].owner = present[1:], "n0"
		}
		for _, n := range present {
			k.calls = append(k.calls, copyCall{node: n, owner: n})
		}
		for _, n := range pendingOwners {
			k.calls = append(k.calls, copyCall{node: n})
		}
		if len(k.fallbacks) > 0 {
			k.hedgeDelays = slices.Repeat([]time.Duration{10 * time.Millisecond}, len(k.calls))
		}
		for _, n := range nodesOf(d, "missing") {
			k.addMissingOwner(n)
		}
		need := 0
		d.ScanArgs(t, "need", &need)
		d.MaybeScanArgs(t, "origin", &k.origin)
		k.tally = tally.New(need, tally.Bit(1+len(present))-1)
		k.tally.Loose = true
		if d.HasArg("commit") { // n0 is its leader
			k.tally.Required, k.calls[0].covered = tally.Bit(0), true
		}
		began := time.Unix(0, 0)
		now := began
		k.expires = began.Add(wire.OpLifetime)

		var out strings.Builder
		say := func(what, more string) {
			fmt.Fprintf(&out, "%s: %s%v, %d of %d%s\n", what, sentTo(&k), k.result, k.tally.Acks(), k.tally.Need, more)
		}
		more := ""
		if lost := k.start(now, o); lost > 0 {
			more = fmt.Sprintf(", nobody covers for %d", lost)
		}
		say("at first", more)
		for line := range strings.Lines(d.Input) {
			line = strings.TrimSpace(line)
			who, what, _ := strings.Cut(line, " ")
			if wait, err := time.ParseDuration(who); err == nil {
				now = now.Add(wait)
				last := now.Add(time.Second)
				more := ""
				if next := k.hedge(now, last, o); next != last {
					more = fmt.Sprintf(", looks again after %v", next.Sub(now))
				}
				k.decideResult()
				say(line, more)
				continue
			}
			if o.hear(who, what) {
				continue
			}
			say(line, answerOf(t, d, &k, who, what, now, o))
		}
		return out.String()
	})
}

// answerOf gives a node's answer to copies, as replication.recordAnswer does.
func answerOf(t *testing.T, d *datadriven.TestData, k *copies, node, what string, now time.Time, o peerState) (more string) {
	pos := slices.IndexFunc(k.calls, func(c copyCall) bool { return c.node == node })
	if pos < 0 {
		d.Fatalf(t, "%s was sent nothing", node)
	}
	err := map[string]error{
		"stores":                nil,
		"fails":                 peer.ErrLost,
		"times out":             peer.ErrTimeout,
		"is overloaded":         peer.ErrOverloaded,
		"refuses further hints": &peer.RemoteError{Code: peer.CodeHintsFull},
		"gets it too late":      &peer.RemoteError{Code: peer.CodeStale},
	}
	failure, known := err[what]
	switch {
	case !known:
		d.Fatalf(t, "%q?", what)
	case failure == nil:
		k.tally.RecordAnswer(pos, true)
	case k.retryLate(pos, failure, now, o):
	case !k.recordFailure(pos, failure, now, o):
		more = ", nobody covers for it"
	}
	k.decideResult()
	return more
}

// sentTo describes what is sent now.
func sentTo(k *copies) string {
	var all []string
	for to := k.tally.TakeUnsent(); to != 0; to &= to - 1 {
		c := k.calls[bits.TrailingZeros64(to)]
		s := c.node
		if c.hint {
			s += " for " + c.owner
		}
		if c.relayed {
			s += " through " + k.origin
		}
		if c.force {
			s += " by all means"
		}
		if c.retried {
			s += " again"
		}
		all = append(all, s)
	}
	if len(all) == 0 {
		return ""
	}
	return "to " + strings.Join(all, ", ") + "; "
}

// Whatever the nodes answer, and in whichever order, a write at W = 2 is acknowledged only once two owners of each group
// have it, or all owners that have not failed. So no read of two working owners misses it (invariant: read your writes).
func TestAcknowledgedWriteMeetsEveryRead(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		for range 50 {
			checkOneWrite(t)
		}
	})
}

// checkOneWrite draws a write of node n0, and the answers to it.
func checkOneWrite(t *rapid.T) {
	groups := rapid.SampledFrom([][]uint64{{0b111}, {0b111, 0b1110}, {0b111, 0b1011}, {0b1110}, {0b1110, 0b11100}}).Draw(t, "groups")
	owners, o, now := groups[0]|groups[len(groups)-1], newScripted(), time.Unix(0, 0)
	k := copies{fallbacks: []string{"f1", "f2", "f3"}, expires: now.Add(wire.OpLifetime), tally: tally.New(2, owners|tally.Bit(0))}
	for pos := range bits.Len64(owners) {
		name := fmt.Sprint("n", pos)
		k.calls, k.hedgeDelays = append(k.calls, copyCall{node: name, owner: name}), append(k.hedgeDelays, time.Millisecond)
	}
	if owners&tally.Bit(0) == 0 {
		k.calls[0].owner = ""
	}
	if k.tally.Loose = true; len(groups) > 1 {
		k.tally.Groups = &[]tally.Group{{Need: 2, Width: 3, Members: groups[0]}, {Need: 2, Width: 3, Members: groups[1]}}
	}
	working := owners &^ tally.Bit(0) // the writer has the write in memory
	for k.start(now, o); k.result == tally.Pending && k.tally.Waiting() != 0; k.decideResult() {
		waiting := k.tally.Waiting()
		for range rapid.IntRange(0, bits.OnesCount64(waiting)-1).Draw(t, "nodes before the next to answer") {
			waiting &= waiting - 1
		}
		pos := bits.TrailingZeros64(waiting)
		switch rapid.SampledFrom([]string{"stores", "stores", "fails", "is overloaded", "is late"}).Draw(t, "answer") {
		case "stores":
			k.tally.RecordAnswer(pos, true)
		case "fails":
			working &^= tally.Bit(pos)
			k.recordFailure(pos, peer.ErrLost, now, o)
		case "is overloaded":
			k.recordFailure(pos, peer.ErrOverloaded, now, o)
		case "is late":
			now = now.Add(time.Second)
			k.hedge(now, now.Add(time.Second), o)
		}
	}
	for _, group := range groups {
		stored := k.tally.Succeeded
		if k.result == tally.Met && bits.OnesCount64(group&stored) < 2 && group&working&^stored != 0 {
			t.Fatalf("acknowledged by %b, although %b of the owners %b work", stored, group&working, group)
		}
	}
}
