// Package hlc is the hybrid logical clock that stamps writes and messages. Timestamps choose the
// sibling that a plain read returns. They never decide which versions a merge keeps: package vclock does.
//
// A [Clock] must never go back, or give out a timestamp twice, whatever its wall clock does.
package hlc
