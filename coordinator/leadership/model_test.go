package leadership

import (
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/dynaring/dynaring/storage/testenv"
)

// The model checks the properties of properties_test.go on real machines, in three ways. All are deterministic, and print
// a failure as a transcript. Only the first is a proof, and only of its own scenarios.

// TestModelExhaustive visits all states of small scenarios.
func TestModelExhaustive(t *testing.T) {
	t.Parallel()
	for _, c := range exhaustiveCases {
		t.Run(c.name, func(t *testing.T) {
			c.level(t)
			t.Parallel()
			s := newSearch(&c.scenario, verdicts{})
			if err := s.explore(unbounded); err != nil {
				t.Fatal(err)
			}
			requireVerdicts(t, s.verdicts, c.floors)
		})
	}
}

// TestModelBounded visits the states of larger scenarios that are a few deviations away from the fair run.
func TestModelBounded(t *testing.T) {
	t.Parallel()
	for _, c := range boundedCases {
		t.Run(c.name, func(t *testing.T) {
			c.level(t)
			t.Parallel()
			deviations := c.deviations
			if testenv.IsLong() {
				deviations++
			}
			s := newSearch(&c.scenario, verdicts{})
			if err := s.explore(deviations); err != nil {
				t.Fatal(err)
			}
			requireVerdicts(t, s.verdicts, c.floors)
		})
	}
}

// TestModelWalks draws scenarios with more updates, slots and mishaps, and walks through each at random.
func TestModelWalks(t *testing.T) {
	t.Parallel()
	for _, c := range walkCases {
		t.Run(c.name, func(t *testing.T) {
			testenv.Medium(t)
			t.Parallel()
			walks := mediumWalks
			if testenv.IsLong() {
				walks = longWalks
			}
			counts, cache := verdicts{}, newSnapshots()
			cache.forgets = true
			for seed := range uint64(walks) {
				random := rand.New(rand.NewPCG(seed, 0))
				s := &search{scenario: new(drawScenario(random, c.rings, c.fault)), cache: cache, verdicts: counts}
				if err := s.walk(random); err != nil {
					t.Fatalf("seed %d: %v", seed, err)
				}
			}
			requireVerdicts(t, counts, c.floors)
		})
	}
}

// TestModelNeedsItsAssumptions shows that the machine alone does not exclude these conflicts.
func TestModelNeedsItsAssumptions(t *testing.T) {
	t.Parallel()
	for _, c := range assumptionCases {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			err := newSearch(&c.scenario, verdicts{}).explore(c.deviations)
			if !errors.Is(err, errConflict) && !errors.Is(err, errMissedPut) {
				t.Fatalf("want a conflict, got %v", err)
			}
			t.Log(err)
		})
	}
}

// requireVerdicts fails a search that has not met what it is there for.
func requireVerdicts(t *testing.T, got, floors verdicts) {
	t.Helper()
	t.Log(got)
	for v, floor := range floors {
		if got[v] < floor {
			t.Errorf("only %d %s, want at least %d", got[v], v, floor)
		}
	}
}
