package sim

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/cmd/internal/node/status/report"
	"github.com/dynaring/dynaring/ring"
)

// A home that moves waits for a write that the old home has accepted, and not stored yet.
func TestSitesMoveAwaitsARunningWrite(t *testing.T) {
	inTwoSites(t, func(c *config.Config) { c.Timeout = time.Minute }, func(s *siteRun) {
		s.setHome("eu")
		s.want("eu1", "SET a 0", "OK")
		s.want("eu1", "DQUORUM R 3", "OK")
		s.slowDown("eu1", "eu3", 2*time.Second)
		time.Sleep(9 * time.Second)            // a brief suspicion on the way may have brought a relay, which would speed the write up
		s.await("eu1", "SET {a}other x", "OK") // after a late change of the ring, eu1 needs eu3's grant again
		written := make(chan string, 1)
		go func() { written <- s.do("eu1", "SET a 7") }() // eu1 leads its slot, and reads first, as it may replace a counter
		time.Sleep(wanDelay)
		s.want("us1", "DCLUSTER SITE HOME us DATABASES 0", "All sites refuse")
		time.Sleep(3 * time.Second) // the later steps of a move outlast any write, and would hide a first step that does not wait
		disk, err := readDisk(s.Node("eu1").Disk)
		if err != nil {
			t.Fatal(err)
		}
		r, err := ring.Replay(disk.History)
		if err != nil {
			t.Fatal(err)
		}
		for _, move := range r.Transitions() {
			if step, awaited := move.Next(); step != ring.Closed || !slices.Contains(awaited, "eu1") {
				t.Errorf("while eu1 runs the write, the move awaits the step %v of %v", step, awaited)
			}
		}
		s.await("us1", "DEL nothing", "(integer) 0")
		if seen, reply := s.do("us1", "GET a"), <-written; reply != "OK" || seen != "7" {
			t.Errorf("the old home has answered %s, and the new one has opened with %s", reply, seen)
		}
	})
}

// slowDown raises the delay between two nodes so gradually that neither takes the other for dead.
func (s *siteRun) slowDown(a, b string, to time.Duration) {
	for delay := time.Duration(0); delay <= to; delay += 50 * time.Millisecond {
		s.Net.SetDelay(a, b, delay, delay)
		time.Sleep(200 * time.Millisecond)
	}
}

// A home that moves waits for the writes that only fallbacks of the old home hold.
func TestSitesMoveAwaitsHints(t *testing.T) {
	inSite(t, 5, nil, func(s *siteRun) {
		s.addSite("us", 3)
		s.setHome("eu")
		s.suspendUS() // so that the link carries no copy
		s.Net.Partition([]string{"eu1", "eu2", "eu3"}, []string{"eu4", "eu5"})
		time.Sleep(3 * time.Second)
		const keys = 100
		s.each("eu5", keys, "SET key:# v")
		time.Sleep(time.Second)
		s.await("us1", "DCLUSTER SITE RESUME eu", "Site eu and this one")
		s.await("us1", "DCLUSTER SITE HOME us DATABASES 0", "All sites refuse")
		defer time.AfterFunc(20*time.Second, func() { s.Net.Heal() }).Stop()
		s.await("us1", "DEL nothing", "(integer) 0")
		s.want("us1", "DBSIZE", fmt.Sprint("(integer) ", keys))
	})
}

// A new site takes writes before the others know that it has loaded. No removal without force may take it
// for empty then, however long that news is under way (invariant: no lost writes).
func TestSitesRemovalAtTheEndOfLoading(t *testing.T) {
	inSite(t, 1, nil, func(s *siteRun) {
		s.startSite("us", 1)
		s.await("eu1", "DCLUSTER SITE ADD us NODES 1 HOME none", "Nodes that are started")
		s.awaitFirst("us1", "SET order paid", "OK")
		s.cut("us")
		s.want("eu1", "DCLUSTER SITE REMOVE us", "-ERR site us may have ended its loading")
		s.want("eu1", "DCLUSTER SITE HOME eu DATABASES 0", "-ERR site us may have ended its loading")
		s.Net.Heal()
		s.await("eu1", "DCLUSTER SITE REMOVE us", "Site us refuses writes")
		s.awaitStatus("eu1", "that us is removed", func(status report.Status) bool { _, has := status.Site("us"); return !has })
		s.want("eu1", "GET order", "paid")
	})
}

// awaitFirst is await without backoff, so it returns well within a WAN delay of the first such reply.
func (s *siteRun) awaitFirst(node, command, text string) {
	s.t.Helper()
	for began := time.Now(); !strings.HasPrefix(s.do(node, command), text); time.Sleep(wanDelay / 10) {
		if time.Since(began) > awaitLimit {
			s.want(node, command, text)
		}
	}
}

// A site that is still copying is removed at once, and never takes a write, although it does not hear of that.
func TestSitesRemovalWhileCopying(t *testing.T) {
	inSite(t, 1, nil, func(s *siteRun) {
		s.each("eu1", 2000, "SET k:# "+strings.Repeat("v", 2000))
		s.startSite("us", 1)
		s.await("eu1", "DCLUSTER SITE ADD us NODES 1 HOME none", "Nodes that are started")
		for !strings.Contains(s.do("eu1", "DCLUSTER HISTORY"), "step=drained") {
			time.Sleep(wanDelay / 10)
		}
		time.Sleep(2 * wanDelay)
		s.cut("us")
		s.want("eu1", "DCLUSTER SITE REMOVE us", "Site us is still loading")
		time.Sleep(time.Minute)
		s.want("us1", "SET order paid", "-LOADING")
	})
}

// No site is added until the operator has said who writes, and a home holds from the new site's first moment.
func TestSitesAddDemandsAHome(t *testing.T) {
	inSite(t, 1, nil, func(s *siteRun) {
		s.startSite("us", 1)
		s.want("eu1", "DCLUSTER SITE ADD us", "-ERR say which site writes")
		s.want("eu1", "DCLUSTER SITE ADD us HOME us", "-ERR site us cannot be a home")
		s.want("eu1", "DCLUSTER SITE ADD us HOME typo", "-ERR site typo cannot be a home")
		s.want("eu1", "DCLUSTER SITE ADD us HOME eu", "Nodes that are started")
		s.want("eu1", "SET lock eu NX", "OK")
		for reply := "-LOADING"; !strings.HasPrefix(reply, "-READONLY"); reply = s.do("us1", "SET other us NX") {
			if time.Sleep(wanDelay / 10); !strings.HasPrefix(reply, "-LOADING") {
				t.Fatalf("the new site answers %s", reply)
			}
		}
		s.want("us1", "GET lock", "eu")

		s.await("eu1", "DCLUSTER SITE ADD ap PLAN", "Nodes that are started") // nothing is left to choose
		s.want("eu1", "DCLUSTER SITE HOME none DATABASES 1", "Every site may write")
		s.want("eu1", "DCLUSTER SITE ADD ap", "-ERR say which site writes")
		s.await("eu1", "DCLUSTER SITE ADD ap HOME us", "Nodes that are started")
		s.want("us1", "SELECT 1", "OK")
		s.want("eu1", "SELECT 1", "OK")
		s.await("eu1", "DEL nothing", "-READONLY database 1 has its home in site us")
		s.await("us1", "DEL nothing", "(integer) 0")
		s.want("eu1", "SELECT 0", "OK")
		s.want("eu1", "DEL lock", "(integer) 1")
	})
}
