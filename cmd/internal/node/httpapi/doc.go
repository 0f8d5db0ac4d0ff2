// Package httpapi serves a node's HTTP port:
//
//	/metrics       Prometheus metrics
//	/health        liveness: 503 only if the disk has failed, as only then a restart helps
//	/ready         readiness: 200 while the node can serve every key, or waits for the
//	               first start of other nodes; else 503 with the reason
//	/debug/pprof/  Go's profiles
//
// It must never serve keys or change anything: the port has no authentication.
package httpapi
