package commitpoint

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/dynaring/dynaring/storage/testenv"
)

// The model walks at random through a world of real Leaders, Members and Settlements (world_test.go), and checks these properties
// after each step. Every node leads, admits and begins requests. The model has no slots to claim and no values: that the writes
// have one order is for package leadership and the simulation to show. A walk is deterministic, and prints a failure as its steps.
var (
	errTwice      = errors.New("a request has run twice")
	errUnadmitted = errors.New("a write is stored that no member has admitted")
	errOrder      = errors.New("a copy is admitted without one that it follows")
	errForgotten  = errors.New("an admitted copy is neither at W disks nor in its tail")
	errReply      = errors.New("a write has its reply, and is not at W disks")
	errBarrier    = errors.New("a barrier has passed a copy of a revoked epoch")
	errRecord     = errors.New("a commit record is deleted whose copy is not at W disks")
)

const shortWalks, longWalks, stepsOfWalk = 500, 5000, 200

func TestModel(t *testing.T) {
	t.Parallel()
	walks := shortWalks
	if testenv.IsLong() {
		walks = longWalks
	}
	met := map[string]int{}
	if err := walk(walks, noFlaw, met); err != nil {
		t.Fatal(err)
	}
	t.Log(met)
	for _, what := range []string{
		Admit.String(), Revoked.String(), NotNamed.String(), OutOfOrder.String(), "stored", "dropped", "replied", "refused frame",
		"spread", "retired record", "receipt", "repeated", "uncertain", "restart",
	} {
		if met[what] < walks/20 {
			t.Errorf("the walks have met %q only %d times", what, met[what])
		}
	}
}

// flaw is a rule that the nodes of a world break.
type flaw string

const (
	noFlaw          flaw = ""
	namesNodes      flaw = "a request names nodes instead of processes"
	asksOneNode     flaw = "an origin asks only one of the named nodes"
	keepsEpoch      flaw = "a member answers without revoking the epoch"
	skipsSpread     flaw = "a member answers without spreading its tail"
	storesFirst     flaw = "a leader stores without an admission"
	omitsAfter      flaw = "a copy does not name those that it follows"
	claimsAllQuorum flaw = "a leader does not say that it has missed a quorum"
)

// TestModelNeedsItsRules shows that the walks can fail, and what each rule is for.
func TestModelNeedsItsRules(t *testing.T) {
	t.Parallel()
	for flaw, want := range map[flaw][]error{
		namesNodes:      {errTwice},
		asksOneNode:     {errTwice},
		keepsEpoch:      {errTwice, errReply},
		skipsSpread:     {errBarrier},
		storesFirst:     {errUnadmitted},
		omitsAfter:      {errOrder},
		claimsAllQuorum: {errForgotten, errRecord},
	} {
		t.Run(string(flaw), func(t *testing.T) {
			t.Parallel()
			err := walk(longWalks, flaw, map[string]int{})
			for _, one := range want {
				if errors.Is(err, one) {
					return
				}
			}
			t.Errorf("want one of %q, got %v", want, err)
		})
	}
}

func walk(walks int, flaw flaw, met map[string]int) error {
	for seed := range uint64(walks) {
		w := newWorld(rand.New(rand.NewPCG(seed, 0)), flaw, met)
		for range stepsOfWalk {
			w.step()
			if w.check(); w.err != nil {
				return fmt.Errorf("seed %d: %w, after:\n%s", seed, w.err, w.describeSteps())
			}
		}
	}
	return nil
}

func (w *world) require(holds bool, property error, of any) {
	if !holds && w.err == nil {
		w.err = fmt.Errorf("%w: %v", property, of)
	}
}

// check has the properties of a state. Those of a step are required where it happens.
func (w *world) check() {
	for _, c := range w.copies {
		r := c.run
		w.require(len(c.disks) == 0 || c.isAdmitted, errUnadmitted, c)
		if !c.isAdmitted {
			continue
		}
		if r.job.effect == nil {
			r.job.effect = r
		}
		w.require(r.job.effect == r, errTwice, c)
		for _, earlier := range c.follows {
			w.require(earlier.isAdmitted, errOrder, c)
		}
		for _, p := range c.keepers {
			w.require(c.hasQuorum() || !p.isRunning() || p.keeps(c), errForgotten, c)
		}
	}
}
