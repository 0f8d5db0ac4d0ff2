package coordinator

import (
	"context"
	"testing"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/ring"
)

// loadingOnce refuses its first batch of reads and its first of writes, as a node does that is just done loading.
type loadingOnce struct {
	*Coordinator
	read, written bool
}

func (c *loadingOnce) Read(ctx context.Context, req quorum.Request, ops []quorum.Read) {
	if c.read {
		c.Coordinator.Read(ctx, req, ops)
		return
	}
	c.read, ops[0].Err = true, ring.ErrLoading
}

func (c *loadingOnce) Write(ctx context.Context, req quorum.Request, ops []quorum.Write) {
	if c.written {
		c.Coordinator.Write(ctx, req, ops)
		return
	}
	c.written, ops[0].Err = true, ring.ErrLoading
}

// A read that is rerouted together with a write to its slot still asks R replicas (invariant: read your writes).
func TestReroutedReadKeepsItsQuorum(t *testing.T) {
	bubble(t, 3, Options{}, func(r *rig) {
		r.leaveBehind("n2", "{s}a", "new", "n1")
		client := r.watcher(r.nodes["n1"])
		client.Cluster = &loadingOnce{Coordinator: r.nodes["n1"].Coordinator}
		for _, line := range []string{"get {s}a", "set {s}b v"} {
			req := command.Request{Args: argsOf(line)}
			if _, err := client.Add(client.Env.Commands.Find(req.Args), req); err != nil {
				r.t.Fatal(err)
			}
		}
		client.Run(context.Background())
		if get := &client.Calls[0]; string(get.Reply.Bytes()) != "new" {
			r.t.Errorf("GET returns %q, %v", get.Reply.Bytes(), get.Err)
		}
	})
}
