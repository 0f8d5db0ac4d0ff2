// Package untagged finds the job queues that lack a hash tag. Their scripts use keys all over the ring, and each call on a key
// of another node is a round trip under the queue's locks.
//
// A [Detector] only tells the operator. It must never change how a script runs, and its memory is fixed.
package untagged
