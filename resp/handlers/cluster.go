package handlers

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/coordinator/keyspace"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/topology"
	"github.com/dynaring/dynaring/ring"
)

const (
	errSlot       = command.Fault("ERR Invalid slot")
	errSlotNumber = command.Fault("ERR Invalid slot or number of keys")
	errNoMaster   = command.Fault("ERR The specified node is not a master")
	// errNoCluster has the text by which client libraries recognize a lone Redis.
	errNoCluster = command.Fault("ERR This instance has cluster support disabled")
	// errNoClusterPort takes the place of an address that no client could use.
	errNoClusterPort = command.Fault("ERR no reachable node has a port for cluster clients that connect as this one does: " +
		"see --cluster-addr, and --tls-cluster-addr for TLS")
)

// onlyInCluster returns a handler that refuses clients who are told that there is no cluster.
func onlyInCluster(run dispatch.Handler) dispatch.Handler {
	return func(c *dispatch.Caller, args [][]byte) any {
		switch seesCluster, err := c.SeesCluster(); {
		case err != nil:
			return err
		case !seesCluster:
			return errNoCluster
		}
		return run(c, args)
	}
}

// onSlots returns the handler of a command that needs the slot table.
func onSlots(run func(c *dispatch.Caller, t *topology.SlotTable, args [][]byte) any) dispatch.Handler {
	return func(c *dispatch.Caller, args [][]byte) any {
		if t := c.SlotTable(); t != nil {
			return run(c, t, args)
		}
		return ring.ErrLoading
	}
}

// showingSlots is onSlots for a command from which clients take their slot table.
func showingSlots(run func(c *dispatch.Caller, t *topology.SlotTable) any) dispatch.Handler {
	return onSlots(func(c *dispatch.Caller, t *topology.SlotTable, _ [][]byte) any {
		t.MarkShown()
		c.Session.SlotsCheckedAt = c.Server.Now().UnixMilli()
		return run(c, t)
	})
}

// shownReplicas returns the replicas of a shard. A client always finds its own port in some shard.
func shownReplicas(c *dispatch.Caller, t *topology.SlotTable, master int) []topology.Replica {
	all, port := t.ReplicasOf(master), c.Session.ReplicaPort
	own := topology.Replica{Endpoint: t.Own(port), Node: master, Master: master}
	if master == t.Self && t.Shard(port) == master && own.Endpoint != t.Own(topology.MasterPort) && !slices.Contains(all, own) {
		all = append(all, own)
	}
	return all
}

// clusterSlots answers every range of slots: its bounds, its master and its replicas.
func clusterSlots(c *dispatch.Caller, t *topology.SlotTable) any {
	var all []any
	lo := 0
	for i, r := range t.Ranges {
		if i+1 < len(t.Ranges) && t.Ranges[i+1].Leader == r.Leader {
			continue
		}
		n := &t.Nodes[r.Leader]
		if n.Host == "" {
			return errNoClusterPort
		}
		shown := []any{lo, int(r.Hi), []any{n.Host, n.Port, n.ID, proto.Map{}}}
		for _, e := range shownReplicas(c, t, r.Leader) {
			shown = append(shown, []any{e.Host, e.Port, e.ID, proto.Map{}})
		}
		all, lo = append(all, shown), int(r.Hi)+1
	}
	return all
}

// clusterShards answers a shard for every node whose address is known, with the slots that CLUSTER SLOTS
// gives it. A node that is down leads no slots, and is left out: clients dial the master of every shard.
func clusterShards(c *dispatch.Caller, t *topology.SlotTable) any {
	var shards []any
	for i, n := range t.Nodes {
		if n.Host == "" || !n.Up {
			continue
		}
		var led []any
		for _, r := range t.Led(i) {
			led = append(led, int(r.Lo), int(r.Hi))
		}
		replicas := shownReplicas(c, t, i)
		offset := topology.ReplicationOffset(len(replicas) > 0)
		nodes := []any{shardNode(&n.Endpoint, "master", offset)}
		for _, r := range replicas {
			nodes = append(nodes, shardNode(r.Endpoint, "replica", offset))
		}
		shards = append(shards, proto.Map{"slots", led, "nodes", nodes})
	}
	return shards
}

func shardNode(e *topology.Endpoint, role string, offset int) proto.Map {
	node := proto.Map{"id", e.ID}
	if e.PlainPort != 0 {
		node = append(node, "port", e.PlainPort)
	}
	if e.TLSPort != 0 {
		node = append(node, "tls-port", e.TLSPort)
	}
	return append(node, "ip", e.Host, "endpoint", e.Host, "role", role, "replication-offset", offset, "health", "online")
}

// clusterNodes answers a line for every master and every replica.
func clusterNodes(c *dispatch.Caller, t *topology.SlotTable) any {
	var masters, replicas strings.Builder
	for i := range t.Nodes {
		masters.WriteString(nodeLine(c, t, &t.Nodes[i].Endpoint, i, i))
		for _, r := range t.Served(i) {
			masters.WriteString(" " + r.String())
		}
		masters.WriteByte('\n')
		for _, r := range shownReplicas(c, t, i) {
			replicas.WriteString(nodeLine(c, t, r.Endpoint, r.Node, i) + "\n")
		}
	}
	return proto.Text(masters.String() + replicas.String())
}

// nodeLine returns the line of CLUSTER NODES, up to the slots, for a node's port in a master's shard.
func nodeLine(c *dispatch.Caller, t *topology.SlotTable, e *topology.Endpoint, node, master int) string {
	n, m := &t.Nodes[node], &t.Nodes[master]
	flags, follows, link, heard := "master", "-", "connected", c.Server.Now().UnixMilli()
	if e != &m.Endpoint {
		flags, follows = "slave", m.ID
	}
	switch {
	case e == t.Own(c.Session.ReplicaPort):
		flags, heard = "myself,"+flags, 0
	case !n.Up:
		flags, link, heard = flags+",fail", "disconnected", 0
	}
	if e.Host == "" {
		flags += ",noaddr"
	}
	return fmt.Sprintf("%s %s@%d %s %s 0 %d %d %s", e.ID, e.Addr(), n.PeerPort, flags, follows, heard, m.Epoch, link)
}

func clusterInfo(c *dispatch.Caller, t *topology.SlotTable, _ [][]byte) any {
	size, known, state, short := 0, 0, "ok", t.DegradedSlots()
	if short > 0 {
		state = "fail"
	}
	for i := range t.Nodes {
		if len(t.Led(i)) > 0 {
			size++
		}
		known += 1 + len(shownReplicas(c, t, i))
	}
	return proto.Text(fmt.Sprintf("cluster_state:%s\r\ncluster_slots_assigned:%d\r\ncluster_slots_ok:%d\r\ncluster_slots_pfail:0\r\ncluster_slots_fail:%d\r\n"+
		"cluster_known_nodes:%d\r\ncluster_size:%d\r\ncluster_current_epoch:%d\r\ncluster_my_epoch:%d\r\n"+
		"cluster_stats_messages_sent:0\r\ncluster_stats_messages_received:0\r\ntotal_cluster_links_buffer_limit_exceeded:0\r\n",
		state, ring.Slots, ring.Slots-short, short, known, size, t.CurrentEpoch(), t.Nodes[t.Shard(c.Session.ReplicaPort)].Epoch))
}

func clusterMyID(c *dispatch.Caller, t *topology.SlotTable, _ [][]byte) any {
	return t.Own(c.Session.ReplicaPort).ID
}

// clusterMyShardID answers the id of the shard's master, which never changes.
func clusterMyShardID(c *dispatch.Caller, t *topology.SlotTable, _ [][]byte) any {
	return t.Nodes[t.Shard(c.Session.ReplicaPort)].ID
}

func clusterKeySlot(c *dispatch.Caller, args [][]byte) any { return int(ring.Slot(args[2])) }

// parseSlot reads a slot.
func parseSlot(arg []byte) (uint16, error) {
	n, err := command.ParseInt(arg)
	switch {
	case err != nil:
		return 0, err
	case n < 0 || n >= ring.Slots:
		return 0, errSlot
	}
	return uint16(n), nil
}

func clusterCountKeysInSlot(c *dispatch.Caller, args [][]byte) any {
	slot, err := parseSlot(args[2])
	if err == nil {
		err = c.Keys.UseDB(c.Context, 0)
	}
	var k wire.KeyCount
	if err == nil {
		k, err = c.Server.Backend.Count(c.Context, quorum.ScanQuorum{R: c.Session.R}, 0, ring.Range{Lo: slot, Hi: slot})
	}
	if err != nil {
		return err
	}
	return int64(k.Live)
}

func clusterGetKeysInSlot(c *dispatch.Caller, args [][]byte) any {
	n, err := command.ParseInt(args[2])
	var most int64
	if err == nil {
		most, err = command.ParseInt(args[3])
	}
	if err == nil && (n < 0 || n >= ring.Slots || most < 0) {
		err = errSlotNumber
	}
	if err == nil {
		err = c.Keys.UseDB(c.Context, 0)
	}
	if err != nil {
		return err
	}
	var keys [][]byte
	for at, done := (keyspace.Position{Slot: uint16(n)}), most == 0; !done && int64(len(keys)) < most; {
		page, err := c.Server.Backend.ScanPage(c.Context, quorum.ScanQuorum{R: c.Session.R}, 0, nil, at, uint16(n), int(min(most-int64(len(keys)), keysPage)))
		if err != nil {
			return err
		}
		for _, k := range page.Keys {
			keys = append(keys, k.Key)
		}
		at, done = page.Next, page.Done
	}
	return keys
}

// clusterLinks answers the links that this node keeps to the others.
func clusterLinks(c *dispatch.Caller, t *topology.SlotTable, _ [][]byte) any {
	var links []any
	for i, n := range t.Nodes {
		if n.Up && i != t.Self {
			links = append(links, proto.Map{
				"direction", "to", "node", n.ID, "create-time", c.Server.Started.UnixMilli(), "events", "rw", "send-buffer-allocated", 0, "send-buffer-used", 0,
			})
		}
	}
	return links
}

func errUnknownNode(id []byte) command.Fault {
	return command.Fault("ERR Unknown node " + dispatch.Quote(id, len(id)))
}

// clusterFailureReports answers how many members report that a node is down. It only counts
// this node: 1 or 0.
func clusterFailureReports(_ *dispatch.Caller, t *topology.SlotTable, args [][]byte) any {
	at := t.FindNode(string(args[2]))
	if at < 0 {
		return errUnknownNode(args[2])
	}
	return !t.Nodes[at].Up
}

// clusterReplicas answers the lines of CLUSTER NODES for a master's replicas.
func clusterReplicas(c *dispatch.Caller, t *topology.SlotTable, args [][]byte) any {
	master := t.FindNode(string(args[2]))
	switch {
	case master < 0:
		return errUnknownNode(args[2])
	case t.Nodes[master].ID != string(args[2]):
		return errNoMaster
	}
	lines := []any{}
	for _, r := range shownReplicas(c, t, master) {
		lines = append(lines, nodeLine(c, t, r.Endpoint, r.Node, master))
	}
	return lines
}

// setReadOnly returns the handler of READONLY or READWRITE.
func setReadOnly(on bool) dispatch.Handler {
	return func(c *dispatch.Caller, _ [][]byte) any {
		c.Session.ReadOnly = on
		return proto.OK
	}
}

// refuseClusterChange refuses the subcommands that change a Redis Cluster.
func refuseClusterChange(c *dispatch.Caller, args [][]byte) any {
	return command.Fault("ERR CLUSTER " + strings.ToUpper(dispatch.Quote(args[1], dispatch.MaxQuoted)) +
		" is not how this cluster is changed: nodes join it with --join, see `dynaring cluster --help`")
}
