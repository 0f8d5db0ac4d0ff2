// Package compare measures systems side by side on one machine. The systems take short turns, in
// rounds, so that drift in the machine's speed affects them alike. A figure is the median over the
// rounds, and a ratio is the median of each round's ratio to the first system.
//
// Work that a turn leaves behind, such as lagging replicas and compactions, must never fall into
// another system's turn: the next turn waits for it, and it counts as the turn's processor time.
//
// comparisons.go, requests.go, fastpaths.go, jobs.go and uncached.go say what is compared, turns.go takes the
// turns, and tables.go and ranking.go print the results.
package compare
