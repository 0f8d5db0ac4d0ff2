package blackbox

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
)

// TestFollowNoticesLostKeys: what somebody has deleted in the target does not pass for copied.
func TestFollowNoticesLostKeys(t *testing.T) {
	forEachMethod(t, func(t *testing.T, method string) {
		many := "MSET"
		for i := range 5000 {
			many += fmt.Sprintf(" k%d v", i)
		}
		for name, c := range map[string]struct{ write, loss string }{
			"a flush of keys that expire": {"SET k v EX 9000", "FLUSHDB"},
			"one key of many":             {many, ""},
		} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				from, to := startMaster(t), startRedisServer(t)
				from.do(c.write)
				run := startCopy(t, from.addr, to.addr, "--follow", "--method", method)
				run.waitUntilEqual()
				if c.loss == "" { // the last that a scan finds
					for key := range from.rdb(0).Scan(t.Context(), 0, "", 1000).Iterator().Vals(t.Context()) {
						c.loss = "DEL " + key
					}
				}
				to.do(c.loss)
				wantFailure(t, c.loss, run.interrupt(), `the target has lost "k`)
			})
		}
	})
}

// TestFollowBesideExpiredKeys: keys that only one end still counts are not lost.
func TestFollowBesideExpiredKeys(t *testing.T) {
	t.Parallel()
	from, to := startMaster(t, "--enable-debug-command", "yes"), startRedisServer(t)
	from.do("DEBUG SET-ACTIVE-EXPIRE 0", "SET kept 1", "SET gone 1 PX 1", "SET going 1 PX 1500")
	startCopy(t, from.addr, to.addr, "--follow").finish()
}

func TestFollowIsNotEqualAfterEvictions(t *testing.T) {
	t.Parallel()
	from, to := startMaster(t), startRedisServer(t, "--maxmemory", "4mb", "--maxmemory-policy", "allkeys-lru")
	run := startCopy(t, from.addr, to.addr, "--follow", "--verify")
	run.waitUntilEqual()
	for i := range 60 {
		from.do(fmt.Sprintf("SETRANGE key%d 100000 x", i))
	}
	run.waitFor("EVICTED: ")
	o := run.interrupt()
	if _, later, _ := strings.Cut(o.stderr, "EVICTED: "); o.code != 1 || strings.Contains(later, "are EQUAL") {
		t.Error(o)
	}
}

// TestFollowNoticesASlotThatIsTaken: the new owner of a slot accepts writes before the others know.
func TestFollowNoticesASlotThatIsTaken(t *testing.T) {
	forEachMethod(t, func(t *testing.T, method string) {
		// With a long timeout, the nodes ping each other only once a second.
		slow := []string{"--cluster-node-timeout", "600000"}
		args := clusterArgs(t)
		from, empty := startClusterOfOneMaster(t, slow...), startMaster(t, slices.Concat(args, slow)...)
		from.do("CLUSTER MEET " + strings.Replace(empty.addr, ":", " ", 1) + " " + args[len(args)-1])
		old, taker := from.rdb(0), empty.rdb(0)
		id := taker.ClusterMyID(t.Context()).Val()
		eventually(t, "the two have met", func() error {
			if !strings.Contains(old.ClusterNodes(t.Context()).Val(), id) ||
				!strings.Contains(taker.ClusterInfo(t.Context()).Val(), "cluster_state:ok") {
				return errors.New("not yet")
			}
			return nil
		})
		to := startRedisServer(t)
		run := startCopy(t, from.addr, to.addr, "--follow", "--method", method)
		run.waitUntilEqual()
		empty.do(fmt.Sprintf("CLUSTER SETSLOT %d NODE %s", taker.ClusterKeySlot(t.Context(), "k").Val(), id), "CLUSTER BUMPEPOCH", "SET k v")
		if o := run.interrupt(); o.code != 1 && listKeys(t, to) != "0:k" {
			t.Error(o)
		}
	})
}

func TestFollowByScanAfterAGapInEvents(t *testing.T) {
	t.Parallel()
	from, to := startRedisServer(t), startRedisServer(t)
	run := startCopy(t, from.addr, to.addr, "--follow", "--method", "scan")
	from.do("SET k old")
	to.waitForKey("k")
	run.waitUntilEqual()
	from.do("MULTI", "CONFIG SET notify-keyspace-events x", "SET k new", "CONFIG SET notify-keyspace-events AE", "EXEC")
	waitUntilSame(t, "the gap", from.addr, to.addr)
}

// TestCopyKeepsNamesLikeItsOwn: only the very names of the bookkeeping are left out.
func TestCopyKeepsNamesLikeItsOwn(t *testing.T) {
	forEachMethod(t, func(t *testing.T, method string) {
		from, to := startMaster(t), startRedisServer(t)
		names := []string{"dynaring:copy:x", "dynaring:copy:checkpoints", "dynaring:copy:probe:x", "dynaring:loading:x"}
		for _, name := range names {
			from.do("SET " + name + " 1")
		}
		from.do("SET dynaring:copy:lease 1", "SET dynaring:copy:checkpoint:5461 1")
		wantSummary(t, dynaring(t, "copy", from.addr, to.addr, "--verify", "--method", method), "4 keys")
		if n := to.rdb(0).Exists(t.Context(), names...).Val(); n != 4 {
			t.Errorf("the target has %d of %q", n, names)
		}
	})
}
