package handlers

import (
	"github.com/dynaring/dynaring/resp/broadcast"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/output"
)

const clusterPartly = "an error that says how this cluster is changed: `dynaring cluster`"

// slotCommands are the subcommands of CLUSTER, which clients of a Redis Cluster use.
func slotCommands() []dispatch.Command {
	return []dispatch.Command{
		{Name: "cluster"},
		{Name: "cluster|addslots", Run: refuseClusterChange, Partly: clusterPartly},
		{Name: "cluster|addslotsrange", Run: refuseClusterChange, Partly: clusterPartly},
		{Name: "cluster|bumpepoch", Run: refuseClusterChange, Partly: clusterPartly},
		{Name: "cluster|count-failure-reports", Run: onSlots(clusterFailureReports)},
		{Name: "cluster|countkeysinslot", Run: clusterCountKeysInSlot},
		{Name: "cluster|delslots", Run: refuseClusterChange, Partly: clusterPartly},
		{Name: "cluster|delslotsrange", Run: refuseClusterChange, Partly: clusterPartly},
		{Name: "cluster|failover", Run: refuseClusterChange, Partly: clusterPartly},
		{Name: "cluster|flushslots", Run: refuseClusterChange, Partly: clusterPartly},
		{Name: "cluster|forget", Run: refuseClusterChange, Partly: clusterPartly},
		{Name: "cluster|getkeysinslot", Run: clusterGetKeysInSlot},
		{Name: "cluster|help", Run: dispatch.Always(clusterHelp), Partly: "the subcommands that are there"},
		{Name: "cluster|info", Run: onSlots(clusterInfo)},
		{Name: "cluster|keyslot", Run: clusterKeySlot},
		{Name: "cluster|links", Run: onSlots(clusterLinks), Partly: "the links that the node keeps to the others, without their buffers"},
		{Name: "cluster|meet", Run: refuseClusterChange, Partly: clusterPartly},
		{Name: "cluster|myid", Run: onSlots(clusterMyID)},
		{Name: "cluster|nodes", Run: onSlots(clusterNodes), Partly: "every node is shown as the master of the slots that it leads; who replicates which slot is in `CLUSTER SLOTS`"},
		{Name: "cluster|replicas", Run: onSlots(clusterReplicas), Partly: "empty: every node is the master of some slots"},
		{Name: "cluster|replicate", Run: refuseClusterChange, Partly: clusterPartly},
		{Name: "cluster|reset", Run: refuseClusterChange, Partly: clusterPartly},
		{Name: "cluster|saveconfig", Run: refuseClusterChange, Partly: clusterPartly},
		{Name: "cluster|set-config-epoch", Run: refuseClusterChange, Partly: clusterPartly},
		{Name: "cluster|setslot", Run: refuseClusterChange, Partly: clusterPartly},
		{Name: "cluster|shards", Run: onSlots(clusterShards), Partly: "a shard for every node, with the slots that it leads; nodes that own all of these are its replicas"},
		{Name: "cluster|slaves", Run: onSlots(clusterReplicas), Partly: "empty: every node is the master of some slots"},
		{Name: "cluster|slots", Run: onSlots(clusterSlots)},
	}
}

// allNodes tells how the subcommands of PUBSUB differ from Redis's.
const allNodes = "on the plain view of all nodes; on the cluster view of the node, as in a Redis Cluster"

// pubsubCommands are MONITOR, and the commands of publish/subscribe. Messages are never stored.
func pubsubCommands() []dispatch.Command {
	return []dispatch.Command{
		{Name: "publish", Start: publish(output.Channel), Partly: "on the plain view the number is that of all nodes that answer within 100 ms; on the cluster view that of the node, as in a Redis Cluster"},
		{Name: "spublish", Start: publish(output.ShardChannel), Partly: "shard channels are delivered on every node, whatever their slot; the number is as with PUBLISH"},
		{Name: "pubsub"},
		{Name: "pubsub|help", Run: dispatch.Always(pubsubHelp)},
		{Name: "pubsub|numpat", Run: pubsubNumPat, Partly: allNodes},
		{Name: "pubsub|numsub", Run: pubsubNumSub(broadcast.Subscribers), Partly: allNodes},
		{Name: "pubsub|shardnumsub", Run: pubsubNumSub(broadcast.ShardSubscribers), Partly: allNodes},
		{Name: "pubsub|channels", Run: pubsubChannels(broadcast.Channels), Partly: "sorted; on the plain view of all nodes, on the cluster view of the node, as in a Redis Cluster"},
		{Name: "pubsub|shardchannels", Run: pubsubChannels(broadcast.ShardChannels), Partly: "sorted; on the plain view of all nodes, on the cluster view of the node, as in a Redis Cluster"},
	}
}
