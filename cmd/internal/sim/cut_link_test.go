package sim

import (
	"strings"
	"testing"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/gray"
)

// besideCutLink runs a test on three nodes, once the link between eu1 and eu2 has its relay.
func besideCutLink(t *testing.T, test func(*siteRun)) {
	inSite(t, 3, nil, func(s *siteRun) {
		succeed(s.t, s.AwaitSettled())
		s.Net.Cut("eu1", "eu2")
		time.Sleep(gray.Grace)
		test(s)
	})
}

// A large value reaches the third node once, and the far end in two hops. So does the reply that returns it there.
func TestLargeValueBesideCutLink(t *testing.T) {
	besideCutLink(t, func(s *siteRun) {
		key, value := s.ledBy("eu1", 1)[0], strings.Repeat("v", largeKeyBytes)
		wantHops := func(node, command, reply string, hops int) {
			before := s.Net.Sent()
			s.want(node, command, reply)
			time.Sleep(gray.Grace)
			if got := int(s.Net.Sent()-before) / largeKeyBytes; got != hops {
				s.t.Errorf("%.20s at %s has sent the value %d times, want %d", command, node, got, hops)
			}
		}
		const client, copies, relayedReply = 1, 3, 2
		wantHops("eu1", "RPUSH "+key+" "+value, "(integer) 1", client+copies)
		wantHops("eu2", "LPOP "+key, "v", relayedReply+client)
	})
}

func TestBackupBesideCutLink(t *testing.T) {
	besideCutLink(t, func(s *siteRun) {
		for node, wantMoment := range map[string]bool{"eu1": false, "eu3": true} {
			backup, err := fetchBackup(s.clientHost, s.Node(node).Addr())
			succeed(s.t, err)
			if backup.promise.Moment != wantMoment {
				s.t.Errorf("the backup through %s promises %+v", node, backup.promise)
			}
		}
	})
}

func TestFunctionCrossesCutLink(t *testing.T) {
	besideCutLink(t, func(s *siteRun) {
		_, err := s.client("eu1").Do("FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('one', function() return 1 end)")
		succeed(s.t, err)
		const scheduling = 250 * time.Millisecond
		if took := s.await("eu2", "FCALL one 0", "(integer) 1"); took > time.Second+scheduling {
			s.t.Errorf("the other end knows the function after %v", took)
		}
	})
}
