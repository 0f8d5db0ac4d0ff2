package sim

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/status/report"
)

// These tests keep leaders holding writes while the members or their disks change.

// tallyPause is the time between two requests of a tallyLoad's client.
const tallyPause = 50 * time.Millisecond

// tallyLoad increments counters, and knows their sums. None of its requests may fail.
type tallyLoad struct {
	*siteRun
	sums       map[string]*atomic.Int64 // by key
	hasScripts bool
}

// newTallyLoad returns a load with a counter for each leader.
func newTallyLoad(s *siteRun, hasScripts bool) *tallyLoad {
	succeed(s.t, s.AwaitSettled())
	l := &tallyLoad{siteRun: s, sums: map[string]*atomic.Int64{}, hasScripts: hasScripts}
	for _, node := range s.Names() {
		l.sums[s.ledBy(node, 1)[0]] = new(atomic.Int64)
	}
	return l
}

// during runs a client for each counter at each of some nodes, from shortly before an action until its end.
func (l *tallyLoad) during(nodes []string, action func()) {
	var isOver atomic.Bool
	var running sync.WaitGroup
	defer running.Wait()
	defer isOver.Store(true)
	for i, node := range nodes {
		for key := range l.sums {
			running.Go(func() {
				client := l.newClient(node)
				defer client.Close()
				for round := i; !isOver.Load(); round++ { // so that a fault meets different commands
					if err := l.runRound(client, key, key+node, round); err != nil {
						l.t.Errorf("%s, at %s: %v", time.Now().Format(time.StampMilli), node, err)
					}
					time.Sleep(tallyPause)
				}
			})
		}
	}
	time.Sleep(500 * time.Millisecond)
	action()
}

// runRound increments a counter, or overwrites a key that only this client uses.
func (l *tallyLoad) runRound(client *Client, counter, own string, round int) error {
	command := []string{"INCR", counter}
	switch {
	case round%4 == 1:
		got := FormatReply(client.Pipeline([]string{"SET", own, fmt.Sprint(round)}, []string{"GET", own}))
		if got != fmt.Sprintf("[OK %d]", round) {
			return fmt.Errorf("SET and GET of %s in round %d: %s", own, round, got)
		}
		return nil
	case round%4 == 3 && l.hasScripts:
		command = []string{"EVAL", "return redis.call('INCR', KEYS[1])", "1", counter}
	}
	before := l.sums[counter].Load()
	reply, err := client.Do(command...)
	if n, _ := reply.(int64); n <= before {
		return fmt.Errorf("%q after %d increments: %s", command, before, FormatReply(reply, err))
	}
	l.sums[counter].Add(1)
	return nil
}

// wantSums compares the counters with the acknowledged increments, once the cluster has settled.
func (l *tallyLoad) wantSums() {
	l.t.Helper()
	succeed(l.t, l.AwaitSettled())
	for key, sum := range l.sums {
		l.wantOneOf("eu1", "GET "+key, fmt.Sprint(sum.Load()))
	}
}

// awaitTransfer returns as soon as some slots have a pending owner.
func (s *siteRun) awaitTransfer() {
	s.t.Helper()
	isReceiving := func(m report.Member) bool { return m.Incoming > 0 }
	for began := time.Now(); !slices.ContainsFunc(s.status("eu1").Members, isReceiving); time.Sleep(10 * time.Millisecond) {
		if time.Since(began) > 10*time.Second {
			s.t.Fatal("no slot has a pending owner")
		}
	}
}

// changeFault is a fault that begins while slots move. eu1 and eu2 stay well.
type changeFault struct {
	name, begin, end string
	sparesLeaders    bool
}

// A join is no second fault.
func TestOneFaultDuringAJoin(t *testing.T) {
	testFaultsDuring(t, "start eu4", 3, 4,
		changeFault{name: "pause", begin: "freeze eu3", end: "thaw eu3"},
		changeFault{name: "dead", begin: "crash eu3 silent", end: "start eu3"},
		changeFault{name: "newcomer", begin: "freeze eu4", end: "thaw eu4", sparesLeaders: true})
}

// A leave is no second fault.
func TestOneFaultDuringALeave(t *testing.T) {
	testFaultsDuring(t, "change eu1 leave eu4", 4, 3,
		changeFault{name: "cut", begin: "cut eu3|eu1 eu2 eu4", end: "heal"},
		changeFault{name: "leaver", begin: "freeze eu4", end: "thaw eu4"})
}

// testFaultsDuring runs each fault in a cluster of its own, which has so many members before and after a change.
func testFaultsDuring(t *testing.T, change string, before, after int, faults ...changeFault) {
	for _, f := range faults {
		t.Run(f.name, func(t *testing.T) {
			inSite(t, before, nil, func(s *siteRun) {
				l, healthy := newTallyLoad(s, false), []string{"eu1", "eu2"}
				l.during(healthy, func() {
					s.mustFault(s.t, change)
					s.awaitTransfer()
					s.mustFault(s.t, f.begin)
					time.Sleep(3 * time.Second)
					s.mustFault(s.t, f.end)
					s.awaitHandedOver(after)
				})
				s.wantMet(f.sparesLeaders || s.commitCounts(healthy...).Settled > 0, "some request loses its leader")
				l.wantSums()
			})
		})
	}
}

// After a slot's handover, its last owner has nobody who could admit a copy, although the cluster still has two members.
func TestTwoNodesShrinkToOne(t *testing.T) {
	inSite(t, 2, nil, func(s *siteRun) {
		l := newTallyLoad(s, true)
		l.during([]string{"eu1"}, func() {
			s.want("eu1", "DCLUSTER LEAVE eu2 FORCE", "OK")
			s.mustFault(s.t, "freeze eu2")
			time.Sleep(300 * time.Millisecond)
			s.wantMet(!isHandedOver(s.status("eu1"), 1), "the pause meets the leave")
			s.mustFault(s.t, "thaw eu2")
			s.awaitRemoved(s.t, "eu2", func() { time.Sleep(readyPoll) })
			time.Sleep(time.Second)
		})
		if dropped := s.commitCounts("eu1").Dropped; dropped > 0 {
			s.t.Errorf("the node that stays has dropped %d writes", dropped)
		}
		l.wantSums()
	})
}

// A full disk refuses a copy only after it has admitted it, and a full leader refuses a write before its copies leave. So
// full disks cost no epoch, and the deletes that free them go on (invariant: no dead end).
func TestFullDisksDropNoEpochs(t *testing.T) {
	const rounds = 30
	for name, full := range map[string][]string{"leader": {"eu1"}, "follower": {"eu2"}, "all": {"eu1", "eu2", "eu3"}} {
		t.Run(name, func(t *testing.T) {
			besideLeader(t, withMinFreeDisk, func(s *siteRun, tag string) {
				s.each("eu1", 2*rounds, "RPUSH "+tag+"list #")
				s.each("eu1", rounds, "SET "+tag+"# v")
				succeed(s.t, s.AwaitSettled())
				for _, node := range full {
					s.fillDisk(node)
				}
				sum := rounds
				if name == "all" {
					sum = 0
					time.Sleep(2 * time.Second) // until each node has noticed
				}
				for round := range rounds {
					node := s.Names()[round%3]
					got := s.do(node, "INCR "+tag+"counter")
					isRefused := strings.Contains(got, "disk full") && !strings.Contains(got, "UNCERTAIN")
					if sum == 0 && !isRefused || sum > 0 && got != fmt.Sprint("(integer) ", round+1) {
						s.t.Errorf("INCR at %s in round %d: %s", node, round, got)
					}
					s.want(node, fmt.Sprint("DEL ", tag, round), "(integer) 1")
					s.want(node, "LPOP "+tag+"list 1", fmt.Sprintf("[%d]", 2*round))
					s.want(node, "BLPOP "+tag+"list 1", fmt.Sprintf("[%slist %d]", tag, 2*round+1))
					time.Sleep(150 * time.Millisecond)
				}
				s.wantMet(sum == 0 || s.Node("eu3").stats().Degraded > 0, "the others know of the full disk")
				// One write may be held at the moment at which its leader's disk fills.
				if dropped := s.commitCounts(s.Names()...).Dropped; dropped > 1 {
					s.t.Errorf("%d writes were dropped", dropped)
				}

				s.setFree(0, full...)
				succeed(s.t, s.AwaitSettled())
				s.wantOneOf("eu1", "INCRBY "+tag+"counter 0", fmt.Sprint("(integer) ", sum))
				s.wantOneOf("eu1", "DBSIZE", "(integer) 1")
			})
		})
	}
}
