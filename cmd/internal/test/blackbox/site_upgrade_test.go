package blackbox

import (
	"fmt"
	"testing"
)

// TestUpgradeOfSites: two sites of the previous release, with data, a home and a user, are upgraded one after
// the other, node by node. Writes cross the link at every stage, and so do those that a site has missed.
func TestUpgradeOfSites(t *testing.T) {
	t.Parallel()
	previous, c := previousProgram(t), newCluster(t, 2, "--max-key", "1MiB")
	c.n(1).program, c.n(2).program = previous, previous
	c.found()
	east := c.n(1)
	east.changeSites("ADD", "west", "THIS", "east", "NODES", 2, "HOME", "none")
	nodes := []*server{east, c.n(2)}
	for _, name := range []string{"w1", "w2"} {
		s := newServer(t, name, freePorts(t, 1), "--site", "west", "--join", east.gossipAddr(), "--max-key", "1MiB")
		s.program, nodes = previous, append(nodes, s)
		s.start()
	}
	west := nodes[2]
	settle := func() { east.runTool(0, "cluster settled --wait 60s") }
	settle()
	east.runTool(0, "cluster site home 3 west --yes")
	east.do("ACL", "SETUSER", "app")
	east.store(hasRenewals)

	writes := 0
	write := func(s *server) {
		writes++
		for _, command := range [][]any{{"INCR", "n"}, {"HINCRBY", "h", "n", 1}, {"ZADD", "z", "GT", writes, writes}, {"RPUSH", "l", writes}} {
			if err := s.database(2).Do(t.Context(), command...).Err(); err != nil {
				t.Fatalf("%v at %s: %v", command, s.name, err)
			}
		}
	}
	for i, s := range nodes {
		eventually(t, "the format stays that of the previous release", east.hasFormat(previousFormat))
		write(s)
		s.terminate()
		write(nodes[(i+2)%len(nodes)]) // in the other site
		s.program = binary
		s.start()
		s.waitFor("8", "GET", "count")
		write(s)
		settle()
		for _, s := range []*server{east, west} {
			db, ctx := s.database(2), t.Context()
			got := fmt.Sprintln(db.Get(ctx, "n").Val(), db.HGet(ctx, "h", "n").Val(), db.ZCard(ctx, "z").Val(), db.LLen(ctx, "l").Val())
			if got != fmt.Sprintln(writes, writes, writes, writes) {
				t.Fatalf("of %d writes, %s has %s", writes, s.name, got)
			}
		}
		if i%2 == 1 { // the site is upgraded
			s.wantStored(hasRenewals)
		}
	}
	for _, s := range nodes {
		eventually(t, "the format is raised", s.hasFormat(newestFormat))
		s.want("[app default]", "ACL", "USERS")
	}
	east.waitForError("database 3 has its home in site west", "FLUSHALL")
	east.runTool(0, "cluster site home 3 east --yes")
}
