package sim

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/dynaring/dynaring/storage/testenv"
)

// sendAside sends a command on a connection of its own, and returns where the reply arrives.
func (s *siteRun) sendAside(node, command string) <-chan string {
	client, reply := s.newClient(node), make(chan string, 1)
	go func() {
		defer client.Close()
		reply <- FormatReply(client.Do(strings.Fields(command)...))
	}()
	return reply
}

// A pause holds in all sites, and at a node that was down when it began.
func TestPauseHoldsAtEveryNode(t *testing.T) {
	testenv.Medium(t)
	inTwoSites(t, nil, func(s *siteRun) {
		succeed(t, s.Stop("eu3"))
		time.Sleep(5 * time.Second)
		s.want("eu1", "CLIENT PAUSE 600000 WRITE", "OK")
		succeed(t, s.Start("eu3"))
		s.await("eu3", "EXISTS n", "(integer) 0")
		held := []<-chan string{s.sendAside("eu2", "INCR n"), s.sendAside("eu3", "INCR n"), s.sendAside("us2", "INCR n")}
		time.Sleep(time.Second)
		s.want("eu1", "EXISTS n", "(integer) 0")
		s.want("us1", "CLIENT UNPAUSE", "OK")
		for _, reply := range held {
			if got := <-reply; !strings.HasPrefix(got, "(integer)") {
				t.Errorf("after the pause: %s", got)
			}
		}

		s.cut("us")
		time.Sleep(10 * time.Second)
		s.want("eu1", "CLIENT PAUSE 600000 WRITE", "-NOQUORUM no client was paused")
		s.want("eu1", "CLIENT KILL TYPE pubsub", "-UNCERTAIN")
		s.want("eu1", "SET k v", "OK")
	})
}

func TestPauseStopsEviction(t *testing.T) {
	testenv.Medium(t)
	inSite(t, 3, nil, func(s *siteRun) {
		const keys = 3000
		s.each("eu1", keys, "SET k# "+strings.Repeat("v", 1000))
		s.want("eu1", "CLIENT PAUSE 600000 WRITE", "OK")
		s.want("eu1", "CONFIG SET maxmemory-policy allkeys-random max-data 1mb", "OK")
		time.Sleep(10 * time.Second)
		all := fmt.Sprint("(integer) ", keys)
		s.want("eu1", "DBSIZE", all)
		s.want("eu1", "CLIENT UNPAUSE", "OK")
		if time.Sleep(10 * time.Second); s.do("eu1", "DBSIZE") == all {
			t.Error("nothing is evicted after the pause")
		}
	})
}

func TestMinReplicasHoldsAtEveryNode(t *testing.T) {
	testenv.Medium(t)
	inSite(t, 3, nil, func(s *siteRun) {
		s.want("eu1", "CONFIG SET min-slaves-to-write 2", "OK")
		s.await("eu2", "CONFIG GET min-replicas-to-write", "[min-replicas-to-write 2]")
		s.want("eu2", "SET k v", "OK")
		succeed(t, s.Crash("eu3", true, 0))
		if got := s.do("eu2", "SET k unsafe"); got == "OK" {
			t.Error("a write is acknowledged with two copies, before the failure is noticed")
		}
		s.await("eu2", "SET k new", "-NOREPLICAS")
		s.want("eu2", "EXISTS k", "(integer) 1")
		s.want("eu1", "CONFIG SET min-replicas-max-lag 0", "OK")
		s.await("eu2", "SET k new", "OK")
	})
}
