// Package tally counts the votes of one request to a slot's replicas: Dynamo's R and W (section 4.5). The get and the put
// both count with it. joint.go has the joint quorum, which holds while a slot changes owners.
//
// The package must never do I/O, block, or read a clock.
package tally
