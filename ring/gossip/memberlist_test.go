package gossip

import (
	"errors"
	"strings"
	"testing"
	"time"
)

// A new node that listens on loopback cannot be found by nodes on other machines. It says so at once.
func TestLoopbackNodeWithRemoteSeeds(t *testing.T) {
	if err := run(t, netOptions(1, "192.0.2.1:7379")).fails(); err == nil || !strings.Contains(err.Error(), "would listen at 127.0.0.1. Only this machine reaches it there, and --join has 192.0.2.1:7379") {
		t.Errorf("got %v", err)
	}
	n := run(t, netOptions(1, "localhost:1", "127.0.0.9:1"))
	within(t, time.Minute, "it waits", func() bool { return n.Waiting() != "" })
	n.stop()
}

// Where too few nodes can be asked, founding says for each of them what is wrong.
func TestFoundingSaysWhy(t *testing.T) {
	stranger := netOptions(2, "127.0.0.1:1")
	stranger.Secret = []byte("guess")
	n2 := run(t, stranger)
	within(t, time.Minute, "n2 waits", func() bool { return n2.Waiting() != "" })
	o := netOptions(1, "127.0.0.1:1", n2.delegate.Load().listen)
	n1 := run(t, o)
	within(t, time.Minute, "n1 waits", func() bool { return n1.Waiting() != "" })
	var few *NoMajorityError
	if err := n1.init(time.Minute); !errors.As(err, &few) || !strings.Contains(err.Error(), "127.0.0.1:1 (connection refused: the node has not been started yet") || !strings.Contains(err.Error(), "has another --cluster-secret") {
		t.Errorf("got %v", err)
	}
	stopAll(n1, n2)
}
