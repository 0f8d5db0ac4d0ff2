//go:build !race

package blackbox

// raceEnabled builds the processes under test with the race detector too.
const (
	raceEnabled = false
	raceSlows   = 1
)
