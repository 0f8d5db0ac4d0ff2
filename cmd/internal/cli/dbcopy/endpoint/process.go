package endpoint

import "context"

// Process is a Redis server from one start to its end. Only its run ID tells of a restart: a
// server that loads an old snapshot keeps its replication ID as the former one, and its node ID.
type Process struct {
	Addr   string `json:"addr"`
	NodeID string `json:"node_id,omitempty"`
	RunID  string `json:"run_id"`
}

// Process returns the process that has answered INFO for the shard.
func (s Shard) Process(info Info) Process {
	return Process{Addr: s.Addr(), NodeID: s.NodeID, RunID: info["run_id"]}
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
		text, err := client.Info(ctx, "server").Result()
		client.Close()
		if err != nil {
			return nil, err
		}
		processes = append(processes, shard.Process(ParseInfo(text)))
	}
	return processes, nil
}
