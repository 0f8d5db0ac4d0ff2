// Package vclock has the vector clocks of the Dynamo paper (SOSP 2007, section 4.4). An [Actor] numbers
// its writes to a key, a [Dot] names one of them, and a [DotSet] is the writes that somebody has seen.
//
// There is one refinement. The paper's pair (n1,3) stands for all of n1's writes up to the third, whereas
// a DotSet is exact, and can lack the second. So a client that has read one lagging replica can never
// erase a write that it has not seen.
//
// The package is pure. It must never modify a set that it was given, because cells share their sets.
package vclock
