// Package locktable decides which transaction has the turn on which slots of the node that leads them.
//
// A transaction asks for all slots that it needs of one leader at once, and gets them together. Until it gives
// them back, or its time is over, nobody else has one of them. Those who wait get their turn in the order in which
// they came, and nobody is passed over by one who needs fewer slots. A transaction that already has a turn may add
// further slots to it only if nobody has or waits for them: it is told at once, so that no two wait for each other.
//
// The package must never wait, read a clock, or know what the transactions do.
package locktable
