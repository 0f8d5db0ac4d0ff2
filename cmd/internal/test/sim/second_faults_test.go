package sim

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/ring"
)

// These tests have the second faults that defeat a leader which stores a write first, and undoes it later.

// besideLeader runs a test on three settled nodes, with a hash tag that eu1 leads. configure may be nil.
func besideLeader(t *testing.T, configure func(*config.Config), test func(s *siteRun, tag string)) {
	inSite(t, 3, configure, func(s *siteRun) {
		succeed(s.t, s.AwaitSettled())
		test(s, s.tagsOwnedBy(1, "eu1")[0])
	})
}

// warmUp repeats some commands until their leader has its leases.
func (s *siteRun) warmUp(node string, commands ...string) {
	for began := time.Now(); time.Since(began) < 3*time.Second; time.Sleep(50 * time.Millisecond) {
		for _, command := range commands {
			s.await(node, command, "(integer)")
		}
	}
}

// wantOneOf fails the test unless a command on a new connection gets one of some replies.
func (s *siteRun) wantOneOf(node, command string, replies ...string) {
	s.t.Helper()
	s.client(node).Close() // the node may have restarted
	if got := s.do(node, command); !slices.Contains(replies, got) {
		s.t.Errorf("%s at %s: %s, want one of %q", command, node, got, replies)
	}
}

// With --durability one, a crash of all nodes loses no acknowledged write, also if the leader restarts last.
func TestCrashAtDurabilityOneLosesNothing(t *testing.T) {
	besideLeader(t, func(cfg *config.Config) { cfg.Durability = "one" }, func(s *siteRun, tag string) {
		for i := range 50 {
			s.want("eu1", fmt.Sprint("RPUSH ", tag, "jobs ", i), "(integer)")
		}
		s.mustFault(s.t, "crash eu1", "crash eu2", "crash eu3", "start eu2", "start eu3")
		succeed(s.t, s.AwaitReady())
		s.mustFault(s.t, "start eu1")
		succeed(s.t, s.AwaitSettled())
		s.wantOneOf("eu2", "LLEN "+tag+"jobs", "(integer) 50")
	})
}

// A transaction that fails at a mute leader stays whole, although a write at W = 1 then builds on one of its keys.
func TestFailedTransactionStaysWhole(t *testing.T) {
	besideLeader(t, nil, func(s *siteRun, tag string) {
		const lanes = 48 // a multiple of the number of lanes, so that both slots have the same one
		laneOf := func(key string) uint16 { return ring.Slot([]byte(key)) % lanes }
		var other string
		for _, candidate := range s.tagsOwnedBy(6*lanes, "eu1")[1:] {
			if laneOf(candidate) == laneOf(tag) {
				other = candidate
			}
		}
		s.want("eu1", fmt.Sprint("MSET ", tag, " 1000 ", other, " 1000"), "OK")
		s.warmUp("eu1", "INCRBY "+tag+" 0", "INCRBY "+other+" 0")
		s.mustFault(s.t, "cut-one-way eu1 eu2", "cut-one-way eu1 eu3")
		if _, result := transact(s.client("eu1"), "DECRBY "+tag+" 100", "INCRBY "+other+" 100"); result == Acked {
			s.t.Fatal("a mute leader has acknowledged a transaction")
		}
		s.want("eu1", "DQUORUM R 1 W 1", "OK")
		s.do("eu1", "INCRBY "+tag+" 0")
		time.Sleep(2 * time.Second)
		s.mustFault(s.t, "heal")
		time.Sleep(3 * time.Second)
		succeed(s.t, s.AwaitSettled())
		s.wantOneOf("eu2", "MGET "+tag+" "+other, "[1000 1000]", "[900 1100]")
	})
}

// A leader keeps acknowledged writes of which it has the last copy: one follower was down, and the other's disk is set back.
func TestLastCopyStays(t *testing.T) {
	besideLeader(t, nil, func(s *siteRun, tag string) {
		s.want("eu1", "SET "+tag+"secret old", "OK")
		succeed(s.t, s.AwaitSettled())
		s.Node("eu2").Disk.Snapshot()
		time.Sleep(2 * time.Second)
		s.mustFault(s.t, "crash eu3")
		time.Sleep(time.Second)
		for i := range 19 {
			s.want("eu1", fmt.Sprint("RPUSH ", tag, "jobs ", i), "(integer)")
		}
		if _, result := transact(s.client("eu1"), "RPUSH "+tag+"jobs last", "DEL "+tag+"secret"); result != Acked {
			s.t.Fatal("the transaction has failed")
		}
		s.mustFault(s.t, "crash eu1", "crash eu2", "setback eu2", "start eu2", "start eu3")
		time.Sleep(2 * time.Second)
		s.mustFault(s.t, "start eu1")
		succeed(s.t, s.AwaitSettled())
		s.wantOneOf("eu1", "LLEN "+tag+"jobs", "(integer) 20")
		s.wantOneOf("eu1", "GET "+tag+"secret", "(nil)")
	})
}

// A forwarded increment counts at most once, although its mute leader crashes, and restarts while a follower is down.
func TestRepeatedIncrementCountsOnce(t *testing.T) {
	besideLeader(t, nil, func(s *siteRun, tag string) {
		s.warmUp("eu2", "INCRBY "+tag+" 0")
		s.mustFault(s.t, "cut-one-way eu1 eu2", "cut-one-way eu1 eu3")
		allowed := []string{"100"}
		if s.do("eu2", "INCRBY "+tag+" 100") != "(integer) 100" {
			allowed = append(allowed, "0")
		}
		s.mustFault(s.t, "crash eu1")
		time.Sleep(lastingFault)
		s.mustFault(s.t, "heal", "crash eu3", "start eu1")
		time.Sleep(3 * time.Second)
		s.mustFault(s.t, "start eu3")
		succeed(s.t, s.AwaitSettled())
		s.wantOneOf("eu2", "GET "+tag, allowed...)
	})
}

// All nodes lose power while only one follower has the copy of a script. The script stays whole, although a client
// updates one of its keys before any repair, and that follower then fails again.
func TestScriptOnOneFollowerStaysWhole(t *testing.T) {
	besideLeader(t, nil, func(s *siteRun, tag string) {
		first, second := tag+"first", tag+"second"
		move := fmt.Sprint("EVAL redis.call('DECRBY',KEYS[1],ARGV[1]);return(redis.call('INCRBY',KEYS[2],ARGV[1])) 2 ", first, " ", second)
		s.want("eu1", fmt.Sprint("MSET ", first, " 1000 ", second, " 1000"), "OK")
		s.warmUp("eu1", move+" 0")
		time.Sleep(1500 * time.Millisecond)
		s.mustFault(s.t, "cut-one-way eu2 eu1", "cut-one-way eu2 eu3", "cut-one-way eu1 eu3")
		var moving sync.WaitGroup
		moving.Go(func() { s.do("eu1", move+" 100") })
		time.Sleep(80 * time.Millisecond)
		s.mustFault(s.t, "crash eu1", "crash eu2", "crash eu3")
		moving.Wait()
		s.mustFault(s.t, "heal", "start eu1", "start eu2", "start eu3")
		s.await("eu1", "DQUORUM R 3 W 2", "OK")
		s.await("eu1", "INCRBY "+first+" 0", "(integer)")
		s.mustFault(s.t, "crash eu2")
		time.Sleep(2 * time.Second)
		s.wantOneOf("eu3", "MGET "+first+" "+second, "[1000 1000]", "[900 1100]")
	})
}
