package peer

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/dynaring/dynaring/storage/wakeup"
)

// dialling is a remote whose connections are being kept open.
type dialling struct {
	*remote
	cancel context.CancelFunc
}

// dialAll keeps a connection of each class to each remote of the table, until ctx ends or the
// listener fails.
func (p *Peers) dialAll(ctx context.Context, wg *sync.WaitGroup, failed <-chan error) error {
	running := make(map[string]dialling)
	for {
		table := *p.table.Load()
		for name, d := range running {
			if table[name] != d.remote {
				delete(running, name)
				d.cancel()
				for i := range d.conns {
					if l := d.conns[i].link.Load(); l != nil {
						l.fail(errRemoved)
					}
				}
			}
		}
		for name, r := range table {
			if _, ok := running[name]; ok {
				continue
			}
			rctx, cancel := context.WithCancel(ctx)
			running[name] = dialling{r, cancel}
			for class := range Class(classes) {
				wg.Go(func() { p.keepConnected(rctx, r, class) })
			}
			wg.Go(func() { p.keepProbing(rctx, r) })
		}
		select {
		case <-p.changed:
		case err := <-failed:
			cancelAll(running)
			return err
		case <-ctx.Done():
			cancelAll(running)
			return nil
		}
	}
}

func cancelAll(running map[string]dialling) {
	for _, d := range running {
		d.cancel()
	}
}

// keepConnected dials until ctx ends. It retries with exponential backoff, or at once when the
// peer has connected to this node.
func (p *Peers) keepConnected(ctx context.Context, r *remote, class Class) {
	lane := &r.conns[class]
	pause := backoffMin
	timer := time.NewTimer(0)
	defer timer.Stop()
	failLog := dialLog{log: p.opt.Logger.With("peer", r.name, "addr", r.addr), quiet: class != Foreground}
	for {
		began := p.now()
		ended, err := p.connect(ctx, r, class)
		if ctx.Err() != nil {
			return
		}
		if p.needsProbe(ended, err) {
			wakeup.Signal(r.probeDue)
		}
		connected := ended != nil
		lane.mu.Lock()
		lane.mu.dials++
		lane.mu.lastErr = err
		lane.publishPresence()
		lane.mu.Unlock()
		failLog.recordFailure(connected, err, time.Duration(p.now()))
		if connected && p.now()-began > int64(backoffMax) {
			pause = backoffMin
		}
		timer.Reset(pause/2 + rand.N(pause/2)) // jitter: a restarted node is not hit by all at once
		pause = min(2*pause, backoffMax)
		select {
		case <-timer.C:
		case <-lane.poke:
		case <-ctx.Done():
			return
		}
	}
}

// connect dials, runs the handshake, and serves the connection until it ends. It returns
// the link, or nil if none was established, and why it ended.
func (p *Peers) connect(ctx context.Context, r *remote, class Class) (*link, error) {
	d, err := p.opt.dialWithKeys(ctx, p.opt.TLS(), r.addr, hello{class: class, whom: r.name})
	if err != nil {
		return nil, err
	}
	conn, v := d.conn, d.version
	l := newLink(conn, d.who, class, &p.opt, p.now)
	l.contact = &p.contact
	l.version, l.receive, l.latency = v, l.receiveReply, &r.latency
	if !p.register(l) {
		socketOf(conn).Close()
		return nil, errStopped
	}
	defer p.unregister(l)
	var helpers sync.WaitGroup
	defer helpers.Wait()
	whileConnected, cancel := context.WithCancel(ctx)
	defer cancel()
	if l.isPlain() {
		helpers.Go(func() { p.keepUpgrading(whileConnected, l, r.addr) })
	}
	if d.isStale && class == Foreground {
		l.staleName.Store(true)
		helpers.Go(func() { p.awaitName(whileConnected, l, conn.RemoteAddr().String(), r.addr) })
	}
	if p.opt.OnConnect != nil && class == Foreground {
		l.unverified.Store(true)
		helpers.Go(func() { p.runOnConnect(l) })
	}
	lane := &r.conns[class]
	lane.connected(l)
	defer lane.disconnected(l)
	if ctx.Err() != nil { // the canceller may have looked for the link before it was set
		l.fail(errRemoved)
	}
	if class == Foreground {
		p.opt.Logger.Info("connected to another node", "peer", r.name, "addr", r.addr, "version", v, "tls", isTLS(conn))
	}
	return l, l.run()
}

// pokeDialler ends the backoff of a peer's diallers, because the peer has just connected to
// this node.
func (p *Peers) pokeDialler(name string) {
	if r := (*p.table.Load())[name]; r != nil {
		for i := range r.conns {
			r.conns[i].tryNow()
		}
	}
}

// connected makes l the current link. It removes an earlier poke, which would otherwise cancel
// the backoff after the link ends.
func (n *outbound) connected(l *link) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.link.Store(l)
	n.mu.met = true
	select {
	case <-n.poke:
	default:
	}
}

// disconnected clears the current link, and keeps the statistics that outlast it.
func (n *outbound) disconnected(l *link) {
	var last Stats
	l.describe(&last)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.mu.left = l.leaving.Load()
	n.publishPresence()
	n.endedAt.Store(l.now())
	n.link.Store(nil)
	n.mu.timeouts += last.Timeouts
}

// tryNow ends the current or next backoff, unless there is a connection.
func (n *outbound) tryNow() {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.link.Load() == nil {
		wakeup.Signal(n.poke)
	}
}

// runOnConnect calls Options.OnConnect for the other end of a new link, while run serves the link.
func (p *Peers) runOnConnect(l *link) {
	ask := func(kind uint8, body []byte) ([]byte, error) {
		answer := make(chan Reply, 1)
		now := p.now()
		if err := l.call(kind, body, l.stamp(), now, now+int64(connectTimeout), func(r Reply) {
			answer <- Reply{Body: bytes.Clone(r.Body), Err: r.Err}
		}); err != nil {
			return nil, err
		}
		p.startSweeping()
		r := <-answer
		return r.Body, r.Err
	}
	if err := p.opt.OnConnect(l.remoteID, l.version, ask); err != nil {
		l.fail(fmt.Errorf("the peer failed the identity check: %w", err))
		return
	}
	l.unverified.Store(false)
}

// logFailureAfter is how long dialling a peer that was never connected may fail before that is
// logged. Nodes that are started together wait for each other.
const logFailureAfter = 5 * time.Second

// dialLog logs why there is no connection to a peer, each reason once. After it has logged that
// a peer is gone, it does not log that the peer is unreachable.
type dialLog struct {
	log   *slog.Logger
	quiet bool // only one of a peer's connections logs

	gone       bool // it was logged that the peer is gone
	lastReason string
	since      time.Duration // of the first failure in a row; 0: none
}

// recordFailure records why a connection ended, or could not be made.
func (n *dialLog) recordFailure(connected bool, err error, now time.Duration) {
	var refused *HandshakeError
	if connected || n.since == 0 {
		n.since, n.lastReason = now, ""
	}
	switch {
	case n.quiet:
	case connected && errors.Is(err, errLeft):
		n.gone = true
		n.log.Info("another node is stopping")
	case connected:
		n.gone = true
		n.log.Warn("lost the connection to another node, will try again", "err", err)
	case err.Error() == n.lastReason:
	case errors.As(err, &refused), !n.gone && now-n.since >= logFailureAfter:
		n.lastReason = err.Error()
		n.log.Warn("cannot connect to another node, will try again", "err", err)
	}
}
