package admin

import (
	"fmt"
	"net"
	"strconv"

	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/topology"
)

// replication is the role of a client's port, as ROLE and INFO show it. Clients that read
// from replicas refuse a master.
type replication struct {
	master   *topology.Endpoint // nil at a master
	replicas []topology.Replica
	offset   int
}

func replicationOf(c *dispatch.Caller) (r replication) {
	switch t := c.SlotTable(); {
	case c.Session.ReplicaOf != "":
		host, port, _ := net.SplitHostPort(c.Session.ReplicaOf)
		number, _ := strconv.Atoi(port)
		r.master = &topology.Endpoint{Host: host, Port: number}
	case t == nil && c.Session.AtReplica():
		r.master = &topology.Endpoint{Host: "?"}
	case t == nil:
	case c.Session.View == topology.PlainView:
		r.replicas = t.PlainReplicas(c.SyncedReplicas())
	case c.Session.AtReplica():
		r.master, r.offset = &t.Nodes[t.Shard(c.Session.ReplicaPort)].Endpoint, topology.ReplicationOffset(true)
	default:
		r.replicas = t.ReplicasOf(t.Self)
		r.offset = topology.ReplicationOffset(len(r.replicas) > 0)
	}
	return r
}

func (a *Admin) role(c *dispatch.Caller, _ [][]byte) any {
	r := replicationOf(c)
	if r.master != nil {
		return []any{"slave", r.master.Host, r.master.Port, "connected", r.offset}
	}
	replicas := []any{}
	for _, e := range r.replicas {
		replicas = append(replicas, []any{e.Host, strconv.Itoa(e.Port), strconv.Itoa(r.offset)})
	}
	return []any{"master", r.offset, replicas}
}

// fields begin INFO's section Replication. Clients pass connected_slaves to WAIT, and expect it back. So
// it is the number of synced replicas, even if more or fewer have an address.
func (r replication) fields(c *dispatch.Caller) []Field {
	if r.master != nil {
		readOnly := 0
		if c.AtReadOnlyPort() {
			readOnly = 1
		}
		return []Field{
			line("role", "slave"), line("master_host", r.master.Host), line("master_port", r.master.Port), line("master_link_status", "up"),
			line("master_last_io_seconds_ago", 0), line("master_sync_in_progress", 0), line("slave_repl_offset", r.offset), line("slave_read_only", readOnly),
			line("connected_slaves", 0),
		}
	}
	fields := []Field{line("role", "master"), line("connected_slaves", c.SyncedReplicas())}
	if c.Server.Settings().MinReplicas > 0 {
		fields = append(fields, line("min_slaves_good_slaves", c.Server.GoodReplicas()))
	}
	for i, e := range r.replicas {
		fields = append(fields, Field{fmt.Sprint("slave", i), fmt.Sprintf("ip=%s,port=%d,state=online,offset=%d,lag=0", e.Host, e.Port, r.offset)})
	}
	return fields
}

// zoneFields has Valkey's field by which clients find the replicas in their own zone.
func zoneFields(c *dispatch.Caller) []Field {
	if t := c.SlotTable(); t != nil && t.Nodes[t.Self].Zone != "" {
		return []Field{line("availability_zone", t.Nodes[t.Self].Zone)}
	}
	return nil
}
