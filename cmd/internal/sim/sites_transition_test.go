package sim

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/ring"
)

// A home that moves waits for a write that the old home has accepted, and not stored yet.
func TestSitesMoveAwaitsARunningWrite(t *testing.T) {
	inTwoSites(t, func(c *config.Config) { c.Timeout = time.Minute }, func(s *siteRun) {
		s.setHome("eu")
		s.want("eu1", "SET a 0", "OK")
		s.want("eu1", "DQUORUM R 3", "OK")
		s.slowDown("eu1", "eu3", 2*time.Second)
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
		s.want("eu1", "DCLUSTER SITE SUSPEND us", "No writes pass") // so that the link carries no copy
		time.Sleep(time.Second)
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
