package coordinator

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/dynaring/dynaring/coordinator/command/proto"
)

// Reads share the round trips of their slot's updates. They still succeed if only the updates lack their quorum.
func TestReadsAmongWrites(t *testing.T) {
	t.Parallel()
	withEpochs(t, 3, func(r *epochRig) {
		run := func(n *node, w int) (replies []string) {
			p := r.reader().plan(n, proto.RESP2, "GET "+ticket, "INCR "+ticket, "GET "+ticket)
			p.W = w
			p.Run(context.Background())
			for i := range p.Calls {
				reply, err := decoded(p.Calls[i].Reply, p.Calls[i].Err)
				if err != nil {
					replies = append(replies, "error")
				} else {
					replies = append(replies, strings.Join(strings.Fields(string(reply.Append(nil, proto.RESP2))), " "))
				}
			}
			return replies
		}
		began := time.Now()
		r.want("the pipeline", strings.Join(run(r.second, 2), ", "), "$1 1, :2, $1 2")
		if took := time.Since(began); took != 2*roundTrip { // to the leader, and from there to a follower
			t.Errorf("the pipeline takes %v", took)
		}
		r.crash(r.third)
		for _, n := range []*node{r.leader, r.second} {
			r.want("the pipeline at "+n.name, strings.Join(run(n, 3), ", "), "$1 2, error, $1 2")
		}
	})
}
