package admin

import (
	"strconv"

	"github.com/dynaring/dynaring/resp/dispatch"
)

// Every node takes writes, and so is a master. Only clients that read from what a Sentinel lists as
// replicas are told otherwise, because they refuse a master there.

func (a *Admin) masterOf(c *dispatch.Caller) (host, port string, ok bool) {
	if a.opts.MasterOf == nil {
		return "", "", false
	}
	return a.opts.MasterOf(c.Session.Addr)
}

func (a *Admin) role(c *dispatch.Caller, _ [][]byte) any {
	host, port, ok := a.masterOf(c)
	if !ok {
		return []any{"master", 0, []any{}}
	}
	number, _ := strconv.Atoi(port)
	return []any{"slave", host, number, "connected", 0}
}

// roleFields begin INFO's section Replication.
func (a *Admin) roleFields(c *dispatch.Caller) []Field {
	host, port, ok := a.masterOf(c)
	if !ok {
		return []Field{line("role", "master")}
	}
	return []Field{
		line("role", "slave"), line("master_host", host), line("master_port", port), line("master_link_status", "up"),
		line("master_last_io_seconds_ago", 0), line("master_sync_in_progress", 0), line("slave_repl_offset", 0), line("slave_read_only", 0),
	}
}
