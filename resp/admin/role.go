package admin

import (
	"net"
	"strconv"

	"github.com/dynaring/dynaring/resp/dispatch"
)

// Every node takes writes, and so is a master. Only at its replica port does it call itself a
// replica, because clients that read from what a Sentinel lists as replicas refuse a master.

func masterOf(c *dispatch.Caller) (host, port string, ok bool) {
	host, port, err := net.SplitHostPort(c.Session.ReplicaOf)
	return host, port, err == nil
}

func (a *Admin) role(c *dispatch.Caller, _ [][]byte) any {
	host, port, ok := masterOf(c)
	if !ok {
		return []any{"master", 0, []any{}}
	}
	number, _ := strconv.Atoi(port)
	return []any{"slave", host, number, "connected", 0}
}

// roleFields begin INFO's section Replication.
func (a *Admin) roleFields(c *dispatch.Caller) []Field {
	host, port, ok := masterOf(c)
	if !ok {
		return []Field{line("role", "master")}
	}
	return []Field{
		line("role", "slave"), line("master_host", host), line("master_port", port), line("master_link_status", "up"),
		line("master_last_io_seconds_ago", 0), line("master_sync_in_progress", 0), line("slave_repl_offset", 0), line("slave_read_only", 0),
	}
}
