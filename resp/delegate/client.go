package delegate

import (
	"bytes"
	"context"
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/coordinator/txn"
	"github.com/dynaring/dynaring/ring/peer"
)

// maxBytes bounds the arguments of a request, whose copies no budget counts. A larger one runs at its client's node.
const maxBytes = 4 * route.SoftFrameBytes

// Client sends requests. The zero Client is never active.
type Client struct {
	Router  *route.Router
	Manager *txn.Manager
}

// IsActive reports whether this node should delegate. One that only lacks its disk coordinates quickly without it, and
// so still hides the death of a leader. IsActive takes no lock.
func (c Client) IsActive() bool { return c.Router != nil && c.Router.Ejection().Late }

// Call has the leader of a slot run a request. Without replies nothing was done, and the caller runs the commands itself.
func (c Client) Call(ctx context.Context, slot uint16, req *Request) Response {
	node, err := c.Router.Route(slot, command.RMW)
	if err != nil || node == "" || req.size() > maxBytes {
		return Response{}
	}
	answer, replies := c.send(node, req), len(req.Commands)
	if req.IsMulti {
		replies = 1
	}
	select {
	case r := <-answer:
		if wasNotBegun(r.Err) {
			return Response{}
		}
		if response, ok := decodeResponse(r.Body); ok && len(response.Replies) == replies {
			return response
		}
	case <-ctx.Done():
	}
	text, _ := route.Fault(&route.UncertainError{Lost: true, Silent: []string{node}}, nil)
	return Response{Replies: slices.Repeat([][]byte{proto.AppendError(nil, text)}, replies), SawSecret: true}
}

func (c Client) send(node string, req *Request) <-chan peer.Reply {
	answer := make(chan peer.Reply, 1)
	c.Router.Peers().Call(node, peer.Foreground, peer.KindDelegate, req.encode(), time.Time{}, func(r peer.Reply) {
		answer <- peer.Reply{Body: bytes.Clone(r.Body), Err: r.Err}
	})
	return answer
}

func wasNotBegun(err error) bool { return peer.NotSent(err) || peer.CodeOf(err) == peer.CodeLoading }

func (r *Request) size() (n int) {
	for _, args := range r.Commands {
		for _, arg := range args {
			n += 1 + len(arg)
		}
	}
	return n
}
