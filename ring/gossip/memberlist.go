package gossip

import (
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"net"
	"net/netip"
	"strings"
	"syscall"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/dynaring/dynaring/ring/gossip/transport"
)

// Memberlist's timings. A node that dies silently is noticed after 1.5 to 2.5 s: until it is
// probed (within about one interval), the probe itself (one interval), and the suspicion (two
// intervals, in which the node can refute it).
const (
	probeInterval   = 500 * time.Millisecond
	probeTimeout    = 200 * time.Millisecond // then indirectly, and by TCP
	suspicionMult   = 2
	maxHealthMult   = 2 // by how much probes slow down if this node itself is slow
	gossipInterval  = 100 * time.Millisecond
	gossipDead      = 15 * time.Second
	pushPullEvery   = 5 * time.Second
	streamTimeout   = 2 * time.Second
	reclaimDead     = time.Millisecond // then a name may come back at another address
	leaveTimeout    = 500 * time.Millisecond
	bindAttempts    = 10   // for a port that is free for both TCP and UDP
	packetSize      = 1400 // bytes
	maxBroadcast    = 1000 // bytes of an event that fits beside others in a packet
	retransmitMult  = 4
	delegateVersion = 1
)

// farProbeInterval is enough for the longest round trip between sites.
const farProbeInterval = time.Second

// probeInterval returns the time in which a member has to answer a probe. Memberlist has only one for all members,
// and fixes it at the start, when a node cannot know whether a far site will join. A timeout is three round trips or more.
func (g *Gossip) probeInterval() time.Duration {
	return min(max(g.opts.Timeout/2, probeInterval), farProbeInterval)
}

// listen opens the transport and fills in this node's gossip address.
func (g *Gossip) listen(ctx context.Context) (*transport.Transport, *memberlist.Config, error) {
	if t := g.opts.Transport; t != nil {
		ip, port, err := t.FinalAdvertiseAddr("", 0)
		if err != nil {
			return nil, nil, fmt.Errorf("gossip has no address: %w", err)
		}
		g.self.GossipAddr = withPort(g.self.GossipAddr, ip.String(), port)
		return g.wrapTransport(t, nil), g.config(ip, port), nil
	}
	host, port, _ := splitAddr(g.opts.Bind)
	bind, err := resolve(ctx, host)
	if err != nil {
		return nil, nil, fmt.Errorf("gossip cannot listen on %s: %w", g.opts.Bind, err)
	}
	advertise, advertised := bind, 0
	if h, p, ok := splitAddr(g.self.GossipAddr); ok {
		if advertise, err = resolve(ctx, h); err != nil {
			return nil, nil, fmt.Errorf("the advertised gossip address %s cannot be used: %w", g.self.GossipAddr, err)
		}
		advertised = int(p)
	}
	if err := g.checkNotLoopback(ctx, host, advertise); err != nil {
		return nil, nil, err
	}
	t, err := bindNet(bind, int(port), g)
	if err != nil {
		return nil, nil, fmt.Errorf("gossip cannot listen on %s: %w", g.opts.Bind, err)
	}
	if advertised == 0 {
		advertised = t.GetAutoBindPort()
	}
	g.self.GossipAddr = withPort(g.self.GossipAddr, advertise.String(), advertised)
	return g.wrapTransport(t, &net.Dialer{}), g.config(net.IP(advertise.AsSlice()), advertised), nil
}

func (g *Gossip) wrapTransport(t memberlist.Transport, dialer *net.Dialer) *transport.Transport {
	return transport.Start(t, transport.Options{Dialer: dialer, Encrypted: g.keys != nil, Limiter: g.preauth})
}

// withPort keeps the host of addr, where it has one, and fills in the port.
func withPort(addr, host string, port int) string {
	if h, p, ok := splitAddr(addr); ok {
		host = h
		if p != 0 {
			port = int(p)
		}
	}
	return joinAddr(host, uint16(port))
}

func bindNet(ip netip.Addr, port int, g *Gossip) (*memberlist.NetTransport, error) {
	attempts := 1
	if port == 0 {
		attempts = bindAttempts
	}
	for {
		attempts--
		t, err := memberlist.NewNetTransport(&memberlist.NetTransportConfig{
			BindAddrs: []string{ip.String()}, BindPort: port, Logger: memberlistLogger(g.log),
		})
		if err == nil || attempts == 0 {
			return t, describeBind(err)
		}
	}
}

func describeBind(err error) error {
	if err != nil && (errors.Is(err, syscall.EADDRINUSE) || strings.Contains(err.Error(), syscall.EADDRINUSE.Error())) {
		return fmt.Errorf("the address is in use, by another node perhaps: choose another --gossip-addr (%w)", err)
	}
	return err
}

// resolve returns the first address of a host.
func resolve(ctx context.Context, host string) (netip.Addr, error) {
	if ip, err := netip.ParseAddr(host); err == nil {
		return ip.Unmap(), nil
	}
	if host == "" {
		return netip.IPv4Unspecified(), nil
	}
	ips, err := lookup(ctx, host)
	if err != nil {
		return netip.Addr{}, err
	}
	return ips[0], nil
}

// lookup returns the addresses of a name, those of IPv4 where it has any.
func lookup(ctx context.Context, name string) ([]netip.Addr, error) {
	all, err := net.DefaultResolver.LookupNetIP(ctx, "ip", name)
	if err != nil {
		return nil, err
	}
	var v4 []netip.Addr
	for _, ip := range all {
		if ip.Unmap().Is4() {
			v4 = append(v4, ip.Unmap())
		}
	}
	switch {
	case len(v4) > 0:
		return v4, nil
	case len(all) == 0:
		return nil, fmt.Errorf("no address for %q", name)
	}
	return all, nil
}

// isLoopback reports whether only this machine reaches the host.
func isLoopback(host string) bool {
	ip, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && ip.Unmap().IsLoopback()
}

func (g *Gossip) config(ip net.IP, port int) *memberlist.Config {
	if ip4 := ip.To4(); ip4 != nil {
		ip = ip4
	}
	c := memberlist.DefaultLANConfig()
	c.Name = g.self.Name
	c.AdvertiseAddr, c.AdvertisePort, c.BindPort = ip.String(), port, port
	c.ProbeInterval, c.ProbeTimeout = g.probeInterval(), probeTimeout+g.probeInterval()-probeInterval
	c.SuspicionMult, c.AwarenessMaxMultiplier = suspicionMult, maxHealthMult
	c.GossipInterval, c.GossipToTheDeadTime = gossipInterval, gossipDead
	c.PushPullInterval, c.TCPTimeout = pushPullEvery, streamTimeout
	c.DeadNodeReclaimTime = reclaimDead
	c.RetransmitMult, c.UDPBufferSize = retransmitMult, packetSize
	c.EnableCompression = false
	c.DelegateProtocolVersion, c.DelegateProtocolMin, c.DelegateProtocolMax = delegateVersion, delegateVersion, delegateVersion
	c.Logger = memberlistLogger(g.log)
	c.Keyring = g.keys
	return c
}

// shutdown announces the leave if goodbye is set, and stops memberlist. It returns when nothing
// of memberlist runs any more: its Shutdown alone does not wait for a running probe.
func (g *Gossip) shutdown(m *memberlist.Memberlist, l *transport.Transport, goodbye bool) {
	if goodbye && isListedAlive(m, g.self.Name, nil) {
		if err := m.Leave(leaveTimeout); err != nil {
			g.log.Debug("cannot announce the shutdown", "err", err)
		}
	}
	if err := m.Shutdown(); err != nil {
		g.log.Debug("memberlist's shutdown", "err", err)
	}
	l.AwaitStreams()
	if g.inbox.sawOthers() {
		time.Sleep(g.probeInterval() * time.Duration(1+m.GetHealthScore()))
	}
}

// memberlistLogger passes memberlist's lines on at level debug: this package itself logs
// what an operator should know.
func memberlistLogger(l *slog.Logger) *log.Logger { return log.New(logWriter{l}, "", 0) }

type logWriter struct{ log *slog.Logger }

func (w logWriter) Write(line []byte) (int, error) {
	if w.log.Enabled(context.Background(), slog.LevelDebug) {
		w.log.Debug(strings.TrimSpace(string(line)))
	}
	return len(line), nil
}

// checkNotLoopback returns an error if a new node has seeds on other machines, but would
// advertise a loopback address. host is where it was told to listen, ip what it would
// advertise. A machine often resolves its own name to a loopback address.
func (g *Gossip) checkNotLoopback(ctx context.Context, host string, ip netip.Addr) error {
	if !ip.IsLoopback() || g.View().Ring != nil {
		return nil
	}
	for _, seed := range g.opts.Seeds {
		addrs, err := g.resolveAll(ctx, seed)
		if err != nil || isLoopback(hostOf(addrs[0])) {
			continue // a seed that does not resolve is retried later
		}
		what := fmt.Sprintf("this node would listen at %s", ip)
		if _, err := netip.ParseAddr(host); err != nil {
			what += fmt.Sprintf(", which is what this machine takes the name %q for (see /etc/hosts)", host)
		}
		return fmt.Errorf("%s. Only this machine reaches it there, and --join has %s: start it with --addr and an IP address that the others reach", what, seed)
	}
	return nil
}

func hostOf(addr string) string {
	host, _, _ := splitAddr(addr)
	return host
}

// resolveAll returns all addresses that a host:port resolves to: one host name may belong to
// several nodes.
func (g *Gossip) resolveAll(ctx context.Context, of string) ([]string, error) {
	host, port, ok := splitAddr(of)
	if !ok {
		return nil, fmt.Errorf("%q is not host:port", of)
	}
	ips := []netip.Addr{}
	ip, err := netip.ParseAddr(host)
	switch {
	case err == nil:
		ips = append(ips, ip.Unmap())
	case g.opts.Transport == nil: // an injected transport has no DNS
		if ips, err = lookup(ctx, host); err != nil {
			return nil, rootCause(err)
		}
	default:
		return nil, err
	}
	var out []string
	for _, ip := range ips {
		out = append(out, joinAddr(ip.String(), port))
	}
	return out, nil
}
