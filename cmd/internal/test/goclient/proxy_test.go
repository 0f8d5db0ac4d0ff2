package goclient

import (
	"bytes"
	"context"
	"io"
	"net"
	"sync"
)

// proxy stands between a client and all nodes. It records where DPUT and DDEL go, and can disturb the next one.
type proxy struct {
	dial dialer

	mu      sync.Mutex
	next    *disturbance
	targets []string
}

// disturbance is what happens to a write.
type disturbance struct {
	answer string // if not empty, the proxy gives this reply, and the node gets nothing
	lose   error  // if not nil, the node's reply is lost, and the client reads this error
}

// through returns the cluster as it is for clients behind a new proxy.
func (c cluster) through() (cluster, *proxy) {
	p := &proxy{dial: c.dial}
	c.dial = p.connect
	return c, p
}

func (p *proxy) connect(ctx context.Context, network, addr string) (net.Conn, error) {
	conn, err := p.dial(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	return &proxyConn{Conn: conn, proxy: p}, nil
}

// expect forgets the earlier writes, and sets what happens to the next one.
func (p *proxy) expect(d disturbance) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.next, p.targets = &d, nil
}

// writes returns the addresses to which writes were sent since expect.
func (p *proxy) writes() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.targets
}

func (p *proxy) recordWrite(target string) (d disturbance) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.targets = append(p.targets, target); p.next != nil {
		d, p.next = *p.next, nil
	}
	return d
}

type proxyConn struct {
	net.Conn
	proxy *proxy
	disturbance
}

func (c *proxyConn) Write(request []byte) (int, error) {
	if bytes.Contains(request, []byte("\ndput\r")) || bytes.Contains(request, []byte("\nddel\r")) {
		if c.disturbance = c.proxy.recordWrite(c.RemoteAddr().String()); c.answer != "" {
			return len(request), nil
		}
	}
	return c.Conn.Write(request)
}

func (c *proxyConn) Read(reply []byte) (int, error) {
	if c.answer != "" {
		n := copy(reply, c.answer)
		c.answer = c.answer[n:]
		return n, nil
	}
	if c.lose == nil {
		return c.Conn.Read(reply)
	}
	// Once a reply has begun, the node has run the write. Later reads find the connection closed.
	_, _ = io.ReadFull(c.Conn, reply[:1])
	c.Conn.Close()
	return 0, c.lose
}
