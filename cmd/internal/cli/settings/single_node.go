package settings

import (
	"cmp"
	"net"
	"slices"

	"github.com/dynaring/dynaring/cmd/internal/node/config"
)

// clusterFlags are the flags that only a node with peers needs.
var clusterFlags = []string{"join", "first-nodes", "cluster-secret", "advertise-host", "peer-addr", "gossip-addr"}

// resolveSingleNode lets a node that listens on every interface, as in a container, start without
// any flag of a cluster: it is then a single node, and only its client ports are exposed.
func resolveSingleNode(c *config.Config) {
	host, port, err := net.SplitHostPort(c.MainAddr())
	everywhere := err == nil && (host == "" || net.ParseIP(host).IsUnspecified())
	if !everywhere || slices.ContainsFunc(clusterFlags, func(name string) bool { return c.Explicit[name] }) {
		return
	}
	local, err := loopbackNode(port)
	if err != nil {
		return // Validate reports it
	}
	c.PeerAddr, c.GossipAddr, c.AdvertiseHost = local.PeerAddr, local.GossipAddr, local.AdvertiseHost
	c.HTTPAddr = cmp.Or(c.HTTPAddr, local.HTTPAddr)
}

// loopbackNode returns the addresses of a node that has a client port on loopback.
func loopbackNode(port string) (config.Config, error) {
	return config.Config{Name: "alone", Addr: net.JoinHostPort(loopbackHost, port)}.Complete()
}
