package resp

import (
	"strings"
	"testing"

	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/topology"
)

// expectOnlyReads checks that a client can read the key k in every way, and that each way to write gets an error.
func expectOnlyReads(t *testing.T, n *fakeNode, ss *connState, code string) {
	t.Helper()
	for _, write := range []string{
		"SET k new", "MSET k new j new", "DPUT k new W 1", "RENAME k j", "BLPOP l 1", "FLUSHALL", "FUNCTION FLUSH",
		`EVAL "return redis.call('DEL', 'k')" 0`, `EVAL "#!lua\nreturn 1" 0`,
	} {
		expectReplies(t, n, ss, write+" => -"+code)
	}
	expectReplies(t, n, ss,
		"MULTI", "SET k new => -"+code, "EXEC => -EXECABORT",
		"MULTI", `EVAL "return redis.call('DEL', 'k')" 1 k`, "EXEC => *1 -"+code,
		"MULTI", "GET k", "EXEC => old", "PFCOUNT h", "PUBLISH c m",
		`EVAL "return redis.call('GET', 'k')" 1 k => old`,
		`EVAL "#!lua flags=no-writes\nreturn redis.call('GET', 'k')" 1 k => old`,
		"DBSIZE => :1 ",
	)
}

func TestReplicaPortIsReadOnly(t *testing.T) {
	t.Parallel()
	n := newFake(t, 1, Options{}).nodes[0]
	expectReplies(t, n, n.client(), "SET k old")
	replica := n.client()
	replica.ReplicaOf = "h1:6379"
	expectOnlyReads(t, n, replica, "READONLY")

	n.set(func(s *dispatch.Settings) { s.WritableReplicas = true })
	expectReplies(t, n, replica, "SET k new", "MULTI", "DEL k")
	n.set(func(s *dispatch.Settings) { s.WritableReplicas = false })
	expectReplies(t, n, replica, "EXEC => -EXECABORT Transaction discarded because of: READONLY", "GET k => new")
}

func TestClusterReplicaPortRedirectsWrites(t *testing.T) {
	t.Parallel()
	n := newFake(t, 1, Options{}).nodes[0]
	n.table, n.tableOf = parseTable(t, "n1 h1:1 up\n0-16383 n1"), "false"
	replica := n.client()
	replica.View, replica.ReplicaPort = topology.ClusterView, 1
	const moved, script = " => -MOVED 7629 h1:1", `EVAL "return redis.call('DEL', 'k')" 1 k`
	expectReplies(t, n, replica,
		"GET k", "SET k v"+moved, script+moved, "FLUSHALL => -READONLY", "MULTI", "SET k v"+moved, "EXEC => -EXECABORT",
		"READONLY", "SET k v"+moved, script+" => -READONLY", `EVAL "#!lua\nreturn 1" 1 k`+moved,
		`EVAL "return redis.call('EXISTS', 'k')" 1 k => :0`,
	)
	n.set(func(s *dispatch.Settings) { s.WritableReplicas = true })
	expectReplies(t, n, replica, "SET k v")
}

func TestMinReplicas(t *testing.T) {
	t.Parallel()
	c := newFake(t, 3, Options{Settings: with(func(s *dispatch.Settings) { s.MinReplicas = 2 })})
	n, ss := c.nodes[0], c.nodes[0].client()
	expectReplies(t, n, ss, "SET k old", "WAIT 2 0 => :2", "DQUORUM => W :3")

	c.nodes[2].silent.Store(true)
	expectOnlyReads(t, n, ss, "NOREPLICAS")
	n.set(func(s *dispatch.Settings) { s.MinReplicas = 1 })
	expectReplies(t, n, ss, "SET k new", "WAIT 2 0 => :1")
}

// Members beyond N hold no further copy.
func TestMinReplicasBeyondN(t *testing.T) {
	t.Parallel()
	n := newFake(t, 5, Options{Settings: with(func(s *dispatch.Settings) { s.MinReplicas = 3 })}).nodes[0]
	if got := string(n.do(n.client(), words("SET k v"))); !strings.HasPrefix(got, "-NOREPLICAS") {
		t.Errorf("SET answers %q", got)
	}
}
