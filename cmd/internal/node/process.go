package node

import (
	"cmp"
	"net"
	"os"
	"strconv"
	"strings"

	"github.com/dynaring/dynaring/resp/admin"
	"github.com/dynaring/dynaring/storage"
)

// startParameters returns the values with which the parameters of CONFIG begin. Some can only be
// set by a start of the node.
func (n *Node) startParameters() map[string]string {
	var hosts []string
	for _, ln := range n.listeners.plain {
		if host, _, err := net.SplitHostPort(ln.Addr().String()); err == nil { // else a Unix socket
			hosts = append(hosts, host)
		}
	}
	_, port, _ := net.SplitHostPort(n.listeners.plain[0].Addr().String())
	_, clusterPort, _ := net.SplitHostPort(n.listeners.cluster[0].Addr().String())
	start := map[string]string{
		"bind": strings.Join(hosts, " "), "port": cmp.Or(port, "0"), "dir": n.cfg.DataDir, "cluster-port": cmp.Or(clusterPort, "0"),
		"databases": strconv.Itoa(n.cfg.Databases), "unixsocket": n.cfg.UnixSocket,
		"unixsocketperm":    strconv.FormatUint(uint64(n.cfg.UnixSocketPerm), 8),
		"maxmemory-clients": strconv.FormatInt(n.cfg.CacheBytes, 10),
	}
	for _, p := range n.cfg.parameters() {
		start[p.Name] = p.Value
	}
	return start
}

// parameters returns those parameters of CONFIG that have a flag of their own and can be changed
// while the node runs.
func (c Config) parameters() []admin.Parameter {
	protected := "yes"
	if !c.ProtectedMode {
		protected = "no"
	}
	return []admin.Parameter{
		{Name: "loglevel", Value: admin.LevelName(c.LogLevel)},
		{Name: "maxclients", Value: strconv.Itoa(c.MaxClients)},
		{Name: "proto-max-bulk-len", Value: strconv.FormatInt(c.MaxValue, 10)},
		{Name: "protected-mode", Value: protected},
		{Name: "requirepass", Value: c.RequirePass},
	}
}

// process is what clients may ask of this process.
func (n *Node) process() admin.Process {
	p := n.deps.Process
	p.Sync, p.Stop = n.store.Sync, n.askToStop
	p.SyncsEveryWrite = n.store.Durability() == storage.Always
	p.Executable, _ = os.Executable()
	return p
}

// askToStop makes Run stop the node cleanly, as the end of its context does.
func (n *Node) askToStop() {
	select {
	case n.asked <- struct{}{}:
	default: // it was asked already
	}
}
