// Package pace limits the rate of background work (anti-entropy, hinted handoff, rebalancing,
// scrubbing, tombstone collection), so that it yields to client requests.
//
// It must never delay a client request, or stop background work altogether.
package pace
