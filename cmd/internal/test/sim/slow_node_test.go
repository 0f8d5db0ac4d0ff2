package sim

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// slowTrip is a round trip that ejects nobody.
const slowTrip = 80 * time.Millisecond

func (s *siteRun) setTrips(node string, trip time.Duration) {
	for _, other := range allBut(s.Names(), node) {
		s.Net.SetDelay(node, other, trip/2, trip/2)
	}
}

// A slow node holds up no request of the other nodes' clients, and leads again once it is quick. No epoch is revoked for that.
func TestSlowNodeLeadsNothing(t *testing.T) {
	for _, nodes := range []int{3, 5} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			inSite(t, nodes, nil, func(s *siteRun) {
				succeed(s.t, s.AwaitSettled())
				s.each("eu1", 20, "SET k# 1")
				s.setTrips("eu3", slowTrip)
				time.Sleep(10 * time.Second)
				for n := range 30 {
					for _, command := range []string{"INCR n#", "SET s# v", "GET s#", "MGET s# n# k#", "MSET a# 1 b# 2"} {
						began := time.Now()
						reply := s.do("eu1", strings.ReplaceAll(command, "#", fmt.Sprint(n)))
						if took := time.Since(began); took >= slowTrip || isError(reply) {
							s.t.Errorf("%s with %d has taken %v: %s", command, n, took, reply)
						}
					}
				}
				status := s.status("eu2")
				if !slices.Equal(status.Slow, []string{"eu3"}) || !strings.Contains(fmt.Sprint(status.Notes()), "eu3 answers much more slowly") {
					s.t.Errorf("eu2 finds %v slow, and notes %q", status.Slow, status.Notes())
				}
				s.each("eu3", 10, "INCR n#")

				s.setTrips("eu3", minDelay)
				time.Sleep(10 * time.Second)
				if slow, revoked := s.status("eu2").Slow, s.total("revoked_terms", s.Names()...); len(slow) > 0 || revoked > 0 {
					s.t.Errorf("%v is still slow, and %d epochs are revoked", slow, revoked)
				}
			})
		})
	}
}

func TestSlowLinksMoveNoLeadership(t *testing.T) {
	inSite(t, 3, nil, func(s *siteRun) {
		succeed(s.t, s.AwaitSettled())
		for _, node := range s.Names() {
			s.setTrips(node, slowTrip)
		}
		defer s.keepSending("eu1", 10, "INCR n#")()
		for range 30 {
			time.Sleep(time.Second)
			if slow := s.status("eu2").Slow; len(slow) > 0 {
				s.t.Fatalf("%v is slow", slow)
			}
		}
	})
}
