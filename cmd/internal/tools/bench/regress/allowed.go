package regress

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"

	"github.com/dynaring/dynaring/cmd/internal/tools/bench/system"
	"github.com/dynaring/dynaring/ring"
)

// unorderedRelease is the last release in which a pipeline's commands on different slots ran side by side by default, and in which a
// leader stored a write before any other node had admitted it.
const unorderedRelease = "0.14."

// What a write may cost beside that release: for the measured clients, and for their rivals.
var (
	// With a network, it takes two round trips instead of one.
	admissionOfClients = allowance{"median ms": 2.5, "mean ms": 2.5}
	admissionOfRivals  = allowance{"rivals' mean ms": 2.5}
	// A pipeline across slots takes three.
	orderOfClients = allowance{"messages": 2, "CPU ms": 2, "median ms": 3, "mean ms": 3, "slowest ms": 3}
	orderOfRivals  = allowance{"rivals' mean ms": 3}
	// A PUBLISH among its writes waits for the commit record, and for the copies of the followers.
	orderOfMessages = allowance{"CPU ms": 2.5, "median ms": 5, "mean ms": 5}
)

// releaseOf returns the release of a commit or a program. A program that was built from a commit does not tell.
func releaseOf(name string) string {
	if source, err := exec.Command("git", "show", name+":cmd/dynaring/VERSION").Output(); err == nil {
		return strings.TrimSpace(string(source))
	}
	return system.VersionOf(name, "version")
}

// grantAllowances sets what each step may cost beside a release.
func (s scenario) grantAllowances(release string) {
	if !strings.HasPrefix(release, unorderedRelease) {
		return
	}
	for i := range s.steps {
		step := &s.steps[i]
		step.allowed = allowance{}
		grant := func(a allowance, clients []client, needsIt func(shape) bool) {
			if slices.ContainsFunc(clients, func(c client) bool { return needsIt(c.shape()) }) {
				maps.Copy(step.allowed, a)
			}
		}
		isAdmitted := func(of shape) bool { return of.writes && s.roundTrip > 0 }
		grant(admissionOfClients, step.clients, isAdmitted)
		grant(admissionOfRivals, step.rivals, isAdmitted)
		grant(orderOfClients, step.clients, shape.isOrdered)
		grant(orderOfRivals, step.rivals, shape.isOrdered)
		grant(orderOfMessages, step.clients, func(of shape) bool { return of.isOrdered() && of.publishes })
	}
}

// title is the step's name in the report, which marks each allowance.
func (s step) title() string {
	if len(s.allowed) > 0 {
		return s.name + " (may cost more)"
	}
	return s.name
}

// shape is what a client sends at once. A transaction is one request, and a command counts with its first key.
type shape struct {
	requests, slots   int
	writes, publishes bool
}

func (s shape) isOrdered() bool { return s.requests > 1 && s.slots > 1 && s.writes }

func (c client) shape() (s shape) {
	inMulti, slots := false, map[uint16]bool{}
	for _, args := range expand(c.request, 0, rand.New(rand.NewPCG(1, 1))) {
		if !inMulti {
			s.requests++
		}
		keyAt := 1
		switch args[0] {
		case "MULTI", "EXEC":
			inMulti = args[0] == "MULTI"
			continue
		case "PING", "SUBSCRIBE", "UNSUBSCRIBE":
			continue
		case "PUBLISH":
			s.publishes = true
			continue
		case "GET", "MGET", "SINTER":
		case "EVAL", "EVALSHA":
			keyAt, s.writes = 3, true
		default:
			s.writes = true
		}
		slots[ring.Slot(fmt.Append(nil, args[keyAt]))] = true
	}
	s.slots = len(slots)
	return s
}
