package ports

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"syscall"

	"github.com/dynaring/dynaring/cmd/internal/node/config"
)

// Set holds a node's open listeners. Plain and Cluster are those of the two client views; the
// first of each is advertised, and the last of Plain may be a Unix socket.
type Set struct {
	Plain, Cluster []net.Listener
	Peer, HTTP     net.Listener

	host string // advertised to other nodes
}

// Close closes all listeners.
func (l *Set) Close() {
	for _, ln := range append(slices.Concat(l.Plain, l.Cluster), l.Peer, l.HTTP) {
		if ln != nil {
			ln.Close()
		}
	}
}

// Open opens the configured ports with listen. After an error, the caller must still close the result.
func Open(cfg config.Config, listen func(addr string) (net.Listener, error), log *slog.Logger) (l Set, err error) {
	l.host = cfg.AdvertiseHost
	open := func(flag, addr string, further bool) net.Listener {
		if err != nil || addr == config.HTTPOff {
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
		for i, addr := range append([]string{first}, also...) {
			if ln := open(flag, addr, i > 0); ln != nil {
				all = append(all, ln)
			}
		}
		return all
	}
	l.Plain = several("addr", cfg.Addr, cfg.Also)
	l.Cluster = several("cluster-addr", cfg.ClusterAddr, cfg.ClusterAlso)
	l.Peer = open("peer-addr", cfg.PeerAddr, false)
	l.HTTP = open("http-addr", cfg.HTTPAddr, false)
	if err == nil && cfg.UnixSocket != "" {
		socket, e := listenUnix(cfg.UnixSocket, cfg.UnixSocketPerm)
		if err = e; err == nil {
			l.Plain = append(l.Plain, socket)
		}
	}
	return l, err
}

// NoLocalV6 reports whether a listen error means only that this machine has no [::1].
func NoLocalV6(addr string, err error) bool {
	return strings.HasPrefix(addr, "[::1]:") && (errors.Is(err, syscall.EADDRNOTAVAIL) || errors.Is(err, syscall.EAFNOSUPPORT))
}

// Advertised returns a listener's address for other nodes and clients: the advertised host, and
// the port that was really opened.
func (l *Set) Advertised(ln net.Listener) string {
	if ln == nil {
		return ""
	}
	_, port, err := net.SplitHostPort(ln.Addr().String())
	if err != nil {
		return ln.Addr().String()
	}
	return net.JoinHostPort(l.host, port)
}
