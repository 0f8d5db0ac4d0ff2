// Package httpapi serves a node's HTTP port:
//
//	/metrics       Prometheus metrics
//	/health        liveness: 503 only if the disk has failed, as only then a restart helps
//	/ready         readiness: 200 while the node can serve every key, or waits for the
//	               first start of other nodes; else 503 with the reason. With ?rollout,
//	               also 503 until the node has caught up after its start
//	/debug/pprof/  Go's profiles
//	/              the console, with all other paths: see package console
//
// A profile needs the permissions of a user, and with --http-auth so do the metrics (access.go).
// /health and /ready answer everybody, but then tell strangers only the status. conn.go bounds the
// connections, and lets TLS and the plain text of probes share the port.
//
// Its own routes must never serve keys or the command line, or change anything: by default most
// have no authentication. Only the console shows keys, and it always checks who asks.
package httpapi
