package local

import (
	"fmt"
	"net"
	"strconv"
	"strings"

	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/cmd/internal/node/ports"
)

// sentinelOffsets are the offsets of a node's Sentinel port from its port for clients, in the
// order of preference. The first is next to the offset of the peer port, so that clusters which
// do not collide otherwise hardly do here. The others are for ports that are taken, or too high.
var sentinelOffsets = []int{11000, 9900, 9800, 9700, 9600}

// loopbackAddrs returns the IPv4 and IPv6 loopback addresses of a port: clients resolve
// localhost to either.
func loopbackAddrs(port int) (addr string, also []string) {
	text := strconv.Itoa(port)
	return net.JoinHostPort(host, text), []string{net.JoinHostPort("::1", text)}
}

// freeSentinelOffset returns the first offset at which the Sentinel ports of all nodes are free.
// If there is none, checkPortsFree reports it.
func (o options) freeSentinelOffset() int {
	for _, offset := range sentinelOffsets {
		free := true
		for i := 0; free && i < min(o.total(), maxNodes); i++ {
			addr, also := loopbackAddrs(o.port + offset + i)
			free = tryListen(addr) == nil && tryListen(also[0]) == nil
		}
		if free {
			return offset
		}
	}
	return sentinelOffsets[len(sentinelOffsets)-1]
}

// checkPortsFree returns an error that names the first address that is in use already. No node
// may be started then: if another cluster has these ports, the new nodes would join it.
func checkPortsFree(configs []config.Config) error {
	for _, c := range configs {
		c.ReplicaAddr, c.TLSReplicaAddr = config.Off, config.Off // a node starts without them
		c.ClusterReplicaAddr, c.TLSClusterReplicaAddr = config.Off, config.Off
		for _, at := range c.Listeners() {
			if err := tryListen(at.Addr); err != nil {
				return fmt.Errorf("%s's --%s: %w: does another cluster run on this machine, or a node that was started by hand? "+
					"Stop it, for example with redis-cli -p %s SHUTDOWN, or choose another --port", c.Name, at.Flag, err, portOf(c.MainAddr()))
			}
		}
	}
	return nil
}

// tryListen returns why a node could not listen at addr, nil if it could.
func tryListen(addr string) error {
	l, err := net.Listen("tcp", addr)
	if ports.NoLocalV6(addr, err) {
		return nil
	}
	if err != nil {
		return err
	}
	return l.Close()
}

func portOf(addr string) string {
	_, port, _ := net.SplitHostPort(addr)
	return port
}

// addrList returns the value of a flag that takes several addresses.
func addrList(first string, also []string) string {
	return strings.Join(append([]string{first}, also...), ",")
}
