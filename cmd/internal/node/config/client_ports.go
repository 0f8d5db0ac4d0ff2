package config

import (
	"errors"
	"fmt"
	"net"
	"slices"

	"github.com/dynaring/dynaring/resp/topology"
)

// clientPort is a flag with the addresses of one kind of port for clients.
type clientPort struct {
	flag  string
	first *string // advertised
	also  *[]string
}

// The kinds of ports for clients, as indexes of what clientPorts returns.
const (
	plainPort = iota
	clusterPort
	sentinelPort
	tlsPort
	tlsClusterPort
	tlsSentinelPort
	replicaPort
	tlsReplicaPort
	clusterReplicaPort
	tlsClusterReplicaPort
)

func (c *Config) clientPorts() []clientPort {
	return []clientPort{
		plainPort:       {"addr", &c.Addr, &c.Also},
		clusterPort:     {"cluster-addr", &c.ClusterAddr, &c.ClusterAlso},
		sentinelPort:    {"sentinel-addr", &c.SentinelAddr, &c.SentinelAlso},
		tlsPort:         {"tls-addr", &c.TLSAddr, &c.TLSAlso},
		tlsClusterPort:  {"tls-cluster-addr", &c.TLSClusterAddr, &c.TLSClusterAlso},
		tlsSentinelPort: {"tls-sentinel-addr", &c.TLSSentinelAddr, &c.TLSSentinelAlso},
		replicaPort:     {"replica-addr", &c.ReplicaAddr, &c.ReplicaAlso},
		tlsReplicaPort:  {"tls-replica-addr", &c.TLSReplicaAddr, &c.TLSReplicaAlso},

		clusterReplicaPort:    {"cluster-replica-addr", &c.ClusterReplicaAddr, &c.ClusterReplicaAlso},
		tlsClusterReplicaPort: {"tls-cluster-replica-addr", &c.TLSClusterReplicaAddr, &c.TLSClusterReplicaAlso},
	}
}

// IsOn reports whether an address for clients names a port to open.
func IsOn(addr string) bool { return addr != "" && addr != Off }

// listeners returns all addresses of the flag, the advertised one first; none if it is off.
func (p clientPort) listeners() (all []Listener) {
	if !IsOn(*p.first) {
		return nil
	}
	for _, addr := range append([]string{*p.first}, *p.also...) {
		all = append(all, Listener{p.flag, addr})
	}
	return all
}

// addLocalV6 adds [::1] to an address on localhost, which clients resolve to either address.
func (p clientPort) addLocalV6() {
	host, port, _ := net.SplitHostPort(*p.first)
	if v6 := net.JoinHostPort("::1", port); host == "localhost" && port != "0" && !slices.Contains(*p.also, v6) {
		*p.also = append(slices.Clone(*p.also), v6)
	}
}

// deriveFrom gives a port without an address one for each address of the plain view.
func (p clientPort) deriveFrom(plain clientPort, offsets ...int) error {
	if *p.first != "" || !IsOn(*plain.first) {
		return nil
	}
	var all []string
	for _, l := range plain.listeners() {
		for _, offset := range offsets {
			addr, err := derive(p.flag, l, offset)
			if err != nil {
				return err
			}
			all = append(all, addr)
		}
	}
	*p.first, *p.also = all[0], append([]string(nil), all[1:]...)
	return nil
}

// completeClientPorts fills in the addresses for clients that follow from others.
func (c *Config) completeClientPorts() error {
	if c.Addr == Off && !IsOn(c.TLSAddr) {
		return errors.New("--addr is off, and --tls-addr is not set: a node needs one of them, even with a Unix socket")
	}
	ports := c.clientPorts()
	for _, kind := range []int{plainPort, sentinelPort, tlsPort, tlsSentinelPort, replicaPort, tlsReplicaPort, clusterReplicaPort, tlsClusterReplicaPort} {
		ports[kind].addLocalV6()
	}
	return errors.Join(
		ports[clusterPort].deriveFrom(ports[plainPort], clusterPortOffset),
		ports[tlsClusterPort].deriveFrom(ports[tlsPort], clusterPortOffset),
	)
}

// mayMapPorts reports whether the given flags suggest that clients reach only chosen ports, as in a
// container.
func (c Config) mayMapPorts() bool {
	host, _, _ := net.SplitHostPort(c.MainAddr())
	return c.ClusterAddr != "" || c.TLSClusterAddr != "" || c.AdvertiseHost != "" && c.AdvertiseHost != host
}

// completeReplicaPorts fills in the replica ports. Clients fail on a replica that they cannot reach, so
// a node whose ports may be mapped gets only those that its Sentinel lists. All other addresses must be
// complete.
func (c *Config) completeReplicaPorts(mapped bool) {
	ports := c.clientPorts()
	if !c.SentinelNoReplicas && (!mapped || IsOn(c.SentinelAddr)) {
		ports[replicaPort].deriveReplica(ports[plainPort], c.Listeners(), replicaPortOffset)
	}
	if !c.SentinelNoReplicas && (!mapped || IsOn(c.SentinelAddr) || IsOn(c.TLSSentinelAddr)) {
		ports[tlsReplicaPort].deriveReplica(ports[tlsPort], c.Listeners(), replicaPortOffset)
	}
	if mapped {
		return
	}
	offsets := []int{clusterReplicaPortOffset}
	if c.Zone != "" {
		offsets = append(offsets, zoneReplicaPortOffset)
	}
	ports[clusterReplicaPort].deriveReplica(ports[plainPort], c.Listeners(), offsets...)
	ports[tlsClusterReplicaPort].deriveReplica(ports[tlsPort], c.Listeners(), offsets...)
}

// deriveReplica is deriveFrom for a replica port, whose default must not keep a node from starting.
// If that is too high, or among the node's other ports, the system picks a port.
func (p clientPort) deriveReplica(plain clientPort, others []Listener, offsets ...int) {
	if *p.first != "" {
		return
	}
	isTaken := func(l Listener) bool { return l.isAnyPort() || slices.ContainsFunc(others, l.mayCollide) }
	if p.deriveFrom(plain, offsets...) != nil || len(p.listeners()) > maxAddrs || slices.ContainsFunc(p.listeners(), isTaken) {
		host, _, _ := net.SplitHostPort(*plain.first)
		*p.first, *p.also = net.JoinHostPort(host, "0"), nil
	}
}

func (l Listener) isAnyPort() bool {
	_, port, _ := net.SplitHostPort(l.Addr)
	return port == "0"
}

func (c Config) validateClusterReplicas() error {
	ports := c.clientPorts()
	return errors.Join(ports[clusterReplicaPort].validateReplicaOf(ports[clusterPort]), ports[tlsClusterReplicaPort].validateReplicaOf(ports[tlsClusterPort]))
}

func (p clientPort) validateReplicaOf(master clientPort) error {
	var distinct []string
	for _, l := range p.listeners() {
		if _, port, _ := net.SplitHostPort(l.Addr); l.isAnyPort() || !slices.Contains(distinct, port) {
			distinct = append(distinct, port)
		}
	}
	switch n := len(distinct); {
	case n > 0 && !IsOn(*master.first):
		return fmt.Errorf("--%s %s needs --%s", p.flag, *p.first, master.flag)
	case n > topology.MaxReplicaPorts:
		return fmt.Errorf("--%s has %d different ports, at most %d are allowed", p.flag, n, topology.MaxReplicaPorts)
	}
	return nil
}

// MainAddr returns the address by which the node is known, and from which the default ports for
// other nodes derive: Addr, or TLSAddr if that is off.
func (c Config) MainAddr() string { return c.mainListener().Addr }

func (c Config) mainListener() Listener {
	if c.Addr == Off {
		return Listener{"tls-addr", c.TLSAddr}
	}
	return Listener{"addr", c.Addr}
}

// TLSHost returns the host to which clients that use TLS are sent. That is the advertised host,
// unless TLSAddr names another one than MainAddr does and no third one is advertised: plain ports
// are often kept on loopback.
func (c Config) TLSHost() string {
	main, _, _ := net.SplitHostPort(c.MainAddr())
	if host, _, _ := net.SplitHostPort(c.TLSAddr); c.AdvertiseHost == main && !wildcard(host) {
		return host
	}
	return c.AdvertiseHost
}
