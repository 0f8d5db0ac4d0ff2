// Package broadcast encodes the messages that one node's Redis server sends to others:
// published messages, questions about subscriptions, requests about scripts and clients, and notices of a stop.
//
// A message is one byte, the [Op], followed by parts. A part is its length as an unsigned varint,
// followed by its bytes. An answer has only parts.
//
// Delivery is at most once: a node that cannot be reached, even by a relay, misses the message.
// So the sender of something that must not be lost has to wait for the answers: [AskAll].
package broadcast
