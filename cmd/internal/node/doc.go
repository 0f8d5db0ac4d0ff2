// Package node assembles one dynaring node: it builds the components (open.go), runs them and stops
// them in reverse order (run.go), dispatches the requests of peers (peers.go), and presents the node
// to the RESP server (cluster.go).
//
// The data path is in the top-level packages. What concerns the node as a whole is below this one:
//
//	config, ports          settings and listeners
//	certs, peertls         certificates, and TLS between nodes
//	latency                the artificial delay between sites, for trials
//	identity               identity fencing and the startup check
//	membership             membership operations
//	clusterconfig          the settings that have one value for the whole cluster
//	background             the anti-entropy workers
//	slottable              the Redis Cluster slot table
//	health, readiness      this node's liveness and readiness, and those of the others
//	httpapi, console       the HTTP port, and the web console on it
//	status, explain        DCLUSTER STATUS and DEXPLAIN
//	metrics, workload      Prometheus metrics and INFO; the busiest commands and keys
//	nodetest               runs nodes within a test
//
// The package must only wire: whatever decides something belongs to a component. Time, disk and
// network come in through [Deps], so that the same assembly runs in the binary and in a simulation.
package node
