package peer

import (
	"context"
	"errors"
	"net"
)

// keys returns what a dialler tries to prove, in order, and what an acceptor takes a proof of.
func (o *Options) keys() (prove, accept []string) {
	secrets := o.secrets()
	if len(secrets[0]) == 0 && o.Keys != nil {
		return o.Keys()
	}
	for _, secret := range secrets {
		accept = append(accept, string(secret))
	}
	return accept[:1], accept
}

var (
	errWrongProof = &HandshakeError{Reason: ErrWrongSecret, Detail: "its proof does not match --cluster-secret"}
	errWrongKey   = &HandshakeError{Reason: ErrWrongSecret, Detail: passwordNeeded}
	// The next two are part of every join to a cluster that has only a password.
	errNoKey      = &HandshakeError{Reason: ErrWrongSecret, Detail: passwordNeeded}
	errKeyUnknown = errors.New("this node has yet to learn the members' key")
)

const passwordNeeded = "without a --cluster-secret, a new member needs the cluster's password as its --requirepass"

// refuseProof ends an acceptor's handshake whose proof matches none of its keys. isKeyless says that
// the dialler has proved no key.
func (o *Options) refuseProof(conn net.Conn, keys []string, isKeyless bool) error {
	switch {
	case len(o.secrets()[0]) > 0:
		return refuse(conn, errWrongProof)
	case isKeyless:
		return refuse(conn, errNoKey)
	case len(keys) == 1 && keys[0] == "":
		conn.Close() // a refusal would make the member warn, and it only has to try again
		return errKeyUnknown
	}
	return refuse(conn, errWrongKey)
}

// dialled is a connection whose handshake has succeeded.
type dialled struct {
	conn    net.Conn
	who     Identity
	version Version
	isStale bool // see dialPeer
}

// dialWithKeys connects to the node that a hello names, with one key after the other until it takes one.
func (o *Options) dialWithKeys(ctx context.Context, t TLS, addr string, mine hello) (d dialled, err error) {
	keys, _ := o.keys()
	for _, key := range keys {
		d.conn, d.isStale, err = o.dialPeer(ctx, t, mine.whom, addr, func(conn net.Conn) (err error) {
			d.who, d.version, err = clientHandshake(conn, o, mine, key)
			return err
		})
		if !errors.Is(err, ErrWrongSecret) {
			break
		}
	}
	return d, err
}

// RefusesKeys reports whether the member whom at addr takes none of o's keys. Without an answer
// before ctx ends, the result is false.
func RefusesKeys(ctx context.Context, o Options, whom, addr string) bool {
	o = o.withDefaults()
	d, err := o.dialWithKeys(ctx, o.TLS(), addr, hello{class: Bulk, whom: whom})
	if err == nil {
		socketOf(d.conn).Close()
	}
	return errors.Is(err, ErrWrongSecret)
}
