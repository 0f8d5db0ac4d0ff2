package sim

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// The counter of NOQUORUM grows by one for each such reply, however often the command was routed or tried.
func TestNoQuorumCountsReplies(t *testing.T) {
	inSite(t, 3, nil, func(s *siteRun) {
		s.mustFault(s.t, "crash eu2", "crash eu3")
		time.Sleep(10 * time.Second)
		for i, commands := range []string{
			"GET a", "SET a 1", "INCR a", "MGET a b c", "MSET a 1 b 2 c 3", "DBSIZE", "SCAN 0", "EVAL return(redis.call('INCR',KEYS[1])) 1 a",
			"MULTI; INCR {a}1; INCR {a}2; EXEC", "MULTI; INCR a; INCR b; EXEC", "MULTI; GET a; GET b; EXEC",
		} {
			if got := <-s.pipelineAside("eu1", commands); strings.Count(got, "-NOQUORUM") != 1 {
				s.t.Fatalf("%s: %s, want one NOQUORUM", commands, got)
			}
			_, info, _ := strings.Cut(s.do("eu1", "INFO dynaring"), "dynaring_noquorum:")
			if got := strings.Fields(info)[0]; got != fmt.Sprint(i+1) {
				s.t.Errorf("after %s, the counter is %s, want %d", commands, got, i+1)
			}
		}
	})
}
