// Package pubsub delivers pushes to the clients that have asked for them. The [Hub] does
// publish/subscribe across the cluster, and publishes keyspace notifications. [Monitors] shows
// commands to the clients that have sent MONITOR.
//
// Each node has a directory of the other members' subscriptions, so that it can count the subscribers
// of a member without waiting for it. The directory never decides who gets a message.
//
// Delivery is at most once. Nothing is stored, and a publisher never waits for a subscriber.
package pubsub
