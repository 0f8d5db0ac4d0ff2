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
		s.each("eu1", keys, "SET {slot}#:a v")
		s.each("eu1", keys, "SET {slot}#:b v")
		awaitKeys("us1", 2*keys)

		setFree(minFree * 3 / 4)
		s.each("eu1", keys, "SET {slot}#:c v") // hints that are refused must not hold up the exchange
		time.Sleep(20 * time.Second)
		s.each("eu1", keys, "RENAME {slot}#:a {slot}#:c")
		awaitKeys("us1", keys)

		setFree(0)
		awaitKeys("us1", 2*keys)
		s.suspendUS() // there are no hints now
		s.each("eu1", keys, "RENAME {slot}#:b {slot}#:d")
		s.want("us1", "SET {slot}last v", "OK")
		setFree(minFree * 3 / 4)
		s.want("eu1", "DCLUSTER SITE RESUME us", "Site us and this one")
		awaitKeys("us1", keys+1)
		awaitKeys("eu1", 2*keys+1)

		setFree(0)
		awaitKeys("us1", 2*keys+1)
	})
}
