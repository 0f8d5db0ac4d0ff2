package migrate

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"strconv"
	"syscall"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/resp/decode"
	"github.com/dynaring/dynaring/resp/dispatch"
)

// target is the connection to the server that MIGRATE sends keys to. It is a minimal Redis
// client, for commands whose replies have one line.
type target struct {
	conn    net.Conn
	replies decode.Reader
	timeout time.Duration // for each read and write
	stop    func() bool

	out     []byte // encoded commands that are not sent yet
	pending int    // how many
}

const (
	targetLine  = 1024     // bytes of a reply
	targetChunk = 64 << 10 // bytes of one write, which has to end within the timeout

	errConnecting = command.Fault("IOERR error or timeout connecting to the client")
	errWriting    = command.Fault("IOERR error or timeout writing to target instance")
	errReading    = command.Fault("IOERR error or timeout reading to target instance")
	errTLSFiles   = command.Fault("ERR tls-cluster is set, but the certificate files cannot be used: see the log of this node")
)

// connect connects to another server.
func connect(ctx context.Context, s *dispatch.Server, dial Dialer, host, port []byte, timeout time.Duration) (*target, error) {
	n, _ := strconv.ParseUint(string(port), 10, 16)
	if len(host) == 0 || bytes.IndexByte(host, 0) >= 0 {
		return nil, errConnecting // an empty host would mean this machine
	}
	secure, err := tlsConfig(s.Settings(), string(host))
	if err != nil {
		s.Log.Warn("MIGRATE cannot use the files of tls-ca-cert-file, tls-cert-file and tls-key-file", "err", err)
		return nil, errTLSFiles
	}
	within, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	conn, err := dial(within, net.JoinHostPort(string(host), strconv.FormatUint(n, 10)))
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return nil, errWriting // as in Redis, which notices it then
	case err != nil:
		return nil, errConnecting
	}
	socket := conn
	if secure != nil {
		over := tls.Client(socket, secure)
		if err := over.HandshakeContext(within); err != nil {
			socket.Close()
			return nil, errConnecting + command.Fault(" with TLS: "+command.Quote([]byte(err.Error())))
		}
		conn = over
	}
	t := &target{conn: conn, replies: decode.Reader{In: bufio.NewReaderSize(conn, targetLine)}, timeout: timeout}
	t.stop = context.AfterFunc(ctx, func() { socket.Close() })
	return t, nil
}

// tlsConfig returns the configuration for a connection to host; nil: there is no TLS.
func tlsConfig(s *dispatch.Settings, host string) (*tls.Config, error) {
	if s.MigrateTLS == nil {
		return nil, nil
	}
	c, err := s.MigrateTLS()
	if err != nil {
		return nil, err
	}
	c.ServerName = host
	return c, nil
}

func (t *target) close() {
	t.stop()
	t.conn.Close()
}

// queueCommand queues a command for the next send.
func (t *target) queueCommand(words ...[]byte) {
	t.out = proto.AppendCommand(t.out, words...)
	t.pending++
}

// readLine reads a line of a reply.
func (t *target) readLine(until time.Time) ([]byte, error) {
	t.conn.SetReadDeadline(until)
	line, err := t.replies.Line()
	if err != nil || len(line) == 0 {
		return nil, errReading
	}
	return line, nil
}

// clusterID returns the target's node id (CLUSTER MYID); "": it is in no cluster.
func (t *target) clusterID() (string, error) {
	until := time.Now().Add(t.timeout)
	t.queueCommand([]byte("CLUSTER"), []byte("MYID"))
	t.pending = 0
	if err := t.flush(func() time.Time { return until }); err != nil {
		return "", err
	}
	line, err := t.readLine(until)
	if err != nil || line[0] != '$' {
		return "", err
	}
	line, err = t.readLine(until)
	return string(line), err
}

// flush writes the queued commands.
func (t *target) flush(until func() time.Time) error {
	out := t.out
	t.out = nil
	for len(out) > 0 {
		t.conn.SetWriteDeadline(until())
		n, err := t.conn.Write(out[:min(len(out), targetChunk)])
		if out = out[n:]; err != nil {
			return errWriting
		}
	}
	return nil
}

// send sends the queued commands, and returns their replies: nil is OK. If some replies are
// missing, err says why. othersWait says that slot locks are held: then send takes no longer
// than maxTransfer.
func (t *target) send(othersWait bool) (replies []error, err error) {
	last := time.Now().Add(maxTransfer)
	until := func() time.Time {
		if next := time.Now().Add(t.timeout); next.Before(last) || !othersWait {
			return next
		}
		return last
	}
	asked := t.pending
	t.pending = 0
	if err := t.flush(until); err != nil {
		return nil, err
	}
	for range asked {
		line, err := t.readLine(until())
		switch {
		case err != nil:
			return replies, err
		case string(line) == "+OK":
			replies = append(replies, nil)
		case line[0] == '-':
			replies = append(replies, command.Fault("ERR Target instance replied with error: "+command.Quote(line[1:])))
		default:
			return replies, errReading // it is not a server that knows RESTORE
		}
	}
	return replies, nil
}
