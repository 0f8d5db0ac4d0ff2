package sim

import (
	"fmt"
	"testing"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/config"
)

// A site whose disks are full still gets the other's deletes, which are its only way to free space, although
// they come among values that it has to refuse. Its own last writes still leave it.
func TestSitesFullDisksGetDeletes(t *testing.T) {
	const minFree, keys = 8 << 20, 600 // more than a page of hints
	inTwoSites(t, func(c *config.Config) { c.MinFreeDisk = minFree }, func(s *siteRun) {
		setFree := func(bytes uint64) {
			for _, node := range s.nodesOf("us") {
				s.Node(node).Disk.SetFree(bytes)
			}
			time.Sleep(2 * time.Second)
		}
		awaitKeys := func(node string, n int) { s.await(node, "DBSIZE", fmt.Sprint("(integer) ", n)) }
		replace := func(old, next string) {
			s.each("eu1", keys, "SET {slot}#:"+next+" v")
			s.each("eu1", keys, "DEL {slot}#:"+old)
		}
		s.each("eu1", keys, "SET {slot}#:a v")
		s.each("eu1", keys, "SET {slot}#:b v")
		awaitKeys("us1", 2*keys)

		s.cut("us") // the deletes become hints
		replace("a", "c")
		time.Sleep(10 * time.Second)
		setFree(minFree * 3 / 4)
		s.Net.Heal()
		awaitKeys("us1", keys)

		setFree(0)
		awaitKeys("us1", 2*keys)
		s.want("eu1", "DCLUSTER SITE SUSPEND us", "No writes pass") // only the exchange has the deletes
		time.Sleep(2 * time.Second)
		replace("b", "d")
		s.want("us1", "SET {slot}last v", "OK")
		setFree(minFree * 3 / 4)
		s.want("eu1", "DCLUSTER SITE RESUME us", "Site us and this one")
		time.Sleep(time.Second)
		s.each("eu1", 3*keys, "SET {slot}#:e v") // hints that are refused must not hold up the exchange
		awaitKeys("us1", keys+1)
		awaitKeys("eu1", 5*keys+1)

		setFree(0)
		awaitKeys("us1", 5*keys+1)
	})
}
