package blackbox

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/dynaring/dynaring/cmd/internal/test/netlab"
)

// commandSequences lists sequences of commands that a client sends to one node, with the expected
// replies. % stands for the sequence's own key. The last command of each sequence only reads.
var commandSequences = [][][2]string{
	{{"SET % 1", "OK"}, {"DEL %", "1"}, {"GET %", "<nil>"}},
	{{"SET % 5", "OK"}, {"INCR %", "6"}, {"DEL %", "1"}, {"GET %", "<nil>"}},
	{{"HSET % a 1 b 2", "2"}, {"HDEL % a", "1"}, {"HKEYS %", "[b]"}},
}

// TestDeletedBetweenTwoHalves: the leader that runs a client's commands cannot reach the other
// owners, but the client's own node, the hub, reaches all of them. A key deleted through
// the hub is gone at once, and stays deleted after the network partition heals.
func TestDeletedBetweenTwoHalves(t *testing.T) {
	t.Parallel()
	c := startLab(t, 5)
	by := c.preference("{k}") // three owners, and two others
	first, hub := by[0], by[3]
	c.lab.Between([]*netlab.Host{first.on, by[4].on}, []*netlab.Host{by[1].on, by[2].on}, netlab.Condition{Cut: true})
	l := newLoad(t, c, loadLongest, nil) // only records stalls of the machine
	last := map[string][2]string{}       // by key: the command that only reads, and its answer
	var all []op
	for round, begun := 0, l.h.since(); l.h.since() < begun+3*calm; round++ { // at first no node has detected the cut
		for i, commands := range commandSequences {
			key, start := fmt.Sprintf("{k}:%d:%d", round, i), l.h.since()
			var err error
			for _, command := range commands {
				err = errors.Join(err, hub.wrongAnswer(command, key))
			}
			o := op{key: key, start: start, end: l.h.since()}
			if err == nil {
				last[key] = commands[len(commands)-1]
			} else {
				o.err = err.Error()
			}
			all = append(all, o)
		}
	}
	l.end()
	for _, o := range l.unexcused(all, op.failed) {
		t.Error(o.err)
	}
	c.lab.Heal()
	c.settle()
	t.Logf("%d keys, and %d with a wrong answer", len(last), len(all)-len(last))
	for key, command := range last {
		if err := c.n(1).wrongAnswer(command, key); err != nil {
			t.Errorf("after the cut: %v", err)
		}
	}
}

// preference returns a key's preference list: its owners, then its fallbacks.
func (c *labCluster) preference(key string) (by []*server) {
	c.t.Helper()
	for _, r := range c.n(1).explain(key) {
		by = append(by, c.nodes[slices.IndexFunc(c.nodes, func(s *server) bool { return s.name == r.name })])
	}
	return by
}

// wrongAnswer sends a command, with key in place of %, and returns an error if the reply is not
// the expected one.
func (s *server) wrongAnswer(command [2]string, key string) error {
	var args []any
	for arg := range strings.FieldsSeq(strings.ReplaceAll(command[0], "%", key)) {
		args = append(args, arg)
	}
	if got, err := s.try(args...); err != nil || fmt.Sprint(got) != command[1] {
		return fmt.Errorf("%s: %v answers %v, %v, not %s", s.name, args, got, err, command[1])
	}
	return nil
}
