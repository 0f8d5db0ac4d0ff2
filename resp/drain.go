package resp

import (
	"io"
	"net"
	"sync"
	"time"

	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/resp/output"
	"github.com/dynaring/dynaring/resp/topology"
)

// Draining: how a stopping server ends its connections without losing a command.
//
// A busy connection ends right after a reply. The socket is corked, so the reply and the FIN
// are one packet, and the client has no time to send another command. An idle connection ends
// after a moment. Clients check whether a connection is closed before they reuse it, and then
// connect to another node.

const (
	// activeWindow is how long the server waits for another command of a busy client: one that
	// has sent a command within the last activeWindow.
	activeWindow = 250 * time.Millisecond
	// idleGrace is how long the server waits for a command of any other client.
	idleGrace = 2 * time.Millisecond
	// lingerTimeout is how long a client may take to notice that its connection has ended.
	lingerTimeout = 250 * time.Millisecond
	// After a protocol error, input is discarded until the client pauses for discardPause, and
	// for maxDiscard at most.
	discardPause = time.Second
	maxDiscard   = 30 * time.Second
	// The most bytes that are discarded from a client that has authenticated, and from one that
	// has not.
	discardBytes, discardBytesUnauth = 2 * proto.MaxCommand, 1 << 20
	// acceptGrace is how long the server still accepts connections from its backlog.
	acceptGrace = 5 * time.Millisecond
)

const (
	// After StartRedirecting, connections of the cluster view stay open until no client has
	// sent a command for redirectQuiet, but for maxRedirectWait at most.
	redirectQuiet   = 250 * time.Millisecond
	maxRedirectWait = time.Second
	redirectPoll    = 10 * time.Millisecond
)

// drain makes the connection end after the next reply, or soon if no command comes.
func (c *conn) drain(now time.Time) {
	wait := idleGrace
	if c.s.Now().UnixMilli()-c.session.LastActive.Load() < activeWindow.Milliseconds() {
		wait = activeWindow
	}
	c.drainUntil.Store(now.Add(wait).UnixNano())
	c.Conn.SetReadDeadline(now.Add(wait))
}

// DrainClients ends the TCP connections of the plain view as a stopping server does, but goes on
// accepting new ones. It does not wait.
func (s *Server) DrainClients() {
	now := time.Now()
	for _, c := range s.Clients.All() {
		if _, tcp := c.Socket.RemoteAddr().(*net.TCPAddr); tcp && c.View == topology.PlainView {
			c.Drain(now)
		}
	}
}

// applyDrainDeadline sets a short deadline for the next read if the server stops.
func (c *conn) applyDrainDeadline() {
	until, draining := c.draining()
	if !draining {
		return
	}
	wait := idleGrace
	if c.framer.Buffered() > 0 { // a part of a command: the rest is on its way
		wait = activeWindow
	}
	if soon := time.Now().Add(wait); until.Before(soon) {
		until = soon
	}
	c.Conn.SetReadDeadline(until)
}

// draining reports whether the server stops, and until when the client is waited for.
func (c *conn) draining() (until time.Time, ok bool) {
	ns := c.drainUntil.Load()
	return time.Unix(0, ns), ns != 0
}

// endsAfter reports whether the connection ends after the replies to a batch: the server stops,
// and the client has sent nothing more.
func (c *conn) endsAfter(batch []proto.Request) bool {
	_, draining := c.draining()
	return draining && !c.endsInHandshake(batch) && !c.session.Subscribed && !c.session.Monitor && c.inputDrained()
}

// endsInHandshake reports whether a batch ends with a command such as HELLO or AUTH, after which a client sends another without
// a look at its connection. The command may have been refused: libraries try subcommands of CLIENT that few servers have.
func (c *conn) endsInHandshake(batch []proto.Request) bool {
	if len(batch) == 0 || len(batch[len(batch)-1].Args) == 0 {
		return false
	}
	row := c.s.Table.FindInternal(batch[len(batch)-1].Args[:1])
	return row != nil && row.Info.Group == "connection" && row.Name != "ping"
}

// linger lets the client read its last replies if the server ends the connection while the
// client may still be sending: because the server stops, or after a protocol error.
func (c *conn) linger() {
	stopping := func() bool { _, draining := c.draining(); return draining }
	most := discardBytesUnauth
	if c.session.Authenticated {
		most = discardBytes
	}
	if c.protocolErr != nil || stopping() {
		discardInput(c.Conn, most, stopping)
	}
}

// discardInput is a lingering close: it closes a socket for writing, then reads and drops what
// the client still sends. Closing a socket with unread input resets the connection, so that the
// client's send fails and it never reads the reply. discardInput returns when the client closes
// or pauses, after most bytes or maxDiscard, or soon once stopping reports true.
func discardInput(socket net.Conn, most int, stopping func() bool) {
	if half, ok := socket.(interface{ CloseWrite() error }); !ok || half.CloseWrite() != nil {
		return
	}
	buf := make([]byte, 4<<10)
	for end := time.Now().Add(maxDiscard); !stopping(); {
		socket.SetReadDeadline(time.Now().Add(discardPause))
		n, err := socket.Read(buf)
		if most -= n; err != nil || most < 0 || time.Now().After(end) {
			return
		}
	}
	socket.SetReadDeadline(time.Now().Add(lingerTimeout))
	_, _ = io.Copy(io.Discard, socket)
}

// inputDrained reports whether the server has served everything that the client has sent.
func (c *conn) inputDrained() bool { return c.framer.Buffered() == 0 && !output.HasInput(c.Conn) }

// heldSockets are the sockets of clients that have sent SHUTDOWN. Such a client takes the end
// of its connection as the end of the node, and may at once start another node in its place.
type heldSockets struct {
	mu      sync.Mutex
	sockets []net.Conn
	ended   bool
}

func (s *heldSockets) add(socket net.Conn) {
	s.mu.Lock()
	ended := s.ended
	if !ended {
		s.sockets = append(s.sockets, socket)
	}
	s.mu.Unlock()
	if ended {
		socket.Close()
	}
}

// CloseHeldSockets closes the connections that [dispatch.HangUpLast] has left open. Call it
// when the node has released its directory and its ports.
func (s *Server) CloseHeldSockets() {
	s.held.mu.Lock()
	sockets := s.held.sockets
	s.held.sockets, s.held.ended = nil, true
	s.held.mu.Unlock()
	for _, socket := range sockets {
		socket.Close()
	}
}

// StartRedirecting sends clients of the cluster view to other nodes from now on. It is the step
// before the drain: a command that reaches a closing connection is lost, and many client
// libraries leave the retry to the application. Call it when this node owns no slots any more,
// and other nodes lead them. It returns when all commands that began earlier are answered, or
// after Options.Drain.
func (s *Server) StartRedirecting() {
	s.redirecting.Store(true)
	until := time.Now().Add(s.opts.Drain)
	for _, c := range s.Clients.All() {
		c.AwaitBatch(until, nil)
	}
}

// awaitRedirects waits until the listener's clients have found the other nodes.
func (l *listener) awaitRedirects() {
	begun, quiet := time.Now(), time.Now()
	clients, epochs := l.activity()
	for clients > 0 && time.Since(quiet) < redirectQuiet && time.Since(begun) < maxRedirectWait {
		time.Sleep(redirectPoll)
		before := epochs
		if clients, epochs = l.activity(); epochs != before {
			quiet = time.Now()
		}
	}
}

// activity returns how many clients there are, and a number that changes when a client comes,
// goes, or sends a command.
func (l *listener) activity() (clients int, epochs uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for c := range l.mu.conns {
		epochs += uint64(c.session.ID) + c.session.Epoch.Load()
	}
	return len(l.mu.conns), epochs
}
