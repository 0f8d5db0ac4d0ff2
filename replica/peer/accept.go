package peer

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"time"
)

// accept serves the connections that other nodes open, until ctx ends and the listener is
// closed. It returns an error if the listener was closed before ctx ended.
func (p *Peers) accept(ctx context.Context, wg *sync.WaitGroup) error {
	handshakes := make(chan struct{}, maxHandshakes)
	pause := backoffMin
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		conn, err := p.opt.Listener.Accept()
		switch {
		case ctx.Err() != nil:
			if err == nil {
				conn.Close()
			}
			return nil
		case errors.Is(err, net.ErrClosed):
			return err
		case err != nil: // out of file descriptors, say
			p.opt.Logger.Warn("cannot accept a peer's connection", "error", err)
			timer.Reset(pause)
			pause = min(2*pause, backoffMax)
			select {
			case <-timer.C:
			case <-ctx.Done():
			}
			continue
		}
		pause = backoffMin
		select {
		case handshakes <- struct{}{}:
		default:
			conn.Close() // it will try again
			continue
		}
		wg.Go(func() { p.serveInbound(ctx, conn, handshakes) })
	}
}

// serveInbound runs the handshake on an accepted connection, and serves it until it ends.
func (p *Peers) serveInbound(ctx context.Context, raw net.Conn, handshakes <-chan struct{}) {
	conn := raw
	var who hello
	var v Version
	err := withHandshakeTimeout(ctx, raw, func() (err error) {
		if conn, err = p.opt.wrapTLS(ctx, raw, "", "the node at "+hostOf(raw.RemoteAddr())); err == nil {
			who, v, err = serverHandshake(conn, &p.opt)
		}
		if err != nil {
			discardInput(raw)
		}
		return err
	})
	<-handshakes
	if err != nil {
		raw.Close()
		p.logRefused(raw.RemoteAddr(), err)
		return
	}
	l := newLink(conn, who.self, who.class, &p.opt, p.now)
	l.version, l.accepted, l.handler, l.receive = v, true, p.handler, l.receiveRequest
	if !p.register(l) {
		raw.Close()
		p.logRefused(raw.RemoteAddr(), errors.New("too many connections, or shutting down"))
		return
	}
	defer p.unregister(l)
	p.pokeDialler(who.self.Name)
	err = l.run()
	p.opt.Logger.Debug("connection from peer ended", "peer", who.self.Name, "class", who.class, "error", err)
}

// discardInput reads what a refused peer has sent meanwhile. Otherwise closing the connection
// could reset it before the peer has read the refusal.
func discardInput(conn net.Conn) { _, _ = io.CopyN(io.Discard, conn, maxDiscard) }

// logRefused logs that a connection was not accepted, each reason once a minute for each host.
// Anybody can open connections, so it also logs at most once a second.
func (p *Peers) logRefused(from net.Addr, err error) {
	now, what := p.now(), hostOf(from)+err.Error()
	p.mu.Lock()
	last, known := p.mu.refusals[what]
	loud := (!known || now-last >= int64(time.Minute)) && (p.mu.refused == 0 || now-p.mu.refused >= int64(time.Second))
	if loud {
		if len(p.mu.refusals) >= maxRefusals || p.mu.refusals == nil {
			p.mu.refusals = map[string]int64{}
		}
		p.mu.refused, p.mu.refusals[what] = now, now
	}
	p.mu.Unlock()
	if loud {
		p.opt.Logger.Warn("refused a peer's connection", "from", from, "error", err)
	}
}

// hostOf returns an address without its port, which differs for every connection.
func hostOf(a net.Addr) string {
	if host, _, err := net.SplitHostPort(a.String()); err == nil {
		return host
	}
	return a.String()
}
