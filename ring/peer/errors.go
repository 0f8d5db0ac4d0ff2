package peer

import (
	"errors"
)

// The errors of a call, to be compared with errors.Is. If [NotSent] reports true, the request
// certainly had no effect. Otherwise it may have had one, and the caller must not repeat it.
var (
	// ErrUnreachable: no connection to the peer is up, or it went down before
	// the request was handed to it, or the peer is shutting down.
	ErrUnreachable = errors.New("peer is not reachable")
	// ErrOverloaded: a limit of this end or of the other was reached (queued
	// bytes, requests in flight), so the request was not run.
	ErrOverloaded = errors.New("peer is overloaded")
	// ErrTooLarge: the body does not fit into a frame ([Options].MaxFrame).
	ErrTooLarge = errors.New("the message is larger than the limit between nodes of 516 MiB")
	// ErrLate: the deadline passed before the request was queued. This process may have been
	// paused.
	ErrLate = errors.New("the request timed out before it was sent")
	// ErrLost: the connection, or the reply, was lost after the request had
	// been handed over.
	ErrLost = errors.New("connection to peer lost before its reply came")
	// ErrTimeout: the deadline passed without a reply.
	ErrTimeout = errors.New("peer did not reply in time")
)

// NotSent reports whether err says that the request certainly had no effect.
func NotSent(err error) bool {
	return errors.Is(err, ErrUnreachable) || errors.Is(err, ErrOverloaded) || errors.Is(err, ErrTooLarge) || errors.Is(err, ErrLate)
}

// Code says how a handler failed. The layers above give the codes meaning; the
// transport only carries them.
type Code uint8

// RemoteError is the error that a handler returned with [Request.Fail].
type RemoteError struct {
	Code Code
	Text string // at most 1024 bytes
}

func (e *RemoteError) Error() string {
	return "it answered: " + e.Text
}

// CodeOf returns the code of an error that a peer has answered, and 0 for any other error.
func CodeOf(err error) Code {
	if remote, ok := errors.AsType[*RemoteError](err); ok {
		return remote.Code
	}
	return 0
}

// Why a handshake failed, to be compared with errors.Is.
var (
	ErrNotPeer       = errors.New("not a dynaring peer port")
	ErrWrongVersion  = errors.New("peer speaks another protocol version")
	ErrWrongCluster  = errors.New("peer belongs to another cluster")
	ErrWrongName     = errors.New("peer has another name than expected")
	ErrWrongSecret   = errors.New("peer has another cluster secret")
	ErrTLS           = errors.New("no TLS with peer") // a certificate is refused, or only one end uses TLS
	ErrDuplicateNode = errors.New("peer is the same member of the cluster")
)

// HandshakeError says why a connection was refused. Reason is one of the
// sentinels above.
type HandshakeError struct {
	Reason error
	Detail string // what was found and what to do about it
	Remote bool   // the other end refused, and this is its reason

	plainPeer bool // this end uses TLS, and the other has no certificates
}

func (e *HandshakeError) Error() string {
	by := ""
	if e.Remote {
		by = "refused by peer: "
	}
	if e.Detail == "" {
		return by + e.Reason.Error()
	}
	return by + e.Reason.Error() + ": " + e.Detail
}

func (e *HandshakeError) Unwrap() error { return e.Reason }

// ProtocolError is an invalid frame: damaged, too large, of an unknown type, or not for
// this end. It ends its connection.
type ProtocolError struct{ Detail string }

func (e *ProtocolError) Error() string { return "protocol error: " + e.Detail }

// Why a connection ended, other than an error of the network.
var (
	errSilent   = errors.New("nothing heard from peer, although it was asked")
	errStopped  = errors.New("this node is shutting down")
	errLeft     = errors.New("peer has shut down")
	errRemoved  = errors.New("peer was removed or its address changed")
	errReplaced = errors.New("peer opened a newer connection")
	errPlain    = errors.New("the connection has no TLS, which this node now requires")
)
