package ports

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/resp/tlsconn"
	"github.com/dynaring/dynaring/resp/topology"
	"github.com/dynaring/dynaring/ring/gossip"
)

// Set holds a node's open listeners. Each kind of port for clients has none or several, of which
// the first is advertised.
type Set struct {
	Plain, Cluster, Sentinel          []net.Listener
	TLS, TLSCluster, TLSSentinel      []net.Listener // the same over TLS: see package tlsconn
	Unix                              []net.Listener // the plain view again; at most one
	Replica, TLSReplica               []net.Listener // the plain view again, where the node calls itself a replica
	ClusterReplica, TLSClusterReplica []net.Listener // the cluster view again; each distinct port is advertised as a replica
	Peer, HTTP                        net.Listener

	ReplicaFailed bool // a replica port could not be opened

	host, tlsHost string // advertised to other nodes, and to clients that use TLS
}

// PlainView returns the listeners of the plain view at which the node is a master.
func (l *Set) PlainView() []net.Listener { return slices.Concat(l.Plain, l.TLS, l.Unix) }

// ClusterView returns all listeners of the cluster view.
func (l *Set) ClusterView() []net.Listener {
	return slices.Concat(l.Cluster, l.TLSCluster, l.ClusterReplica, l.TLSClusterReplica)
}

// Number returns which of the node's ports a listener of the cluster view is.
func (l *Set) Number(ln net.Listener) topology.Port {
	for _, all := range [][]net.Listener{l.ClusterReplica, l.TLSClusterReplica} {
		if ports := distinctPorts(all); slices.Contains(all, ln) {
			return topology.Port(1 + slices.Index(ports[:], portNumber(ln)))
		}
	}
	return topology.MasterPort
}

func distinctPorts(all []net.Listener) (ports gossip.Ports) {
	for _, ln := range all {
		if free := slices.Index(ports[:], 0); free >= 0 && !slices.Contains(ports[:], portNumber(ln)) {
			ports[free] = portNumber(ln)
		}
	}
	return ports
}

func portNumber(ln net.Listener) uint16 {
	n, _ := strconv.Atoi(Port([]net.Listener{ln}))
	return uint16(n)
}

// Close closes all listeners.
func (l *Set) Close() {
	closeAll(append(slices.Concat(l.PlainView(), l.ClusterView(), l.Sentinel, l.TLSSentinel, l.Replica, l.TLSReplica), l.Peer, l.HTTP))
}

func closeAll(all []net.Listener) {
	for _, ln := range all {
		if ln != nil {
			ln.Close()
		}
	}
}

// Open opens the configured ports with listen. Those for TLS use what tlsConfig returns for each
// connection. After an error, the caller must still close the result.
func Open(cfg config.Config, listen func(addr string) (net.Listener, error), tlsConfig func() *tls.Config, log *slog.Logger) (l Set, err error) {
	l.host, l.tlsHost = cfg.AdvertiseHost, cfg.TLSHost()
	open := func(flag, addr string, further bool) net.Listener {
		if err != nil {
			return nil
		}
		ln, e := listen(addr)
		if further && NoLocalV6(addr, e) {
			log.Info("this machine has no IPv6: clients are not served there", "addr", addr)
			return nil
		}
		if errors.Is(e, syscall.EADDRNOTAVAIL) {
			err = fmt.Errorf("--%s %s: this machine does not have that address: name one that it has%s", flag, addr, config.AddressHint())
			return nil
		}
		if e != nil {
			err = fmt.Errorf("--%s %s: %w: is another program using it?", flag, addr, e)
			return nil
		}
		return ln
	}
	several := func(flag, first string, also []string) (all []net.Listener) {
		if !config.IsOn(first) {
			return nil
		}
		for i, addr := range append([]string{first}, also...) {
			if ln := open(flag, addr, i > 0); ln != nil {
				all = append(all, ln)
			}
		}
		return all
	}
	optional := func(flag, first string, also []string) []net.Listener {
		if err != nil {
			return nil
		}
		all := several(flag, first, also)
		if err == nil {
			return all
		}
		log.Warn("this node starts without a replica port, so it is not listed as a replica", "err", err)
		closeAll(all)
		l.ReplicaFailed, err = true, nil
		return nil
	}
	l.Plain = several("addr", cfg.Addr, cfg.Also)
	l.Cluster = several("cluster-addr", cfg.ClusterAddr, cfg.ClusterAlso)
	l.Sentinel = several("sentinel-addr", cfg.SentinelAddr, cfg.SentinelAlso)
	l.TLS = several("tls-addr", cfg.TLSAddr, cfg.TLSAlso)
	l.TLSCluster = several("tls-cluster-addr", cfg.TLSClusterAddr, cfg.TLSClusterAlso)
	l.TLSSentinel = several("tls-sentinel-addr", cfg.TLSSentinelAddr, cfg.TLSSentinelAlso)
	l.Replica = optional("replica-addr", cfg.ReplicaAddr, cfg.ReplicaAlso)
	l.TLSReplica = optional("tls-replica-addr", cfg.TLSReplicaAddr, cfg.TLSReplicaAlso)
	l.ClusterReplica = optional("cluster-replica-addr", cfg.ClusterReplicaAddr, cfg.ClusterReplicaAlso)
	l.TLSClusterReplica = optional("tls-cluster-replica-addr", cfg.TLSClusterReplicaAddr, cfg.TLSClusterReplicaAlso)
	for _, all := range [][]net.Listener{l.TLS, l.TLSCluster, l.TLSSentinel, l.TLSReplica, l.TLSClusterReplica} {
		for i, ln := range all {
			all[i] = tlsconn.NewListener(ln, tlsConfig, log.With("part", "tls"))
		}
	}
	l.Peer = open("peer-addr", cfg.PeerAddr, false)
	if cfg.HTTPAddr != config.Off {
		l.HTTP = open("http-addr", cfg.HTTPAddr, false)
	}
	if err == nil && cfg.UnixSocket != "" {
		socket, e := listenUnix(cfg.UnixSocket, cfg.UnixSocketPerm)
		if err = e; err == nil {
			l.Unix = []net.Listener{socket}
		}
	}
	return l, err
}

// Reopen opens the advertised ports of the plain view again after Close, as far as it can.
func (l *Set) Reopen(listen func(addr string) (net.Listener, error)) (open []net.Listener) {
	for _, was := range [][]net.Listener{l.Plain, l.TLS} {
		if len(was) == 0 {
			continue
		}
		ln, err := listen(was[0].Addr().String())
		if err != nil {
			continue
		}
		if secure, ok := was[0].(*tlsconn.Listener); ok {
			ln = secure.On(ln)
		}
		open = append(open, ln)
	}
	return open
}

// LogAttrs returns the flag and the first address of each kind of port for clients that is open.
func (l *Set) LogAttrs() (attrs []any) {
	add := func(flag string, all []net.Listener) {
		if len(all) > 0 {
			attrs = append(attrs, flag, all[0].Addr())
		}
	}
	add("addr", l.Plain)
	add("cluster-addr", l.Cluster)
	add("sentinel-addr", l.Sentinel)
	add("tls-addr", l.TLS)
	add("tls-cluster-addr", l.TLSCluster)
	add("tls-sentinel-addr", l.TLSSentinel)
	add("replica-addr", l.Replica)
	add("tls-replica-addr", l.TLSReplica)
	add("cluster-replica-addr", l.ClusterReplica)
	add("tls-cluster-replica-addr", l.TLSClusterReplica)
	return attrs
}

// NoLocalV6 reports whether a listen error means only that this machine has no [::1].
func NoLocalV6(addr string, err error) bool {
	return strings.HasPrefix(addr, "[::1]:") && (errors.Is(err, syscall.EADDRNOTAVAIL) || errors.Is(err, syscall.EAFNOSUPPORT))
}

// Advertised returns a listener's address for other nodes and clients: the advertised host, and
// the port that was really opened.
func (l *Set) Advertised(ln net.Listener) string { return advertised(l.host, ln) }

// Main returns the advertised address by which the node is known: see [config.Config.MainAddr].
func (l *Set) Main() string { return l.Meta().MainAddr() }

// Meta returns the advertised addresses of all listeners, as gossip announces them.
func (l *Set) Meta() gossip.Meta {
	return gossip.Meta{
		Addr: advertised(l.host, l.Plain...), TLSAddr: advertised(l.tlsHost, l.TLS...),
		ClusterAddr: advertised(l.host, l.Cluster...), TLSClusterAddr: advertised(l.tlsHost, l.TLSCluster...),
		SentinelAddr: advertised(l.host, l.Sentinel...), TLSSentinelAddr: advertised(l.tlsHost, l.TLSSentinel...),
		ReplicaAddr: advertised(l.host, l.Replica...), TLSReplicaAddr: advertised(l.tlsHost, l.TLSReplica...),
		ClusterReplicas: distinctPorts(l.ClusterReplica), TLSClusterReplicas: distinctPorts(l.TLSClusterReplica),
		PeerAddr: l.Advertised(l.Peer), HTTPAddr: l.Advertised(l.HTTP),
	}
}

// advertised returns host with the port of the first listener; "" if there is none.
func advertised(host string, all ...net.Listener) string {
	if len(all) == 0 || all[0] == nil {
		return ""
	}
	_, port, err := net.SplitHostPort(all[0].Addr().String())
	if err != nil {
		return all[0].Addr().String()
	}
	return net.JoinHostPort(host, port)
}

// Port returns the port of the first of some listeners; "0" if there is none.
func Port(all []net.Listener) string {
	_, port, _ := net.SplitHostPort(advertised("", all...))
	return cmp.Or(port, "0")
}
