package peer

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/storage/wakeup"
)

// This file upgrades a plain link to TLS once both nodes have certificates. Closing the link and
// dialling again would lose the calls in flight, so the link moves to a second connection:
//
//	dialler  → a new TLS connection, and the usual handshake with flagUpgrade
//	each end   writes frameUpgrade as its last plain frame, and all later ones over TLS
//	each end   reads plain frames up to frameUpgrade, and all later ones over TLS
//
// So frames keep their order, and nothing waits for the TLS handshake. If that handshake fails,
// the link is not affected. A link never moves back to plain text.

const (
	// plainRounds is for how many rounds of keepAliveEvery a plain link may outlive the moment at
	// which TLS became required. Its dialler tries to upgrade it once in each.
	plainRounds = 2
)

var (
	errUpgraded       = errors.New("peer has moved to a TLS connection")
	errNotUpgrade     = errors.New("there is no plain connection to upgrade")
	errNoCertificates = errors.New("one end has no certificates yet")
)

// upgrade is the state of a link's move to TLS.
type upgrade struct {
	conn    atomic.Pointer[tls.Conn] // set at most once, with the link's mutex held
	ended   atomic.Int32             // directions of the plain connection that have ended
	due     chan struct{}            // dialled; capacity 1: try now
	refusal atomic.Value             // dialled: the string for Stats.UpgradeError
	overdue int                      // rounds since TLS became required; used only by the sweeper
}

// isPlain reports whether frames still travel without TLS in either direction.
func (l *link) isPlain() bool { return !isTLS(l.conn) && l.upgrade.ended.Load() < 2 }

// enforceTLS asks for the upgrade of a plain link if this node has certificates, and fails the
// link if it stays plain although TLS is required. The sweeper calls it every keepAliveEvery.
func (l *link) enforceTLS(t TLS) {
	if !l.isPlain() {
		return
	}
	if t.Config != nil {
		wakeup.Signal(l.upgrade.due)
	}
	if !t.Required() {
		l.upgrade.overdue = 0
	} else if l.upgrade.overdue++; l.upgrade.overdue > plainRounds {
		l.fail(errPlain)
	}
}

// keepUpgrading tries to upgrade a dialled link whenever that is due, until it has succeeded or
// ctx ends. It warns if a certificate is the obstacle.
func (p *Peers) keepUpgrading(ctx context.Context, l *link, addr string) {
	log := p.opt.Logger.With("peer", l.remoteID.Name, "addr", addr)
	for {
		select {
		case <-l.upgrade.due:
		case <-ctx.Done():
			return
		}
		err := p.dialUpgrade(ctx, l, addr)
		if err == nil {
			if l.class == Foreground {
				log.Info("the connection to another node now uses TLS")
			}
			return
		}
		why := incompatibility(err)
		if before := l.upgrade.refusal.Swap(why); why != "" && why != before && l.class == Foreground {
			log.Warn("the connection to another node stays without TLS, because a certificate is refused", "err", err)
		}
	}
}

// dialUpgrade opens the TLS connection for a plain link, and moves the link to it.
func (p *Peers) dialUpgrade(ctx context.Context, l *link, addr string) error {
	t := TLS{Config: p.opt.TLS().Config}
	if t.Config == nil {
		return errNoCertificates
	}
	d, err := p.opt.dialWithKeys(ctx, t, addr, hello{class: l.class, whom: l.remoteID.Name, upgrade: true})
	if err == nil && d.who != l.remoteID {
		socketOf(d.conn).Close()
		return errNotUpgrade // the peer has restarted
	}
	var refused *HandshakeError
	if errors.As(err, &refused) && refused.plainPeer {
		return errNoCertificates
	}
	if err != nil {
		return err
	}
	if err = l.moveTo(d.conn); err != nil {
		socketOf(d.conn).Close()
	}
	return err
}

// acceptUpgrade moves the accepted link of the node that has sent h to conn.
func (p *Peers) acceptUpgrade(conn net.Conn, h hello) error {
	for _, l := range p.links(nil) {
		if l.accepted && l.remoteID == h.self && l.class == h.class && l.moveTo(conn) == nil {
			return nil
		}
	}
	return errNotUpgrade
}

// moveTo gives a plain link its TLS connection, which has passed the handshake. Unless it returns
// an error, the link closes conn.
func (l *link) moveTo(conn net.Conn) error {
	secure, ok := conn.(*tls.Conn)
	l.mu.Lock()
	ok = ok && !isTLS(l.conn) && l.mu.err == nil && l.upgrade.conn.CompareAndSwap(nil, secure)
	l.mu.Unlock()
	if !ok {
		return errNotUpgrade
	}
	wakeup.Signal(l.wake)
	wakeup.Signal(l.resume)
	return nil
}

// endPlainOutput writes the last plain frame. The flusher calls it between two frames.
func (l *link) endPlainOutput() error {
	last := appendFrame(nil, frame{typ: frameUpgrade, clock: l.stamp()})
	addChecksums(last)
	if err := l.conn.SetWriteDeadline(time.Now().Add(writeTimeout)); err != nil {
		return err
	}
	if _, err := l.conn.Write(last); err != nil {
		return err
	}
	l.endPlainDirection()
	return nil
}

// endPlainDirection closes the plain connection once both the reader and the flusher have left it.
func (l *link) endPlainDirection() {
	if l.upgrade.ended.Add(1) == 2 {
		l.conn.Close()
	}
}

// readUpgraded handles the frames after a frameUpgrade. It starts with an empty buffer, so plain
// bytes that follow that frame are never taken for part of the TLS stream.
func (l *link) readUpgraded() error {
	// The other end may have finished the handshake first.
	timeout := time.NewTimer(connectTimeout)
	defer timeout.Stop()
	for l.upgrade.conn.Load() == nil {
		if err := l.failure(); err != nil {
			return err
		}
		select {
		case <-l.resume:
		case <-timeout.C:
			return &ProtocolError{"upgrade without a TLS connection"}
		}
	}
	l.endPlainDirection()
	return l.read(l.upgrade.conn.Load())
}

// ProbeTLS returns an error if this node, with other TLS settings, could not connect to a peer
// that is up now. The error is about the first such peer by name.
func (p *Peers) ProbeTLS(ctx context.Context, t TLS) error {
	table := *p.table.Load()
	names := slices.Sorted(maps.Keys(table))
	errs := make([]error, len(names))
	var probes sync.WaitGroup
	for i, name := range names {
		if p.Up(name) {
			probes.Go(func() { errs[i] = p.opt.probe(ctx, t, name, table[name].addr) })
		}
	}
	probes.Wait()
	for i, err := range errs {
		if err != nil {
			return fmt.Errorf("this node would lose %s: %s", names[i], cmp.Or(incompatibility(err), err.Error()))
		}
	}
	return nil
}
