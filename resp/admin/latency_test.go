package admin

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dynaring/dynaring/resp/topology"
)

// DBSIZE is a fast command, and KEYS is not.
func TestLatency(t *testing.T) {
	s := serve(t, topology.PlainView, Options{})
	s.took.Store(20)
	s.say("DBSIZE")
	s.expect("LATENCY LATEST", "*0\r\n")
	s.say("CONFIG SET latency-monitor-threshold 20")
	s.say("DBSIZE")
	s.say("KEYS *")
	s.now.Add(5000)
	s.took.Store(50)
	s.say("KEYS *")
	const first = 1700000000
	s.expect(
		"LATENCY LATEST", fmt.Sprintf("*2\r\n*4\r\n$7\r\ncommand\r\n:%d\r\n:50\r\n:50\r\n*4\r\n$12\r\nfast-command\r\n:%d\r\n:20\r\n:20\r\n", first+5, first),
		"LATENCY HISTORY command", fmt.Sprintf("*2\r\n*2\r\n:%d\r\n:20\r\n*2\r\n:%d\r\n:50\r\n", first, first+5),
		"LATENCY RESET fast-command", ":1\r\n",
		"LATENCY HISTORY fast-command", "*0\r\n",
	)
	if graph := s.say("LATENCY GRAPH command"); !strings.Contains(graph, "command - high 50 ms, low 20 ms (all time high 50 ms)\n"+strings.Repeat("-", 80)+"\n #\n |\n |\n_|\n50\nss\n") {
		t.Errorf("%s", graph)
	}
	if doctor := s.say("LATENCY DOCTOR"); !strings.Contains(doctor, "1. command was slow 2 times: 35 ms ± 15 ms, about every 2.50 s. The slowest ever took 50 ms.") {
		t.Errorf("%s", doctor)
	}
}

func TestSlowLog(t *testing.T) {
	s := serve(t, topology.PlainView, Options{})
	s.took.Store(20)
	for range 3 {
		s.say("DBSIZE")
	}
	s.say("CONFIG SET slowlog-max-len 2")
	s.expect("SLOWLOG LEN", ":2\r\n")
	if got := s.say("SLOWLOG GET 1"); !strings.HasPrefix(got, "*1\r\n*6\r\n:2\r\n:1700000000\r\n:20000\r\n*1\r\n$6\r\nDBSIZE\r\n$") {
		t.Errorf("%q", got)
	}
	s.expect("SLOWLOG RESET", "+OK\r\n", "SLOWLOG LEN", ":0\r\n")
}
