package handlers

import (
	"fmt"
	"strings"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/coordinator/keyspace"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/topology"
	"github.com/dynaring/dynaring/ring"
)

const (
	errSlot       = command.Fault("ERR Invalid slot")
	errSlotNumber = command.Fault("ERR Invalid slot or number of keys")
	// errNoCluster has the text by which client libraries recognize a lone Redis.
	errNoCluster = command.Fault("ERR This instance has cluster support disabled")
	// errNoClusterPort takes the place of an address that no client could use.
	errNoClusterPort = command.Fault("ERR no reachable node has a port for cluster clients that connect as this one does: " +
		"see --cluster-addr, and --tls-cluster-addr for TLS")
)

// onlyInCluster returns a handler that refuses clients who are told that there is no cluster.
func onlyInCluster(run dispatch.Handler) dispatch.Handler {
	return func(c *dispatch.Caller, args [][]byte) any {
		if !c.SeesCluster() {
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

// clusterSlots answers every range of slots: its bounds, who leads it and who
// else owns it.
func clusterSlots(_ *dispatch.Caller, t *topology.SlotTable, _ [][]byte) any {
	all := make([]any, len(t.Shown()))
	for i, r := range t.Shown() {
		shown := []any{int(r.Lo), int(r.Hi)}
		for _, at := range r.Nodes {
			n := &t.Nodes[at]
			if n.Host == "" && at == t.Self {
				return errNoClusterPort
			}
			shown = append(shown, []any{n.Host, n.Port, n.ID, proto.Map{}})
		}
		all[i] = shown
	}
	return all
}

// clusterShards answers a shard for every node whose address is known, with the slots that
// the node serves. The shard's replicas are the nodes that own all slots that it leads.
func clusterShards(_ *dispatch.Caller, t *topology.SlotTable, _ [][]byte) any {
	var shards []any
	for i := range t.Nodes {
		if t.Nodes[i].Host == "" {
			continue
		}
		var led []any
		for _, r := range t.Served(i) {
			led = append(led, int(r.Lo), int(r.Hi))
		}
		nodes := []any{shardNode(&t.Nodes[i], "master")}
		for _, f := range t.Followers(i) {
			nodes = append(nodes, shardNode(&t.Nodes[f], "replica"))
		}
		shards = append(shards, proto.Map{"slots", led, "nodes", nodes})
	}
	return shards
}

func shardNode(n *topology.SlotNode, role string) proto.Map {
	health := "online"
	if !n.Up {
		health = "fail"
	}
	node := proto.Map{"id", n.ID}
	if n.PlainPort != 0 {
		node = append(node, "port", n.PlainPort)
	}
	if n.TLSPort != 0 {
		node = append(node, "tls-port", n.TLSPort)
	}
	return append(node, "ip", n.Host, "endpoint", n.Host, "role", role, "replication-offset", 0, "health", health)
}

// clusterNodes answers a line for every member: each is shown as the master of
// the slots that it serves.
func clusterNodes(c *dispatch.Caller, t *topology.SlotTable, _ [][]byte) any {
	var out strings.Builder
	for i := range t.Nodes {
		out.WriteString(nodeLine(t, i, c.Server.Now().UnixMilli()))
		out.WriteByte('\n')
	}
	return proto.Text(out.String())
}

// nodeLine returns a node's line of CLUSTER NODES.
func nodeLine(t *topology.SlotTable, i int, now int64) string {
	n := &t.Nodes[i]
	flags, link, heard := "master", "connected", now
	switch {
	case i == t.Self:
		flags, heard = "myself,master", 0
	case !n.Up:
		flags, link, heard = "master,fail", "disconnected", 0
	}
	if n.Host == "" {
		flags += ",noaddr"
	}
	s := fmt.Sprintf("%s %s@%d %s - 0 %d %d %s", n.ID, n.Addr(), n.PeerPort, flags, heard, n.Epoch, link)
	for _, r := range t.Served(i) {
		s += " " + r.String()
	}
	return s
}

func clusterInfo(c *dispatch.Caller, t *topology.SlotTable, _ [][]byte) any {
	size, epoch, state, short := 0, 0, "ok", t.DegradedSlots()
	if short > 0 {
		state = "fail"
	}
	for i := range t.Nodes {
		if len(t.Led(i)) > 0 {
			size++
		}
		epoch = max(epoch, t.Nodes[i].Epoch)
	}
	return proto.Text(fmt.Sprintf("cluster_state:%s\r\ncluster_slots_assigned:%d\r\ncluster_slots_ok:%d\r\ncluster_slots_pfail:0\r\ncluster_slots_fail:%d\r\n"+
		"cluster_known_nodes:%d\r\ncluster_size:%d\r\ncluster_current_epoch:%d\r\ncluster_my_epoch:%d\r\n"+
		"cluster_stats_messages_sent:0\r\ncluster_stats_messages_received:0\r\ntotal_cluster_links_buffer_limit_exceeded:0\r\n",
		state, ring.Slots, ring.Slots-short, short, len(t.Nodes), size, epoch, t.Nodes[t.Self].Epoch))
}

func clusterMyID(_ *dispatch.Caller, t *topology.SlotTable, _ [][]byte) any {
	return t.Nodes[t.Self].ID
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
	var k wire.KeyCount
	if err == nil {
		k, err = c.Server.Backend.Count(c.Context, c.Session.R, 0, ring.Range{Lo: slot, Hi: slot})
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
	if err != nil {
		return err
	}
	var keys [][]byte
	for at, done := (keyspace.Position{Slot: uint16(n)}), most == 0; !done && int64(len(keys)) < most; {
		page, err := c.Server.Backend.ScanPage(c.Context, c.Session.R, 0, at, uint16(n), int(min(most-int64(len(keys)), keysPage)))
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
	at := t.FindNode(args[2])
	if at < 0 {
		return errUnknownNode(args[2])
	}
	return !t.Nodes[at].Up
}

// clusterReplicas answers the replicas of a node: none, because every member leads slots of
// its own, and none is only a replica.
func clusterReplicas(_ *dispatch.Caller, t *topology.SlotTable, args [][]byte) any {
	if t.FindNode(args[2]) < 0 {
		return errUnknownNode(args[2])
	}
	return []any{}
}

// refuseClusterChange refuses the subcommands that change a Redis Cluster.
func refuseClusterChange(c *dispatch.Caller, args [][]byte) any {
	return command.Fault("ERR CLUSTER " + strings.ToUpper(dispatch.Quote(args[1], dispatch.MaxQuoted)) +
		" is not how this cluster is changed: nodes join it with --join, see `dynaring cluster --help`")
}
