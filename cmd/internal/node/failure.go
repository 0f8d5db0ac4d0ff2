package node

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/dynaring/dynaring/replica/peer"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/resp"
)

// This file is how a node whose storage has failed tells the operator why: through the other members,
// for `cluster status`, and, if its data directory is gone, at its own ports.

const (
	versionFailure peer.Version = 4 // brings wire.KindFailure

	maxFailureReport = 2 << 10 // bytes that are kept of a member's report

	// goneText is the answer to clients. It names no path, as they have not authenticated.
	goneText = "ERR this node's data directory failed: it was removed, replaced or unmounted. The node serves nothing: see its log, and ask another one"
)

// failureReports holds the errors that other members reported before they stopped.
type failureReports struct {
	mu     sync.Mutex
	byName map[string]string
}

func (f *failureReports) add(name, reason string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.byName == nil {
		f.byName = map[string]string{}
	}
	f.byName[name] = reason
}

// forget drops the report of a member that is back.
func (f *failureReports) forget(name string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.byName, name)
}

func (f *failureReports) all() map[string]string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return maps.Clone(f.byName)
}

// reportFailure tells the other members why this node is about to stop. It is best effort: a member
// that misses the report only sees the node go down.
func (n *Node) reportFailure(why error) {
	to := slices.DeleteFunc(n.others(n.gossip.View().Ring), func(name string) bool { return !n.peers.Speaks(name, versionFailure) })
	n.ask(context.Background(), to, wire.KindFailure, []byte(why.Error()), statusTimeout)
}

// serveFailure takes in another member's reportFailure.
func (n *Node) serveFailure(req *peer.Request) {
	reason := string(req.Body[:min(len(req.Body), maxFailureReport)])
	n.failures.add(req.From.Name, reason)
	n.log.Error("a member has failed", "name", req.From.Name, "reason", reason)
	req.Reply(nil)
}

// refuseClients answers every command with goneText until ctx ends. All parts but HTTP have stopped.
//
// The process does not exit, because a supervisor would start it again at once: it would make a new data
// directory below the mount point of the missing disk, and a single node would serve no keys as if
// all were well.
func (n *Node) refuseClients(ctx context.Context, why error) {
	n.log.Error("this node serves nothing, and waits to be stopped", "reason", why)
	n.deps.Notify("STATUS=" + why.Error())
	if ln, err := n.deps.Listen(n.listeners.plain[0].Addr().String()); err == nil { // else clients are refused by the system
		defer ln.Close()
		resp.PutOff(ctx, ln, goneText)
	}
	<-ctx.Done()
}
