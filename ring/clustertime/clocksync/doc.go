// Package clocksync samples the clocks of the other members and feeds them to ring/clustertime,
// which derives the cluster time by which keys expire. It warns the operator of clock skew.
//
// It must never set the system clock.
package clocksync
