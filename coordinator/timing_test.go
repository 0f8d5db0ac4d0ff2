package coordinator

import "time"

// The periods that cluster tests expect of the coordinator's parts.
const (
	defaultHedgeDelay = 20 * time.Millisecond  // hedge delay of a peer that has not answered yet
	degradedFor       = 500 * time.Millisecond // how long a node is avoided after a failure
	reportDelayEvery  = 50 * time.Millisecond  // between an owner's reports that it is busy
	originWait        = 100 * time.Millisecond // how long a forwarded write waits for its origin's copy
	drainPoll         = 5 * time.Millisecond   // how late Outlast may notice that a write is over
	chunkLease        = 15 * time.Second       // how long an owner keeps a chunked reply that nobody pulls
)
