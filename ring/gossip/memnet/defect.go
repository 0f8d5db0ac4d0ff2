package memnet

import "time"

// Defect is a fault of a link that lets some traffic through.
type Defect struct {
	// Dials: the connections that the link's sender dials stall in both directions, as behind a firewall.
	Dials bool
	// Packets: all packets are lost, and no stream is affected.
	Packets bool
	// Large: what exceeds mtu is lost, so a stream stalls at its first large segment.
	Large bool
	// Loss is the share of packets and segments that are lost. A stream sends its segment again, as TCP does.
	Loss float64
	// Until ends a burst of Loss: a segment that is sent again after it arrives. Zero: the loss lasts.
	Until time.Time
}

const (
	mtu             = 1400 // bytes
	retransmitAfter = 200 * time.Millisecond
)

// SetDefect sets the defect of the link from one host to another. The zero Defect ends it.
func (n *Network) SetDefect(from, to string, d Defect) {
	n.update(func() { n.linkLocked(from, to).defect = d })
}

// blockedLocked reports whether a defect keeps the next segment from this end.
func (c *Conn) blockedLocked() bool {
	in, dialled := c.net.linkLocked(c.remote.name, c.local.name), c.net.linkLocked(c.local.name, c.remote.name)
	if !c.dialled {
		dialled = in
	}
	return dialled.defect.Dials || in.defect.Large && len(c.in.segments[0].data) > mtu
}

// retransmissionsLocked returns how much later a segment arrives because of loss.
func (c *Conn) retransmissionsLocked() (late time.Duration) {
	d := c.net.linkLocked(c.local.name, c.remote.name).defect
	for wait := retransmitAfter; d.Loss > 0 && (d.Until.IsZero() || late < time.Until(d.Until)) && c.out.rng.Float64() < d.Loss; wait *= 2 {
		late += wait
	}
	return late
}
