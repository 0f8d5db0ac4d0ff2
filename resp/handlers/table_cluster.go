package handlers

import (
	"github.com/dynaring/dynaring/coordinator/command/spec"
	"github.com/dynaring/dynaring/resp/broadcast"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/output"
)

// useClusterCLI describes the subcommands that would change a Redis Cluster.
const useClusterCLI = "refused: use `dynaring cluster`"

// slotCommands are the subcommands of CLUSTER, which clients of a Redis Cluster use.
func slotCommands() []dispatch.Command {
	return []dispatch.Command{
		{
			Spec: spec.Spec{
				Name: "cluster", Group: "cluster", Since: "3.0.0", Arity: -2, HasSubcommands: true,
				Summary: "Serve clients of Redis Cluster",
			},
		},
		{
			Spec: spec.Spec{
				Name: "cluster|addslots", Group: "cluster", Since: "3.0.0", Arity: -3,
				Flags:   "admin stale no_async_loading",
				Syntax:  "slot:int...",
				Summary: "Assign slots, which the ring does here", Cost: spec.Local,
				Differs: useClusterCLI,
			},
			Run: refuseClusterChange,
		},
		{
			Spec: spec.Spec{
				Name: "cluster|addslotsrange", Group: "cluster", Since: "7.0.0", Arity: -4,
				Flags:   "admin stale no_async_loading",
				Syntax:  "(start-slot:int end-slot:int)...",
				Summary: "Assign slots, which the ring does here", Cost: spec.Local,
				Differs: useClusterCLI,
			},
			Run: refuseClusterChange,
		},
		{
			Spec: spec.Spec{
				Name: "cluster|bumpepoch", Group: "cluster", Since: "3.0.0", Arity: 2,
				Flags:   "admin stale no_async_loading",
				Tips:    "nondeterministic_output",
				Summary: "Change the membership, which dynaring manages itself", Cost: spec.Local,
				Differs: useClusterCLI,
			},
			Run: refuseClusterChange,
		},
		{
			Spec: spec.Spec{
				Name: "cluster|count-failure-reports", Group: "cluster", Since: "3.0.0", Arity: 3, Flags: "admin stale",
				Tips:    "nondeterministic_output",
				Syntax:  "node-id",
				Summary: "Answer 1 if this node sees a node as down", Cost: spec.Local,
			},
			Run: onSlots(clusterFailureReports),
		},
		{
			Spec: spec.Spec{
				Name: "cluster|countkeysinslot", Group: "cluster", Since: "3.0.0", Arity: 3, Flags: "stale",
				Syntax:  "slot:int",
				Summary: "Count the live keys of a slot", Cost: spec.AllNodes,
			},
			Run: clusterCountKeysInSlot,
		},
		{
			Spec: spec.Spec{
				Name: "cluster|delslots", Group: "cluster", Since: "3.0.0", Arity: -3,
				Flags:   "admin stale no_async_loading",
				Syntax:  "slot:int...",
				Summary: "Assign slots, which the ring does here", Cost: spec.Local,
				Differs: useClusterCLI,
			},
			Run: refuseClusterChange,
		},
		{
			Spec: spec.Spec{
				Name: "cluster|delslotsrange", Group: "cluster", Since: "7.0.0", Arity: -4,
				Flags:   "admin stale no_async_loading",
				Syntax:  "(start-slot:int end-slot:int)...",
				Summary: "Assign slots, which the ring does here", Cost: spec.Local,
				Differs: useClusterCLI,
			},
			Run: refuseClusterChange,
		},
		{
			Spec: spec.Spec{
				Name: "cluster|failover", Group: "cluster", Since: "3.0.0", Arity: -2,
				Flags:   "admin stale no_async_loading",
				Syntax:  "options=[FORCE | TAKEOVER]",
				Summary: "Change the membership, which dynaring manages itself", Cost: spec.Local,
				Differs: useClusterCLI,
			},
			Run: refuseClusterChange,
		},
		{
			Spec: spec.Spec{
				Name: "cluster|flushslots", Group: "cluster", Since: "3.0.0", Arity: 2,
				Flags:   "admin stale no_async_loading",
				Summary: "Assign slots, which the ring does here", Cost: spec.Local,
				Differs: useClusterCLI,
			},
			Run: refuseClusterChange,
		},
		{
			Spec: spec.Spec{
				Name: "cluster|forget", Group: "cluster", Since: "3.0.0", Arity: 3,
				Flags:   "admin stale no_async_loading",
				Syntax:  "node-id",
				Summary: "Change the membership, which dynaring manages itself", Cost: spec.Local,
				Differs: useClusterCLI,
			},
			Run: refuseClusterChange,
		},
		{
			Spec: spec.Spec{
				Name: "cluster|getkeysinslot", Group: "cluster", Since: "3.0.0", Arity: 4, Flags: "stale",
				Tips:    "nondeterministic_output",
				Syntax:  "slot:int count:int",
				Summary: "List some keys of a slot", Cost: spec.PerItem,
			},
			Run: clusterGetKeysInSlot,
		},
		{
			Spec: spec.Spec{
				Name: "cluster|help", Group: "cluster", Since: "5.0.0", Arity: 2, Flags: "loading stale",
				Summary: "List the subcommands", Cost: spec.Local,
			},
			Run: dispatch.Help,
		},
		{
			Spec: spec.Spec{
				Name: "cluster|info", Group: "cluster", Since: "3.0.0", Arity: 2, Flags: "stale",
				Tips:    "nondeterministic_output",
				Summary: "Summarize the cluster's health", Cost: spec.Local,
			},
			Run: onSlots(clusterInfo),
		},
		{
			Spec: spec.Spec{
				Name: "cluster|keyslot", Group: "cluster", Since: "3.0.0", Arity: 3, Flags: "stale",
				Syntax:  "key:string",
				Summary: "Compute the slot of a key", Cost: spec.Local,
			},
			Run: clusterKeySlot,
		},
		{
			Spec: spec.Spec{
				Name: "cluster|links", Group: "cluster", Since: "7.0.0", Arity: 2, Flags: "stale",
				Tips:    "nondeterministic_output",
				Summary: "List the connections to peers", Cost: spec.Local,
				Differs: "without buffer sizes",
			},
			Run: onSlots(clusterLinks),
		},
		{
			Spec: spec.Spec{
				Name: "cluster|meet", Group: "cluster", Since: "3.0.0", Arity: -4,
				Flags:   "admin stale no_async_loading",
				Syntax:  "ip port:int [cluster_bus_port:int]@4.0.0",
				Summary: "Change the membership, which dynaring manages itself", Cost: spec.Local,
				Differs: useClusterCLI,
			},
			Run: refuseClusterChange,
		},
		{
			Spec: spec.Spec{
				Name: "cluster|myid", Group: "cluster", Since: "3.0.0", Arity: 2, Flags: "stale",
				Summary: "Show this node's ID", Cost: spec.Local,
			},
			Run: onSlots(clusterMyID),
		},
		{
			Spec: spec.Spec{
				Name: "cluster|myshardid", Group: "cluster", Since: "7.2.0", Arity: 2, Flags: "loading stale",
				Tips:    "nondeterministic_output",
				Summary: "Show the ID of this node's shard", Cost: spec.Local,
			},
			Run: onSlots(clusterMyShardID),
		},
		{
			Spec: spec.Spec{
				Name: "cluster|nodes", Group: "cluster", Since: "3.0.0", Arity: 2, Flags: "stale",
				Tips:    "nondeterministic_output",
				Summary: "List the nodes with the slots that they lead", Cost: spec.Local,
				Differs: "every node is a master, and at other ports a replica",
			},
			Run: showingSlots(clusterNodes),
		},
		{
			Spec: spec.Spec{
				Name: "cluster|replicas", Group: "cluster", Since: "5.0.0", Arity: 3, Flags: "admin stale",
				Tips:    "nondeterministic_output",
				Syntax:  "node-id",
				Summary: "List the replicas of a master", Cost: spec.Local,
			},
			Run: onSlots(clusterReplicas),
		},
		{
			Spec: spec.Spec{
				Name: "cluster|replicate", Group: "cluster", Since: "3.0.0", Arity: 3,
				Flags:   "admin stale no_async_loading",
				Syntax:  "node-id",
				Summary: "Change the membership, which dynaring manages itself", Cost: spec.Local,
				Differs: useClusterCLI,
			},
			Run: refuseClusterChange,
		},
		{
			Spec: spec.Spec{
				Name: "cluster|reset", Group: "cluster", Since: "3.0.0", Arity: -2, Flags: "admin noscript stale",
				Syntax:  "[HARD | SOFT]",
				Summary: "Change the membership, which dynaring manages itself", Cost: spec.Local,
				Differs: useClusterCLI,
			},
			Run: refuseClusterChange,
		},
		{
			Spec: spec.Spec{
				Name: "cluster|saveconfig", Group: "cluster", Since: "3.0.0", Arity: 2,
				Flags:   "admin stale no_async_loading",
				Summary: "Change the membership, which dynaring manages itself", Cost: spec.Local,
				Differs: useClusterCLI,
			},
			Run: refuseClusterChange,
		},
		{
			Spec: spec.Spec{
				Name: "cluster|set-config-epoch", Group: "cluster", Since: "3.0.0", Arity: 3,
				Flags:   "admin stale no_async_loading",
				Syntax:  "config-epoch:int",
				Summary: "Change the membership, which dynaring manages itself", Cost: spec.Local,
				Differs: useClusterCLI,
			},
			Run: refuseClusterChange,
		},
		{
			Spec: spec.Spec{
				Name: "cluster|setslot", Group: "cluster", Since: "3.0.0", Arity: -4,
				Flags:   "admin stale no_async_loading",
				Syntax:  "slot:int subcommand=(IMPORTING node-id | MIGRATING node-id | NODE node-id | STABLE)",
				Summary: "Assign slots, which the ring does here", Cost: spec.Local,
				Differs: useClusterCLI,
			},
			Run: refuseClusterChange,
		},
		{
			Spec: spec.Spec{
				Name: "cluster|shards", Group: "cluster", Since: "7.0.0", Arity: 2, Flags: "stale",
				Tips:    "nondeterministic_output",
				Summary: "List slots and nodes by shard", Cost: spec.Local,
				Differs: "every node that is up is a master, and at other ports a replica",
			},
			Run: showingSlots(clusterShards),
		},
		{
			Spec: spec.Spec{
				Name: "cluster|slaves", Group: "cluster", Since: "3.0.0", Arity: 3, Flags: "admin stale",
				Tips:    "nondeterministic_output",
				Syntax:  "node-id",
				Summary: "Old name of CLUSTER REPLICAS", Cost: spec.Local,
				Deprecated: "5.0.0", ReplacedBy: "CLUSTER REPLICAS",
			},
			Run: onSlots(clusterReplicas),
		},
		{
			Spec: spec.Spec{
				Name: "cluster|slots", Group: "cluster", Since: "3.0.0", Arity: 2, Flags: "stale",
				Tips:    "nondeterministic_output",
				Summary: "List slot ranges with their masters and replicas", Cost: spec.Local,
				Deprecated: "7.0.0", ReplacedBy: "CLUSTER SHARDS",
			},
			Run: showingSlots(clusterSlots),
		},
	}
}

// pubsubCommands are the commands that publish, or inspect subscriptions. SUBSCRIBE and its
// variants change the connection's mode, and are in package resp.
func pubsubCommands() []dispatch.Command {
	return []dispatch.Command{
		{
			Spec: spec.Spec{
				Name: "publish", Group: "pubsub", Since: "2.0.0", Arity: 3, Flags: "pubsub loading stale fast",
				Syntax:  "channel message",
				Summary: "Deliver a message, on all nodes", Cost: spec.AllNodes,
				MayReplicate: true,
				Differs:      "counts on all nodes; in the cluster view on this node",
			},
			Start: publish(output.Channel),
		},
		{
			Spec: spec.Spec{
				Name: "spublish", Group: "pubsub", Since: "7.0.0", Arity: 3, Flags: "pubsub loading stale fast",
				Syntax:  "shardchannel message",
				Keys:    spec.Keys{spec.Key(1, "not_key")},
				Summary: "PUBLISH for a shard channel", Cost: spec.AllNodes,
				MayReplicate: true,
				Differs:      "delivered and counted on all nodes",
			},
			Start: publish(output.ShardChannel),
		},
		{
			Spec: spec.Spec{
				Name: "pubsub", Group: "pubsub", Since: "2.8.0", Arity: -2, HasSubcommands: true,
				Summary: "Inspect subscriptions",
			},
		},
		{
			Spec: spec.Spec{
				Name: "pubsub|help", Group: "pubsub", Since: "6.2.0", Arity: 2, Flags: "loading stale",
				Summary: "List the subcommands", Cost: spec.Local,
			},
			Run: dispatch.Help,
		},
		{
			Spec: spec.Spec{
				Name: "pubsub|numpat", Group: "pubsub", Since: "2.8.0", Arity: 2, Flags: "pubsub loading stale",
				Summary: "Count the subscribed globs", Cost: spec.AllNodes,
				Differs: "of all nodes; in the cluster view of this node",
			},
			Run: pubsubNumPat,
		},
		{
			Spec: spec.Spec{
				Name: "pubsub|numsub", Group: "pubsub", Since: "2.8.0", Arity: -2, Flags: "pubsub loading stale",
				Syntax:  "[channel...]",
				Summary: "Count each channel's subscribers", Cost: spec.AllNodes,
				Differs: "of all nodes; in the cluster view of this node",
			},
			Run: pubsubNumSub(broadcast.Subscribers),
		},
		{
			Spec: spec.Spec{
				Name: "pubsub|shardnumsub", Group: "pubsub", Since: "7.0.0", Arity: -2, Flags: "pubsub loading stale",
				Syntax:  "[shardchannel...]",
				Summary: "NUMSUB for shard channels", Cost: spec.AllNodes,
				Differs: "of all nodes; in the cluster view of this node",
			},
			Run: pubsubNumSub(broadcast.ShardSubscribers),
		},
		{
			Spec: spec.Spec{
				Name: "pubsub|channels", Group: "pubsub", Since: "2.8.0", Arity: -2, Flags: "pubsub loading stale",
				Syntax:  "[pattern:pattern]",
				Summary: "Name the channels that have subscribers", Cost: spec.AllNodes,
				Differs: "sorted; of all nodes, or in the cluster view of this node",
			},
			Run: pubsubChannels(broadcast.Channels),
		},
		{
			Spec: spec.Spec{
				Name: "pubsub|shardchannels", Group: "pubsub", Since: "7.0.0", Arity: -2, Flags: "pubsub loading stale",
				Syntax:  "[pattern:pattern]",
				Summary: "CHANNELS for shard channels", Cost: spec.AllNodes,
				Differs: "sorted; of all nodes, or in the cluster view of this node",
			},
			Run: pubsubChannels(broadcast.ShardChannels),
		},
	}
}
