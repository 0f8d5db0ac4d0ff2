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

// clientHandshake runs the dialler's side of the handshake with the node called whom. It
// returns the identity of the other end, and the version to speak.
func clientHandshake(conn net.Conn, o *Options, whom string, class Class) (Identity, Version, error) {
	secret := o.secrets()[0]
	mine := hello{class: class, secret: len(secret) > 0, self: o.Self, nonce: newNonce(o.Speaks, o.Self.Start), whom: whom}
	ours := mine.encode()
	if _, err := conn.Write(ours); err != nil {
		return Identity{}, 0, fmt.Errorf("handshake: %w", err)
	}
	theirs, body, err := readMessage(conn, msgHello)
	if err != nil {
		return Identity{}, 0, refuse(conn, err)
	}
	h, err := decodeHello(body)
	var v Version
	if err == nil {
		v, err = o.checkHello(&h)
	}
	switch {
	case err != nil:
	case h.self.Name != whom:
		err = &HandshakeError{Reason: ErrWrongName, Detail: fmt.Sprintf("expected %q, found %q", whom, h.self.Name)}
	case h.class != class:
		err = &HandshakeError{Reason: ErrNotPeer, Detail: "another class in its hello"}
	}
	if err != nil {
		return Identity{}, 0, refuse(conn, err)
	}
	if _, err := conn.Write(message(msgProof, prove(secret, labelDialler, ours, theirs))); err != nil {
		return Identity{}, 0, fmt.Errorf("handshake: %w", err)
	}
	_, proof, err := readMessage(conn, msgProof)
	if err != nil {
		return Identity{}, 0, err
	}
	if !hmac.Equal(proof, prove(secret, labelAcceptor, ours, theirs)) {
		return Identity{}, 0, &HandshakeError{Reason: ErrWrongSecret, Detail: "its proof does not match --cluster-secret"}
	}
	return h.self, v, nil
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
	secrets := o.secrets()
	mine := hello{class: h.class, secret: len(secrets[0]) > 0, self: o.Self, nonce: newNonce(o.Speaks, o.Self.Start), whom: h.self.Name}
	ours := mine.encode()
	if _, err := conn.Write(ours); err != nil {
		return hello{}, 0, fmt.Errorf("handshake: %w", err)
	}
	_, proof, err := readMessage(conn, msgProof)
	if err != nil {
		return hello{}, 0, err
	}
	known := slices.IndexFunc(secrets, func(s []byte) bool { return hmac.Equal(proof, prove(s, labelDialler, theirs, ours)) })
	if known < 0 {
		return hello{}, 0, refuse(conn, &HandshakeError{Reason: ErrWrongSecret, Detail: "its proof does not match --cluster-secret"})
	}
	if _, err := conn.Write(message(msgProof, prove(secrets[known], labelAcceptor, theirs, ours))); err != nil {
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
	var h *HandshakeError
	if errors.As(err, &h) {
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
	conn, err := o.Dial(ctx, addr)
	if err != nil {
		return false
	}
	defer conn.Close()
	return errors.Is(withHandshakeTimeout(ctx, conn, func() error {
		c, err := o.wrapTLS(ctx, conn, addr, o.Self.Name)
		if err == nil {
			_, _, err = clientHandshake(c, &o, o.Self.Name, Foreground)
		}
		return err
	}), ErrDuplicateNode)
}
