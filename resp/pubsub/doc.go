// Package pubsub delivers pushes to the clients that have asked for them. The [Hub] does
// publish/subscribe across the cluster, and publishes keyspace notifications. [Monitors] shows
// commands to the clients that have sent MONITOR.
//
// Each node has a directory of the other members' subscriptions, and sends a publication only to the members
// that have a subscriber, or whose subscriptions it does not know. A subscription is confirmed when the site's
// members have it in their directories. A member that is slow, silent or in another site is bypassed instead.
// When it learns of the subscription, it sends from its backlog what it has published meanwhile (invariant:
// no missed publication). The nodes' clocks need not agree for that.
//
// Delivery is at most once, also around a cut link (package mesh).
// Nothing is stored on disk, and a publisher never waits for a subscriber.
package pubsub
