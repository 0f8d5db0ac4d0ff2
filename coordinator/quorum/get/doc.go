// Package get is Dynamo's get (sections 4.5 and 4.6) as a state machine. It asks R replicas for some keys, merges their
// cells, and names the replicas that need a read repair. It knows no leader, lease or lock.
//
//	get.go    which nodes are asked, and what happens when one is slow or fails
//	reply.go  what the answers amount to
//
// A driver calls [Get.Init] and [Get.Start], then [Get.Step] with each answer and [Get.Tick] as time passes. It sends the
// requests that these return. Once the get [Get.IsDone], or the time is over, [Get.Reply] has the outcome of each key.
// Package quorum is that driver, and the transcripts in testdata are another.
//
// The package must never do I/O, block, or read a clock.
package get
