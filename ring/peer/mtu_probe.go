package peer

import (
	"context"
	"errors"
	"io"
	"net"
	"time"

	"github.com/dynaring/dynaring/storage/wakeup"
)

// This file detects an MTU black hole: a path that passes small packets, and drops large ones. Connections then open,
// stall and open again, which looks like a node that keeps failing. So after a connection has failed, a probe opens one
// of its own. The handshake shows that small packets pass, and an echo whether large ones do, in both directions.

const (
	// probeBytes fills a packet even with jumbo frames.
	probeBytes = 10 << 10
	// probeTimeout bounds the waits for the handshake and for the echo. It ends before the other end hangs up.
	probeTimeout = 2 * time.Second
	// probePause is the time between two probes.
	probePause = 500 * time.Millisecond
	// minLostProbes is how many probes in a row have to lose their large packets. A peer may freeze during one.
	minLostProbes = 2
)

// needsProbe reports whether large packets may be why a connection has ended, or could not be made.
func (p *Peers) needsProbe(ended *link, err error) bool {
	if ended == nil { // the other end may be the first to give up on the handshake
		return (isSilence(err) || errors.Is(err, io.EOF)) && p.opt.TLS().Config != nil
	}
	return !ended.leaving.Load()
}

// keepProbing probes the path to a peer when that is due, and for as long as it loses large packets, until ctx ends.
func (p *Peers) keepProbing(ctx context.Context, r *remote) {
	for {
		select {
		case <-r.probeDue:
		case <-ctx.Done():
			return
		}
		for wakeup.Sleep(ctx, probePause) == nil && p.losesLargePackets(ctx, r) {
			if r.lostProbes.Add(1) == minLostProbes {
				p.opt.Logger.Warn("the link to another node drops large packets: check the MTU", "peer", r.name, "addr", r.addr)
			}
		}
		r.lostProbes.Store(0)
	}
}

// losesLargePackets is one probe. A peer that does not answer small packets either loses none.
func (p *Peers) losesLargePackets(ctx context.Context, r *remote) bool {
	t, mine := p.opt.TLS(), hello{class: Bulk, whom: r.name, probe: true}
	dialCtx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	d, err := p.opt.dialWithKeys(dialCtx, t, r.addr, mine)
	if err != nil {
		return isSilence(err) && t.Config != nil && p.answersPlainHello(ctx, r, mine) // TLS begins with large packets
	}
	return isSilence(withProbeTimeout(ctx, d.conn, func() error {
		payload := make([]byte, probeBytes)
		if _, err := d.conn.Write(payload); err != nil {
			return err
		}
		_, err := io.ReadFull(d.conn, payload)
		return err
	}))
}

// answersPlainHello reports whether a peer answers a handshake without TLS, if only by a refusal.
func (p *Peers) answersPlainHello(ctx context.Context, r *remote, mine hello) bool {
	d, err := p.opt.dialWithKeys(ctx, TLS{}, r.addr, mine)
	if err == nil {
		d.conn.Close()
	}
	return err == nil || errors.Is(err, ErrTLS)
}

// echoProbe is the accepting end of a probe. It leaves the verdict to the dialler, and so waits until that hangs up.
func echoProbe(ctx context.Context, conn net.Conn) {
	ctx, cancel := context.WithTimeout(ctx, 2*probeTimeout)
	defer cancel()
	defer socketOf(conn).Close()
	defer context.AfterFunc(ctx, func() { socketOf(conn).Close() })()
	payload := make([]byte, probeBytes)
	if _, err := io.ReadFull(conn, payload); err != nil {
		return
	}
	if _, err := conn.Write(payload); err == nil {
		discardInput(conn)
	}
}

// withProbeTimeout runs an exchange on a connection, and closes that.
func withProbeTimeout(ctx context.Context, conn net.Conn, exchange func() error) error {
	defer socketOf(conn).Close()
	defer context.AfterFunc(ctx, func() { socketOf(conn).Close() })()
	if err := conn.SetDeadline(time.Now().Add(probeTimeout)); err != nil {
		return err
	}
	return exchange()
}
