package peer

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"github.com/dynaring/dynaring/ring/preauth"
)

// accept serves the connections that other nodes open, until ctx ends and the listener is
// closed. It returns an error if the listener was closed before ctx ended.
func (p *Peers) accept(ctx context.Context, wg *sync.WaitGroup) error {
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
		ticket := p.preauth.Admit(conn)
		wg.Go(func() { p.serveInbound(ctx, conn, ticket) })
	}
}

// serveInbound runs the handshake on an accepted connection, and serves it until it ends.
func (p *Peers) serveInbound(ctx context.Context, raw net.Conn, ticket *preauth.Ticket) {
	conn := raw
	var who hello
	var v Version
	err := withHandshakeTimeout(ctx, raw, func() (err error) {
		if conn, err = p.opt.acceptTLS(ctx, raw); err == nil {
			who, v, err = serverHandshake(conn, &p.opt)
		}
		if err != nil {
			discardInput(raw)
		}
		return err
	})
	if !ticket.Release() {
		return // the limiter has closed it
	}
	if err == nil && who.probe {
		echoProbe(ctx, conn)
		return
	}
	if err == nil && who.upgrade {
		if err = p.acceptUpgrade(conn, who); err == nil {
			return
		}
	}
	if err != nil {
		raw.Close()
		p.logRefused(raw.RemoteAddr(), err)
		return
	}
	l := newLink(conn, who.self, who.class, &p.opt, p.now)
	l.contact = &p.contact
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
// Anybody can open connections, so it also logs at most once in refusalInterval.
func (p *Peers) logRefused(from net.Addr, err error) {
	if isRoutine(err) {
		p.opt.Logger.Debug("a connection ended before its handshake", "from", from, "error", err)
		return
	}
	now, what := p.now(), hostOf(from)+err.Error()
	p.mu.Lock()
	last, known := p.mu.refusals[what]
	loud := (!known || now-last >= int64(time.Minute)) && (p.mu.refused == 0 || now-p.mu.refused >= int64(refusalInterval))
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

// isRoutine reports whether a failed handshake is no reason for a warning. Health checks and
// port probes hang up or stay silent. A node in transition tries TLS first; if only one end uses
// TLS for good, the diallers of both warn.
func isRoutine(err error) bool {
	if refused, ok := errors.AsType[*HandshakeError](err); ok {
		return refused == errUnexpectedTLS || refused == errNoKey
	}
	var network *net.OpError // also a TLS alert, whose Op is "remote error"
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, context.Canceled) || errors.Is(err, errKeyUnknown) ||
		errors.As(err, &network) && (network.Op == "read" || network.Op == "write")
}

// PreauthStats counts the accepted connections that have not authenticated.
func (p *Peers) PreauthStats() preauth.Stats { return p.preauth.Stats() }

// hostOf returns an address without its port, which differs for every connection.
func hostOf(a net.Addr) string {
	if host, _, err := net.SplitHostPort(a.String()); err == nil {
		return host
	}
	return a.String()
}
