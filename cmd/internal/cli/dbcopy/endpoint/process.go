package endpoint

import "context"

// Process is a Redis server from one start to its end. Only its run ID tells of a restart: a
// server that loads an old snapshot keeps its replication ID as the former one, and its node ID.
type Process struct {
	Addr   string `json:"addr"`
	NodeID string `json:"node_id,omitempty"`
	RunID  string `json:"run_id"`
}

// Processes returns the process that has answered INFO for the shard and, for a replica, those of
// the masters above it, whose losses become the replica's.
func (s Shard) Processes(ctx context.Context, info Info) ([]Process, error) {
	var upstream Upstream
	defer upstream.Close()
	chain, err := upstream.Trace(ctx, Server{s.Target, info})
	if err != nil {
		return nil, err
	}
	processes := []Process{{Addr: s.Addr(), NodeID: s.NodeID, RunID: info["run_id"]}}
	for _, master := range chain[1:] {
		processes = append(processes, Process{Addr: master.Addr(), RunID: master.Info["run_id"]})
	}
	return processes, nil
}

// IsSameServer reports whether both have one address, or are one node of a cluster.
func (p Process) IsSameServer(other Process) bool {
	return p.Addr == other.Addr || p.NodeID != "" && p.NodeID == other.NodeID
}

// Processes returns those of all shards; none for dynaring, whose data outlasts a node's restart.
func (e Endpoint) Processes(ctx context.Context) (processes []Process, err error) {
	if e.Product == Dynaring {
		return nil, nil
	}
	shards, err := e.Shards(ctx)
	if err != nil {
		return nil, err
	}
	for _, shard := range shards {
		client := shard.Client(ReplyTimeout)
		text, err := client.Info(ctx).Result()
		client.Close()
		if err != nil {
			return nil, err
		}
		found, err := shard.Processes(ctx, ParseInfo(text))
		if err != nil {
			return nil, err
		}
		processes = append(processes, found...)
	}
	return processes, nil
}
