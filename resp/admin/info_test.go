package admin

import (
	"strings"
	"testing"

	"github.com/dynaring/dynaring/resp/topology"
)

// expect compares the replies to commands, each on a connection of its own.
func (s *served) expect(pairs ...string) {
	s.t.Helper()
	for i := 0; i < len(pairs); i += 2 {
		if got := s.say(pairs[i]); got != pairs[i+1] {
			s.t.Errorf("%s: %q\nwant %q", pairs[i], got, pairs[i+1])
		}
	}
}

// The node adds sections to INFO, and fields to those of Redis.
func TestInfoSections(t *testing.T) {
	s := serve(t, topology.PlainView, Options{})
	s.expect(
		"INFO cluster", "$30\r\n# Cluster\r\ncluster_enabled:1\r\n\r\n",
		"INFO nothing", "$0\r\n\r\n",
		"INFO dynaring cluster", "$62\r\n# Cluster\r\ncluster_enabled:1\r\n\r\n# Dynaring\r\ndynaring_node:n1\r\n\r\n",
	)
	if got := s.say("INFO memory"); !strings.HasSuffix(got, "lazyfreed_objects:0\r\ndynaring_cache:1\r\n\r\n") {
		t.Errorf("%q", got)
	}
}

func TestCommandStats(t *testing.T) {
	s := serve(t, topology.PlainView, Options{})
	s.took.Store(2)
	s.say("DBSIZE", "DBSIZE", "DBSIZE x", "nope", "AUTH x")
	s.expect(
		"INFO errorstats", "$37\r\n# Errorstats\r\nerrorstat_ERR:count=3\r\n\r\n",
		"INFO latencystats nope", "$279\r\n# Latencystats\r\n"+
			"latency_percentiles_usec_auth:p50=0.001,p99=0.001,p99.9=0.001\r\n"+
			"latency_percentiles_usec_dbsize:p50=2007.039,p99=2007.039,p99.9=2007.039\r\n"+
			"latency_percentiles_usec_info:p50=0.001,p99=0.001,p99.9=0.001\r\n"+
			"latency_percentiles_usec_quit:p50=0.001,p99=0.001,p99.9=0.001\r\n\r\n",
		"LATENCY HISTOGRAM dbsize nope dbsize", "*2\r\n$6\r\ndbsize\r\n*4\r\n$5\r\ncalls\r\n:2\r\n$14\r\nhistogram_usec\r\n*2\r\n:2113\r\n:2\r\n",
	)
	got := s.say("INFO commandstats")
	for _, want := range []string{
		"cmdstat_dbsize:calls=2,usec=4000,usec_per_call=2000.00,rejected_calls=1,failed_calls=0\r\n",
		"cmdstat_auth:calls=1,usec=0,usec_per_call=0.00,rejected_calls=0,failed_calls=1\r\n",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("%s\nwant %s", got, want)
		}
	}
	s.say("CONFIG RESETSTAT")
	if got := s.say("INFO commandstats"); strings.Contains(got, "dbsize") {
		t.Errorf("after RESETSTAT: %s", got)
	}
}

// INFO always counts the keys if the client names the section Keyspace. Otherwise it may show
// an older count.
func TestKeyspace(t *testing.T) {
	for view, line := range map[topology.View]string{
		topology.PlainView: "db0:keys=16384,expires=0,avg_ttl=0\r\ndb3:keys=5,expires=2,avg_ttl=4,subexpiry=1\r\n", topology.ClusterView: "db0:keys=4096,expires=0,avg_ttl=0\r\n",
	} {
		s := serve(t, view, Options{})
		for i, step := range []struct {
			ask    string
			sleep  int64
			counts int
		}{{"INFO", 0, 1}, {"INFO keyspace", 0, 2}, {"INFO", 0, 2}, {"INFO", keyspaceFresh.Milliseconds(), 3}} {
			s.now.Add(step.sleep)
			if got := s.say(step.ask); !strings.Contains(got, line) || s.counts != step.counts {
				t.Errorf("%d. %s: counted %d times, %q", i, step.ask, s.counts, got)
			}
		}
	}
}
