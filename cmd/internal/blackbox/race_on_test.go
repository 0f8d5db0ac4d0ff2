//go:build race

package blackbox

// raceEnabled builds the processes under test with the race detector too.
const (
	raceEnabled = true
	raceSlows   = 3 // the factor by which nodes are slower
)
