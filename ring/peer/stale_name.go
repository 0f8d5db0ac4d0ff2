package peer

import (
	"context"
	"net"
	"time"

	"github.com/dynaring/dynaring/storage/wakeup"
)

// After a peer has restarted at a new IP address, a DNS cache still has the old one. This node reaches the peer all the same,
// but the clients that it would send there do not.

const (
	// maxStaleName is longer than DNS caches keep an address in Kubernetes. A name that fails for longer is
	// not stale: it may be meant only for clients.
	maxStaleName  = time.Minute
	staleNamePoll = time.Second
)

// dialPeer is dial with a fallback to Options.KnownIP, and reports whether it has needed that. The peer's certificate is
// verified against the host name all the same. If both attempts fail, the error is that of the host name.
func (o *Options) dialPeer(ctx context.Context, t TLS, whom, addr string, handshake func(net.Conn) error) (_ net.Conn, isStale bool, _ error) {
	conn, err := o.dial(ctx, t, whom, addr, handshake)
	if err == nil || o.KnownIP == nil {
		return conn, false, err
	}
	host, port, _ := net.SplitHostPort(addr)
	ip := o.KnownIP(whom)
	if ip == "" || net.ParseIP(host) != nil {
		return nil, false, err
	}
	byIP := *o
	byIP.Dial = func(ctx context.Context, _ string) (net.Conn, error) { return o.Dial(ctx, net.JoinHostPort(ip, port)) }
	if conn, failed := byIP.dial(ctx, t, whom, addr, handshake); failed == nil {
		return conn, true, nil
	}
	return nil, false, err
}

// awaitName clears a link's staleName once addr leads to the link's remote address.
func (p *Peers) awaitName(ctx context.Context, l *link, remote, addr string) {
	defer l.staleName.Store(false)
	ctx, cancel := context.WithTimeout(ctx, maxStaleName)
	defer cancel()
	for !p.leadsTo(ctx, addr, remote) && wakeup.Sleep(ctx, staleNamePoll) == nil {
	}
}

func (p *Peers) leadsTo(ctx context.Context, addr, remote string) bool {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	conn, err := p.opt.Dial(ctx, addr)
	if err != nil {
		return false
	}
	defer conn.Close()
	return conn.RemoteAddr().String() == remote
}

// HasStaleName reports whether a peer is connected, but its host name does not lead to it yet.
func (p *Peers) HasStaleName(name string) bool {
	l := p.link(name, Foreground)
	return l != nil && l.staleName.Load()
}
