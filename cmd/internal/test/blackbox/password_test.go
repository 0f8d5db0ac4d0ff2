package blackbox

import (
	"slices"
	"strings"
	"testing"
)

// wantPassword waits until every node takes one password, and refuses the others.
func (c *cluster) wantPassword(valid string, revoked ...string) {
	c.t.Helper()
	for _, s := range c.nodes {
		s.pass, s.client = valid, nil
		s.awaitLogin("default", valid, "OK")
		for _, password := range revoked {
			s.awaitLogin("default", password, "WRONGPASS")
		}
	}
}

// restartWithPassword restarts a node with another --requirepass.
func (s *server) restartWithPassword(password string) {
	s.t.Helper()
	s.terminate()
	s.args = append(slices.Clone(s.args), "--requirepass", password)
	s.start()
}

// TestClusterPassword changes the password in each of the manual's ways, and then gives a node a new
// disk and the first password.
func TestClusterPassword(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, "--cluster-secret", "of the nodes", "--requirepass", "first")

	// A rotation, as in Kubernetes.
	c.n(1).changeUsers("SETUSER", "default", ">second")
	c.wantPassword("first")
	c.wantPassword("second")
	for _, s := range c.nodes {
		s.restartWithPassword("second")
		c.wantPassword("second", "first")
		c.waitReady()
	}
	_, err := c.n(1).try("ACL", "SETUSER", "default", "<second")
	wantError(t, err, "ERR this is requirepass,")

	c.n(2).do("CONFIG", "SET", "requirepass", "third")
	c.wantPassword("third", "second")
	c.n(2).restartWithPassword("second")
	c.waitReady()
	c.n(1).awaitStatus(0, "All is well")
	c.wantPassword("third", "second")

	c.n(1).changeUsers("SETUSER", "default", "resetpass", ">fourth")
	c.wantPassword("fourth", "third", "second")

	c.n(3).terminate()
	c.wipe(c.n(3))
	c.n(3).args = append(c.n(3).args, "--requirepass", "first")
	c.n(3).start()
	c.n(1).awaitStatus(3, "--requirepass at n3 is not the cluster's password")
	c.wantPassword("fourth", "first")
	c.n(3).restartWithPassword("")
	c.n(1).awaitStatus(0, "All is well")
	c.wantPassword("fourth", "first")
}

// TestPasswordGuardsJoins: without a cluster secret, a new member needs the present password, and a
// member that has missed a change of it does not.
func TestPasswordGuardsJoins(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, "--requirepass", "first")
	(&labCluster{cluster: c}).settle()
	for _, s := range c.nodes {
		if strings.Contains(s.log(), "needs the cluster's password") {
			t.Errorf("%s warns of a node that has the password", s.name)
		}
	}
	c.n(3).terminate()
	c.n(1).do("CONFIG", "SET", "requirepass", "second")
	c.n(3).start()
	c.wantPassword("second", "first")
	c.waitReady()

	port := freePorts(t, 1)
	for _, password := range []string{"", "first"} {
		stranger := newServer(t, "n4", port, "--join", c.n(1).gossipAddr(), "--requirepass", password)
		stranger.start()
		if code, last := stranger.wait(), lastLine(stranger.log()); code != 1 || !strings.Contains(last, "the current password") {
			t.Errorf("a node with the password %q ends with exit code %d and %q", password, code, last)
		}
	}
	c.waitReady()

	n4 := newServer(t, "n4", port, "--join", c.n(1).gossipAddr(), "--requirepass", "second")
	n4.pass, c.nodes = "second", append(c.nodes, n4)
	n4.start()
	c.waitReady()
	c.n(1).awaitStatus(0, "All is well")
}
