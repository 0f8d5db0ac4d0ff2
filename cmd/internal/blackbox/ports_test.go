package blackbox

import (
	"math/rand/v2"
	"net"
	"strconv"
	"testing"
)

// derivedPorts are the offsets of a node's ports from its base port. All of them stay below the
// kernel's ephemeral range.
var derivedPorts = []int{0, 1000, 2000, 3000, 10000, sentinelOffset, replicaOffset}

// portBands are where bands of ports begin. Nodes are given the first portsOfBand ports of a
// band, so that no port derived from one of them can belong to another node.
var portBands = []int{10000, 15000}

const (
	portsOfBand = 1000
	// guardOffset is the offset from a node's port to its guard port, which acts as a
	// machine-wide lock: the test that listens on the guard owns the node's port.
	guardOffset = 4000
	portTries   = 1000
)

// freePorts waits for the test scheduler, reserves n consecutive node ports until the test
// ends, and returns the first.
func freePorts(t *testing.T, n int) int {
	t.Helper()
	schedule(t, many)
	for range portTries {
		first := portBands[rand.IntN(len(portBands))] + rand.IntN(portsOfBand-n+1)
		if guards := reserve(first, n); guards != nil {
			t.Cleanup(func() { release(guards) })
			return first
		}
	}
	t.Fatalf("no %d neighbouring ports are free", n)
	return 0
}

// reserve takes ports, and returns the guards that have to be closed to give them back. It
// returns nil if one of the ports is in use.
func reserve(first, n int) (guards []net.Listener) {
	for port := first; port < first+n; port++ {
		guard, err := net.Listen("tcp", loopback(port+guardOffset))
		if err != nil {
			release(guards)
			return nil
		}
		guards = append(guards, guard)
		if !unused(port) { // a program that knows nothing of guards may have it
			release(guards)
			return nil
		}
	}
	return guards
}

func release(guards []net.Listener) {
	for _, g := range guards {
		g.Close()
	}
}

// unused reports whether all ports of a node with that base port are free.
func unused(port int) bool {
	for _, offset := range derivedPorts {
		addr := loopback(port + offset)
		tcp, err := net.Listen("tcp", addr)
		if err != nil {
			return false
		}
		tcp.Close()
		udp, err := net.ListenPacket("udp", addr)
		if err != nil {
			return false
		}
		udp.Close()
	}
	return true
}

func loopback(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }

// TestPortsAreExclusive: while a test has ports, no other test gets them.
func TestPortsAreExclusive(t *testing.T) {
	t.Parallel()
	first := freePorts(t, 3)
	for port := first; port < first+3; port++ {
		if guards := reserve(port, 1); guards != nil {
			release(guards)
			t.Errorf("port %d can be taken twice", port)
		}
	}
}
