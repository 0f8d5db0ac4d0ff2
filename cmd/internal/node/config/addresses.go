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

// derive returns the default address of a flag: an address of --addr, with offset added to its
// port.
func derive(flag, host string, port, offset int) (string, error) {
	if port == 0 {
		offset = 0 // any port
	}
	if port+offset > 65535 {
		return "", fmt.Errorf("--%s would be --addr's port %d + %d, which is not a port: set --%s", flag, port, offset, flag)
	}
	return net.JoinHostPort(host, strconv.Itoa(port+offset)), nil
}

// localV6 returns the IPv6 loopback address with a port.
func localV6(port int) string { return net.JoinHostPort("::1", strconv.Itoa(port)) }

// clusterAddrsFor returns the cluster-view addresses that correspond to Also.
func (c Config) clusterAddrsFor() (all []string, err error) {
	for _, addr := range c.Also {
		host, port, err := splitAddr("addr", addr)
		if err == nil {
			addr, err = derive("cluster-addr", host, port, clusterPortOffset)
		}
		if err != nil {
			return nil, err
		}
		all = append(all, addr)
	}
	return all, nil
}

// Listener is one address that the node listens on, and its flag.
type Listener struct{ Flag, Addr string }

// Listeners returns every address that the node listens on.
func (c Config) Listeners() []Listener {
	ls := []Listener{
		{"addr", c.Addr},
		{"cluster-addr", c.ClusterAddr},
		{"peer-addr", c.PeerAddr},
		{"gossip-addr", c.GossipAddr},
	}
	for _, addr := range c.Also {
		ls = append(ls, Listener{"addr", addr})
	}
	for _, addr := range c.ClusterAlso {
		ls = append(ls, Listener{"cluster-addr", addr})
	}
	if c.HTTPAddr != HTTPOff {
		ls = append(ls, Listener{"http-addr", c.HTTPAddr})
	}
	return ls
}

func (c Config) validateAddresses() error {
	var m errorList
	if len(c.Also) >= maxAddrs {
		m.add("--addr has %d addresses, at most %d are allowed", len(c.Also)+1, maxAddrs)
	}
	taken := map[int][]Listener{}
	for _, l := range c.Listeners() {
		_, port, err := splitAddr(l.Flag, l.Addr)
		if err != nil {
			m = append(m, err)
			continue
		}
		for _, other := range taken[port] {
			if port != 0 && mayCollide(other.Addr, l.Addr) {
				m.add("--%s %s and --%s %s collide: give them different ports", other.Flag, other.Addr, l.Flag, l.Addr)
			}
		}
		taken[port] = append(taken[port], l)
	}
	for _, seed := range c.Join {
		if _, port, err := splitAddr("join", seed); err != nil {
			m = append(m, err)
		} else if port == 0 {
			m.add("--join %q: name the gossip port of a member (its RESP port + %d)", seed, gossipPortOffset)
		}
	}
	if host, _, _ := net.SplitHostPort(c.Addr); wildcard(c.AdvertiseHost) && !wildcard(host) {
		m.add("--advertise-host %s is not an address at which other nodes could reach this one: name one of its addresses", c.AdvertiseHost)
	} else if wildcard(c.AdvertiseHost) {
		m.add("--addr %s listens on every interface, so the other nodes cannot be told where this one is: set --advertise-host", c.Addr)
	}
	if strings.ContainsAny(c.AdvertiseHost, " ,/") {
		m.add("--advertise-host %q: name one host, without a port", c.AdvertiseHost)
	}
	return errors.Join(m...)
}

// AdvertisedGossip returns the gossip address to advertise; "" if the listening address will
// do.
func (c Config) AdvertisedGossip() string {
	host, _, _ := net.SplitHostPort(c.Addr)
	gossip, port, _ := net.SplitHostPort(c.GossipAddr)
	if c.AdvertiseHost == host && !wildcard(gossip) {
		return ""
	}
	return net.JoinHostPort(c.AdvertiseHost, port)
}

// mayCollide reports whether two addresses with the same port may conflict.
func mayCollide(a, b string) bool {
	hostA, _, _ := net.SplitHostPort(a)
	hostB, _, _ := net.SplitHostPort(b)
	return hostA == hostB || wildcard(hostA) || wildcard(hostB)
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
