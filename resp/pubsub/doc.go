// Package pubsub delivers pushes to the clients that have asked for them. The [Hub] does
// publish/subscribe across the cluster, and publishes keyspace notifications. [Monitors] shows
// commands to the clients that have sent MONITOR.
//
// Delivery is at most once. Nothing is stored, and a publisher never waits for a subscriber.
package pubsub
