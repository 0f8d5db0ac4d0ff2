// Package node assembles one dynaring node: it builds the components (open.go), runs them and stops
// them in reverse order (run.go), dispatches the requests of peers (peers.go), and presents the node
// to the RESP server (cluster.go).
//
// The data path is in the top-level packages. What concerns the node as a whole is below this one:
//
//	config, ports, certs   settings, listeners, TLS between nodes
//	mesh                   the other members: who is up, and requests to all of them
//	identity               identity fencing and the startup check
//	membership, upgrade    membership operations, and the version gate
//	scriptsync, clocksync  replication of the script store, and the cluster time
//	clusterconfig          the settings that have one value for the whole cluster
//	background             the anti-entropy workers
//	slottable              the Redis Cluster slot table
//	health, httpapi        liveness and readiness, and the HTTP port
//	console                the web console on the HTTP port
//	status, explain        DCLUSTER STATUS and DEXPLAIN
//	metrics                Prometheus metrics and INFO
//
// The package must only wire: whatever decides something belongs to a component. Time, disk and
// network come in through [Deps], so that the same assembly runs in the binary and in a simulation.
package node
