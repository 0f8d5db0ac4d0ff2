package forward

import (
	"errors"
	"io"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/budget"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage"
)

// The failure of a chunked reply keeps its text and its cause. An origin that knows no causes is sent the text alone.
func TestChunkedReplyKeepsItsCause(t *testing.T) {
	for failure, cause := range map[error]error{
		budget.Refusal{Need: 2, Limit: 1}: budget.ErrRefused,
		storage.ErrClosed:                 command.ErrNodeFailed,
	} {
		synctest.Test(t, func(t *testing.T) {
			server := &chunkServer{log: slog.New(slog.DiscardHandler)}
			defer server.close()
			id, err := server.add(failingReply{failure})
			if err != nil {
				t.Fatal(err)
			}
			link := &chunkLink{server: server}
			reply := openRemote(link, "owner", id)
			defer reply.endLease()

			text, _ := route.Fault(failure, nil)
			if _, err := reply.WriteTo(io.Discard); !errors.Is(err, cause) || err.Error() != text {
				t.Errorf("%q becomes %#v", text, err)
			}
		})
	}
}

type failingReply struct{ err error }

func (r failingReply) WriteTo(io.Writer) (int64, error) { return 0, r.err }
func (r failingReply) Close() error                     { return nil }

// chunkLink connects an origin to an owner's chunkServer.
type chunkLink struct {
	route.Peers
	server *chunkServer
}

func (l *chunkLink) Call(_ string, _ peer.Class, _ uint8, body []byte, _ time.Time, done func(peer.Reply)) {
	l.server.serve(body, answer(done))
}
