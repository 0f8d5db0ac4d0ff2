package peer

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"
)

// The two ends compute their proofs under different labels, which prevents a reflection attack.
const (
	labelDialler  = "dynaring peer dialler"
	labelAcceptor = "dynaring peer acceptor"
)

// prove returns HMAC-SHA256(secret, label ‖ 0 ‖ dialler's hello ‖ acceptor's
// hello). Both hellos are whole messages and carry their length, so the
// transcript binds both nonces, both identities, the class and the version.
// Without a secret it is only a checksum.
func prove(secret []byte, label string, dialler, acceptor []byte) []byte {
	m := hmac.New(sha256.New, secret)
	m.Write([]byte(label))
	m.Write([]byte{0})
	m.Write(dialler)
	m.Write(acceptor)
	return m.Sum(nil)
}

// greeting is what the dialler knows once the hellos have been exchanged.
type greeting struct {
	ours, theirs []byte // the two hellos, which the proofs cover
	who          Identity
	version      Version
}

// exchangeHellos runs the first half of the dialler's handshake, and checks the acceptor's hello.
// mine has the class, the acceptor's name and the upgrade flag.
func exchangeHellos(conn net.Conn, o *Options, mine hello) (greeting, error) {
	mine.secret, mine.self, mine.nonce = len(o.secrets()[0]) > 0, o.Self, newNonce(o.Speaks, o.Self.Start)
	ours := mine.encode()
	if _, err := conn.Write(ours); err != nil {
		return greeting{}, fmt.Errorf("handshake: %w", err)
	}
	theirs, body, err := readMessage(conn, msgHello)
	if err != nil {
		return greeting{}, refuse(conn, err)
	}
	h, err := decodeHello(body)
	var v Version
	if err == nil {
		v, err = o.checkHello(&h)
	}
	switch {
	case err != nil:
	case h.self.Name != mine.whom:
		err = &HandshakeError{Reason: ErrWrongName, Detail: fmt.Sprintf("expected %q, found %q", mine.whom, h.self.Name)}
	case h.class != mine.class:
		err = &HandshakeError{Reason: ErrNotPeer, Detail: "another class in its hello"}
	}
	if err != nil {
		return greeting{}, refuse(conn, err)
	}
	return greeting{ours, theirs, h.self, v}, nil
}

// clientHandshake runs the dialler's side of the handshake; mine is as for exchangeHellos. It proves
// key, and returns the identity of the other end, and the version to speak.
func clientHandshake(conn net.Conn, o *Options, mine hello, key string) (Identity, Version, error) {
	g, err := exchangeHellos(conn, o, mine)
	if err != nil {
		return Identity{}, 0, err
	}
	secret := []byte(key)
	if _, err := conn.Write(message(msgProof, prove(secret, labelDialler, g.ours, g.theirs))); err != nil {
		return Identity{}, 0, fmt.Errorf("handshake: %w", err)
	}
	_, proof, err := readMessage(conn, msgProof)
	if err != nil {
		return Identity{}, 0, err
	}
	if !hmac.Equal(proof, prove(secret, labelAcceptor, g.ours, g.theirs)) {
		return Identity{}, 0, errWrongProof
	}
	return g.who, g.version, nil
}

// serverHandshake runs the acceptor's side of the handshake. It returns the other end's hello,
// and the version to speak.
func serverHandshake(conn net.Conn, o *Options) (hello, Version, error) {
	theirs, body, err := readMessage(conn, msgHello)
	if err != nil {
		return hello{}, 0, refuse(conn, err)
	}
	h, err := decodeHello(body)
	var v Version
	if err == nil {
		v, err = o.checkHello(&h)
	}
	switch {
	case err != nil:
	case h.whom != o.Self.Name:
		err = &HandshakeError{Reason: ErrWrongName, Detail: fmt.Sprintf("expected %q, found %q", h.whom, o.Self.Name)}
	case h.self.Name == o.Self.Name:
		err = &HandshakeError{Reason: ErrDuplicateNode, Detail: fmt.Sprintf("both nodes are called %q", h.self.Name)}
	}
	if err != nil {
		return hello{}, 0, refuse(conn, err)
	}
	mine := hello{class: h.class, secret: len(o.secrets()[0]) > 0, self: o.Self, nonce: newNonce(o.Speaks, o.Self.Start), whom: h.self.Name}
	ours := mine.encode()
	if _, err := conn.Write(ours); err != nil {
		return hello{}, 0, fmt.Errorf("handshake: %w", err)
	}
	_, proof, err := readMessage(conn, msgProof)
	if err != nil {
		return hello{}, 0, err
	}
	_, keys := o.keys()
	known := slices.IndexFunc(keys, func(key string) bool { return hmac.Equal(proof, prove([]byte(key), labelDialler, theirs, ours)) })
	if known < 0 {
		return hello{}, 0, o.refuseProof(conn, keys, hmac.Equal(proof, prove(nil, labelDialler, theirs, ours)))
	}
	if _, err := conn.Write(message(msgProof, prove([]byte(keys[known]), labelAcceptor, theirs, ours))); err != nil {
		return hello{}, 0, fmt.Errorf("handshake: %w", err)
	}
	return h, v, nil
}

// secrets returns the secrets that this node knows, beginning with the one that it proves.
// Without any, it returns one empty secret.
func (o *Options) secrets() [][]byte {
	if o.Secrets != nil {
		if all := o.Secrets(); len(all) > 0 {
			return all
		}
	}
	return [][]byte{nil}
}

// checkHello makes the checks of a hello that both ends share, and returns the version to
// speak.
func (o *Options) checkHello(h *hello) (Version, error) {
	switch {
	case h.self.Cluster != o.Self.Cluster:
		return 0, &HandshakeError{Reason: ErrWrongCluster, Detail: fmt.Sprintf("node %q is not of this node's cluster", h.self.Name)}
	case h.secret != (len(o.secrets()[0]) > 0):
		return 0, &HandshakeError{Reason: ErrWrongSecret, Detail: "one node has a --cluster-secret, the other has none"}
	}
	return o.negotiateVersion(h)
}

// refuse sends the other end the reason of a HandshakeError, and returns err. It does not
// matter if the message is lost: the connection is closed either way.
func refuse(conn net.Conn, err error) error {
	if h, ok := errors.AsType[*HandshakeError](err); ok {
		if m := refusal(h); m != nil {
			_, _ = conn.Write(m)
		}
	}
	return err
}

// withHandshakeTimeout runs a handshake on conn, bounded by connectTimeout and ctx. When it
// returns, nothing else sets conn's deadlines any more, so the caller can.
func withHandshakeTimeout(ctx context.Context, conn net.Conn, handshake func() error) error {
	conn.SetDeadline(time.Now().Add(connectTimeout))
	aborted := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		conn.SetDeadline(time.Unix(1, 0))
		close(aborted)
	})
	err := handshake()
	if !stop() {
		<-aborted
		if err == nil {
			err = ctx.Err()
		}
	}
	conn.SetDeadline(time.Time{})
	return err
}

// DuplicateAt reports whether a process at addr claims to be the same member as o.Self: same
// cluster, same name. Without an answer before ctx ends, the result is false.
func DuplicateAt(ctx context.Context, o Options, addr string) bool {
	o = o.withDefaults()
	return errors.Is(o.probe(ctx, o.TLS(), o.Self.Name, addr), ErrDuplicateNode)
}

// probe reports whether the node whom at addr answers a hello. It does not complete the handshake,
// because the new connection would replace the one that is in use.
func (o *Options) probe(ctx context.Context, t TLS, whom, addr string) error {
	conn, err := o.dial(ctx, t, whom, addr, func(conn net.Conn) error {
		_, err := exchangeHellos(conn, o, hello{whom: whom})
		return err
	})
	if err == nil {
		socketOf(conn).Close()
	}
	return err
}
