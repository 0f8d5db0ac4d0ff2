package config

import (
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
)

// splitAddr splits a flag's host:port. The port may be 0.
func splitAddr(flag, addr string) (host string, port int, err error) {
	host, text, err := net.SplitHostPort(addr)
	if err != nil {
		return "", 0, fmt.Errorf("--%s %q: write it as host:port", flag, addr)
	}
	port, err = strconv.Atoi(text)
	if err != nil || port < 0 || port > 65535 {
		return "", 0, fmt.Errorf("--%s %q: %q is not a port number", flag, addr, text)
	}
	return host, port, nil
}

// derive returns the default address of a flag: the address of another one, with offset added to
// its port.
func derive(flag string, from Listener, offset int) (string, error) {
	host, port, err := splitAddr(from.Flag, from.Addr)
	if err != nil {
		return "", err
	}
	if port == 0 {
		offset = 0 // any port
	}
	if port+offset > 65535 {
		return "", fmt.Errorf("--%s would be --%s's port %d + %d, which is not a port: set --%s", flag, from.Flag, port, offset, flag)
	}
	return net.JoinHostPort(host, strconv.Itoa(port+offset)), nil
}

// Listener is one address that the node listens on, and its flag.
type Listener struct{ Flag, Addr string }

// Listeners returns every address that the node listens on.
func (c Config) Listeners() []Listener {
	var ls []Listener
	for _, p := range c.clientPorts() {
		ls = append(ls, p.listeners()...)
	}
	ls = append(ls, Listener{"peer-addr", c.PeerAddr}, Listener{"gossip-addr", c.GossipAddr})
	if c.HTTPAddr != HTTPOff {
		ls = append(ls, Listener{"http-addr", c.HTTPAddr})
	}
	return ls
}

func (c Config) validateAddresses() error {
	var m errorList
	for _, p := range c.clientPorts() {
		if n := len(p.listeners()); n > maxAddrs {
			m.add("--%s has %d addresses, at most %d are allowed", p.flag, n, maxAddrs)
		}
	}
	var taken []Listener
	for _, l := range c.Listeners() {
		if _, _, err := splitAddr(l.Flag, l.Addr); err != nil {
			m = append(m, err)
			continue
		}
		for _, other := range taken {
			if l.mayCollide(other) {
				m.add("--%s %s and --%s %s collide: give them different ports", other.Flag, other.Addr, l.Flag, l.Addr)
			}
		}
		taken = append(taken, l)
	}
	for _, seed := range c.Join {
		if _, port, err := splitAddr("join", seed); err != nil {
			m = append(m, err)
		} else if port == 0 {
			m.add("--join %q: name the gossip port of a member (its RESP port + %d)", seed, gossipPortOffset)
		}
	}
	main := c.mainListener()
	if host, _, _ := net.SplitHostPort(main.Addr); wildcard(c.AdvertiseHost) && !wildcard(host) {
		m.add("--advertise-host %s is not an address at which other nodes could reach this one: name one of its addresses", c.AdvertiseHost)
	} else if wildcard(c.AdvertiseHost) {
		m.add("--%s %s listens on every interface, so the other nodes cannot be told where this one is: set --advertise-host", main.Flag, main.Addr)
	}
	if strings.ContainsAny(c.AdvertiseHost, " ,/") {
		m.add("--advertise-host %q: name one host, without a port", c.AdvertiseHost)
	}
	return errors.Join(m...)
}

// AdvertisedGossip returns the gossip address to advertise; "" if the listening address will
// do.
func (c Config) AdvertisedGossip() string {
	host, _, _ := net.SplitHostPort(c.MainAddr())
	gossip, port, _ := net.SplitHostPort(c.GossipAddr)
	if c.AdvertiseHost == host && !wildcard(gossip) {
		return ""
	}
	return net.JoinHostPort(c.AdvertiseHost, port)
}

// mayCollide reports whether two listeners may conflict.
func (l Listener) mayCollide(other Listener) bool {
	hostA, portA, _ := splitAddr(l.Flag, l.Addr)
	hostB, portB, _ := splitAddr(other.Flag, other.Addr)
	return portA != 0 && portA == portB && (hostA == hostB || wildcard(hostA) || wildcard(hostB))
}

func wildcard(host string) bool {
	ip := net.ParseIP(host)
	return host == "" || ip != nil && ip.IsUnspecified()
}

// loopback reports whether only this machine can reach the address. A host
// name other than localhost counts as reachable from outside.
func loopback(addr string) bool {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return false
	}
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback()
}

func (c Config) validateSecurity() error {
	var m errorList
	if c.ClusterSecret == "" {
		for _, l := range []Listener{{"peer-addr", c.PeerAddr}, {"gossip-addr", c.GossipAddr}} {
			if !loopback(l.Addr) {
				m.add("--%s %s can be reached from other machines, where anybody could join the cluster: set the same --cluster-secret on every node", l.Flag, l.Addr)
			}
		}
	}
	if c.SecretAlso != "" && c.ClusterSecret == "" {
		m.add("--cluster-secret-also is set, and --cluster-secret is not: the first is only for a change of the second")
	}
	return errors.Join(append(m, c.TLSFiles().Validate())...)
}

// GossipIsLocal reports whether only this machine can reach the gossip port.
func (c Config) GossipIsLocal() bool { return loopback(c.GossipAddr) }
