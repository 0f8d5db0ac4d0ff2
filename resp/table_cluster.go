package resp

const clusterPartly = "an error that says how this cluster is changed: `dynaring cluster`"

// slotCommands are the subcommands of CLUSTER, which clients of a Redis Cluster use.
func slotCommands() []*commandSpec {
	return []*commandSpec{
		{name: "cluster"},
		{name: "cluster|addslots", exec: clusterFixed, partly: clusterPartly},
		{name: "cluster|addslotsrange", exec: clusterFixed, partly: clusterPartly},
		{name: "cluster|bumpepoch", exec: clusterFixed, partly: clusterPartly},
		{name: "cluster|count-failure-reports", exec: onSlots(clusterFailureReports)},
		{name: "cluster|countkeysinslot", exec: clusterCountKeysInSlot},
		{name: "cluster|delslots", exec: clusterFixed, partly: clusterPartly},
		{name: "cluster|delslotsrange", exec: clusterFixed, partly: clusterPartly},
		{name: "cluster|failover", exec: clusterFixed, partly: clusterPartly},
		{name: "cluster|flushslots", exec: clusterFixed, partly: clusterPartly},
		{name: "cluster|forget", exec: clusterFixed, partly: clusterPartly},
		{name: "cluster|getkeysinslot", exec: clusterGetKeysInSlot},
		{name: "cluster|help", exec: says(clusterHelp), partly: "the subcommands that are there"},
		{name: "cluster|info", exec: onSlots(clusterInfo)},
		{name: "cluster|keyslot", exec: clusterKeySlot},
		{name: "cluster|links", exec: onSlots(clusterLinks), partly: "the links that the node keeps to the others, without their buffers"},
		{name: "cluster|meet", exec: clusterFixed, partly: clusterPartly},
		{name: "cluster|myid", exec: onSlots(clusterMyID)},
		{name: "cluster|nodes", exec: onSlots(clusterNodes), partly: "every node is shown as the master of the slots that it leads; who replicates which slot is in `CLUSTER SLOTS`"},
		{name: "cluster|replicas", exec: onSlots(clusterReplicas), partly: "empty: every node is the master of some slots"},
		{name: "cluster|replicate", exec: clusterFixed, partly: clusterPartly},
		{name: "cluster|reset", exec: clusterFixed, partly: clusterPartly},
		{name: "cluster|saveconfig", exec: clusterFixed, partly: clusterPartly},
		{name: "cluster|set-config-epoch", exec: clusterFixed, partly: clusterPartly},
		{name: "cluster|setslot", exec: clusterFixed, partly: clusterPartly},
		{name: "cluster|shards", exec: onSlots(clusterShards), partly: "a shard for every node, with the slots that it leads; nodes that own all of these are its replicas"},
		{name: "cluster|slaves", exec: onSlots(clusterReplicas), partly: "empty: every node is the master of some slots"},
		{name: "cluster|slots", exec: onSlots(clusterSlots)},
	}
}

// allNodes and anyShard tell how publish/subscribe differs from Redis's.
const (
	allNodes = "on the plain view of all nodes; on the cluster view of the node, as in a Redis Cluster"
	anyShard = "any node serves any shard channel, on the cluster view too: no MOVED, no CROSSSLOT"
)

// pubsubCommands are MONITOR, and the commands of publish/subscribe. Messages are never stored.
func pubsubCommands() []*commandSpec {
	return []*commandSpec{
		{name: "subscribe", exec: subscribe(plainChannel)},
		{name: "unsubscribe", exec: unsubscribe(plainChannel)},
		{name: "psubscribe", exec: subscribe(channelPattern)},
		{name: "punsubscribe", exec: unsubscribe(channelPattern)},
		{name: "publish", start: publish(tellPublish), partly: "on the plain view the number is that of all nodes that answer within 100 ms; on the cluster view that of the node, as in a Redis Cluster"},
		{name: "ssubscribe", exec: subscribe(shardChannel), partly: anyShard},
		{name: "sunsubscribe", exec: unsubscribe(shardChannel), partly: anyShard},
		{name: "spublish", start: publish(tellShardPublish), partly: "shard channels are delivered on every node, whatever their slot; the number is as with PUBLISH"},
		{name: "pubsub"},
		{name: "pubsub|help", exec: says(pubsubHelp)},
		{name: "pubsub|numpat", exec: pubsubNumPat, partly: allNodes},
		{name: "pubsub|numsub", exec: pubsubNumSub(tellCount), partly: allNodes},
		{name: "pubsub|shardnumsub", exec: pubsubNumSub(tellShardCount), partly: allNodes},
		{name: "pubsub|channels", exec: pubsubChannels(tellChannels), partly: "sorted; on the plain view of all nodes, on the cluster view of the node, as in a Redis Cluster"},
		{name: "pubsub|shardchannels", exec: pubsubChannels(tellShardChannels), partly: "sorted; on the plain view of all nodes, on the cluster view of the node, as in a Redis Cluster"},
		{name: "monitor", exec: monitor, partly: "what clients ask of this node; where a monitor reads too slowly it is cut off, as a subscriber is"},
	}
}
