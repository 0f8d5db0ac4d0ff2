package leadership

import (
	"slices"
	"testing"

	"github.com/dynaring/dynaring/storage/testenv"
)

// This file has the scenarios of the model. Unless one says otherwise, A leads both slots at first.

// In a join, D is first a member, then an owner in a joint quorum, and then replaces an owner. A leave is the reverse.
var (
	threeNodes = []testRing{ringOf("ABC", "ABC")}
	fourNodes  = []testRing{ringOf("ABCD", "ABC", "ABD")}
	fiveNodes  = []testRing{ringOf("ABCDE", "ABC", "ADE")}
	join       = []testRing{
		ringOf("ABC", "ABC"),
		ringOf("ABCD", "ABC"),
		ringOf("ABCD", "ABC+ABD", "ABC+BCD"),
		ringOf("ABCD", "ABD", "BCD"),
	}
	leave = []testRing{
		ringOf("ABCD", "ABD", "BCD"),
		ringOf("ABCD", "ABD+ABC", "BCD+ABC"),
		ringOf("ABCD", "ABC"),
		ringOf("ABC", "ABC"),
	}
)

var (
	noFault fault
	// With one switch, the fault is in force at first, and may end at any time.
	healing    = mishaps{switches: 1}
	restarting = mishaps{switches: 1, restarts: 1}
)

// modelCase is a scenario, and what its search has to meet.
type modelCase struct {
	name  string
	level func(testing.TB) // skips the test unless its level runs
	scenario
	deviations int
	floors     verdicts
}

func short(testing.TB) {}

var medium, long = testenv.Medium, testenv.Long

// Most of these are coarse, and say so in their names: see [scenario].
var exhaustiveCases = []modelCase{
	{
		name: "handover", level: short,
		scenario: newScenario(threeNodes, noFault, at("B"), at("C")).withRetry(),
		floors:   verdicts{bothDecided: 4},
	},
	{
		name: "three_claims", level: short,
		scenario: newScenario(threeNodes, noFault, at("A"), at("B"), at("C")),
		floors:   verdicts{bothDecided: 200},
	},
	{
		name: "handover_after_commit", level: short,
		scenario: newScenario(threeNodes, noFault, commit(withRecord, "C", "A"), at("B")).withRetry(),
		floors:   verdicts{bothDecided: 10},
	},
	{
		name: "former_owner_coarse", level: short,
		scenario: newScenario(join[2:], noFault, at("C"), at("A")).ledBy("C").coarsely().
			after(newRing("A"), newRing("B"), newRing("D")),
		floors: verdicts{bothDecided: 10},
	},
	{
		name: "cut_link_coarse", level: short,
		scenario: newScenario(threeNodes, cut("AB"), at("A"), at("B")).withRetry().coarsely(),
		floors:   verdicts{bothDecided: 10, relayed: 100},
	},
	{
		name: "cut_from_coordinator_coarse", level: short,
		scenario: newScenario(threeNodes, cut("AB"), commit(withRecord, "B", "A"), at("C")).coarsely(),
		floors:   verdicts{bothDecided: 40, lostLock: 90},
	},
	{
		name: "lost_lock_coarse", level: short,
		scenario: newScenario(threeNodes, cut("AB"), commit(withRecord, "B", "A"), at("A")).coarsely().
			after(begun(1)),
		floors: verdicts{bothDecided: 6, lostLock: 20},
	},
	{
		name: "cut_from_owners_coarse", level: short,
		scenario: newScenario(fiveNodes, cut("AB", "AC"), at("A"), at("B")).coarsely(),
		floors:   verdicts{bothDecided: 3},
	},
	{
		name: "put_beside_new_lease", level: short,
		scenario: newScenario(threeNodes, noFault, put("B"), at("A")).with(mishaps{leases: 2}),
		floors:   verdicts{usedLease: 1, releasedHolder: 1, sawPut: 1},
	},
	{
		name: "handover_of_lease", level: short,
		scenario: newScenario(threeNodes, noFault, at("B"), at("A")).withLease().with(mishaps{leases: 1}).withRetry(),
		floors:   verdicts{usedLease: 1, bothDecided: 1},
	},
	{
		name: "put_beside_cut_link_coarse", level: short,
		scenario: newScenario(threeNodes, cut("AB"), put("B"), at("A")).withLease().withRetry().coarsely(),
		floors:   verdicts{usedLease: 1, sawPut: 1, relayed: 1},
	},
	{
		name: "holder_fails_coarse", level: medium,
		scenario: newScenario(threeNodes, failing("A"), put("B"), at("A")).withLease().coarsely(),
		floors:   verdicts{usedLease: 1, sawPut: 1, revokedHolder: 1, foundMissed: 1},
	},
	{
		name: "leader_fails_coarse", level: medium,
		scenario: newScenario(threeNodes, failing("A"), at("A"), at("B")).coarsely(),
		floors:   verdicts{bothDecided: 10, tookOver: 50, confirmed: 300, foundMissed: 20000},
	},
	{
		name: "cut_link", level: long,
		scenario: newScenario(threeNodes, cut("AB"), at("A"), at("B")).withRetry(),
		floors:   verdicts{bothDecided: 700, relayed: 10000},
	},
	{
		name: "cut_from_owners_retry_coarse", level: long,
		scenario: newScenario(fourNodes, cut("AB", "AC"), at("A"), at("B")).withRetry().coarsely(),
		floors:   verdicts{bothDecided: 400, relayed: 50000},
	},
	{
		name: "leader_restarts_coarse", level: long,
		scenario: newScenario(threeNodes, failing("A"), at("A"), at("B")).coarsely().with(mishaps{restarts: 1}),
		floors:   verdicts{bothDecided: 40, tookOver: 400, restarted: 10000},
	},
	{
		name: "lock_holder_fails_coarse", level: long,
		scenario: newScenario(threeNodes, failing("A"), commit(withRecord, "C", "A"), at("B")).coarsely(),
		floors:   verdicts{bothDecided: 100, tookOver: 100, lostLock: 6000},
	},
	{
		name: "lock_holder_fails_without_record_coarse", level: long,
		scenario: newScenario(threeNodes, failing("A"), commit(withoutRecord, "C", "A"), at("B")).coarsely(),
		floors:   verdicts{bothDecided: 100, tookOver: 200, foundMissed: 1000},
	},
	{
		name: "leader_fails_in_commit_coarse", level: long,
		scenario: newScenario(threeNodes, failing("A"), commit(withRecord, "A", "A"), at("B")).coarsely(),
		floors:   verdicts{bothDecided: 700, tookOver: 100, refusedRecord: 2000},
	},
	{
		name: "coordinator_fails_coarse", level: long,
		scenario: newScenario(threeNodes, failing("C"), commit(withRecord, "C", "A"), at("A")).coarsely(),
		floors:   verdicts{bothDecided: 400, tookOver: 60, refusedRecord: 1000},
	},
	{
		name: "join_coarse", level: long,
		scenario: newScenario(join, noFault, at("C"), at("D")).coarsely(),
		floors:   verdicts{bothDecided: 300},
	},
	{
		name: "leave_coarse", level: long,
		scenario: newScenario(leave, noFault, at("C"), at("D")).coarsely(),
		floors:   verdicts{bothDecided: 300},
	},
}

// The long level gives each of these one more deviation.
var boundedCases = []modelCase{
	{
		name: "leader_fails", level: short, deviations: 2,
		scenario: newScenario(threeNodes, failing("A"), at("A"), at("B")).with(healing),
		floors:   verdicts{bothDecided: 10, tookOver: 5, confirmed: 1, foundMissed: 6},
	},
	{
		name: "woken_leader_updates", level: short, deviations: 2,
		scenario: newScenario(threeNodes, failing("A"), at("B"), at("A")).with(healing).withRetry(),
		floors:   verdicts{bothDecided: 20, tookOver: 10},
	},
	{
		name: "leader_fails_in_commit", level: short, deviations: 2,
		scenario: newScenario(threeNodes, failing("A"), commit(withRecord, "A", "A"), at("B")).with(healing).
			after(begun(1)),
		floors: verdicts{bothDecided: 5, tookOver: 6, refusedRecord: 60, recovered: 3},
	},
	{
		name: "read_at_absent_node", level: short, deviations: 2,
		scenario: newScenario(threeNodes, failing("C"), commit(withoutRecord, "C", "A"), at("B")).with(healing).
			after(begun(1), committing(1), unlocked(1)),
		floors: verdicts{tookOver: 6, foundMissed: 20},
	},
	{
		name: "lock_holder_restarts", level: short, deviations: 2,
		scenario: newScenario(threeNodes, failing("A"), commit(withRecord, "C", "A"), at("B")).with(restarting).
			after(begun(1)),
		floors: verdicts{bothDecided: 10, tookOver: 8, restarted: 100},
	},
	{
		name: "cut_from_owners", level: short, deviations: 2,
		scenario: newScenario(fourNodes, cut("AB", "AC"), at("A"), at("B")).with(healing).withRetry(),
		floors:   verdicts{bothDecided: 20, relayed: 30},
	},
	{
		name: "partition", level: short, deviations: 1,
		scenario: newScenario(fourNodes, partition("AB", "CD"), at("A"), at("C")).with(healing),
		floors:   verdicts{bothLed: 3, tookOver: 7},
	},
	{
		name: "fallback_coordinators", level: short, deviations: 1,
		scenario: newScenario(fiveNodes, noFault, at("D"), at("E"), at("D")),
		floors:   verdicts{bothDecided: 60},
	},
	{
		name: "holder_fails_in_commit", level: short, deviations: 2,
		scenario: newScenario(threeNodes, failing("A"), put("B"), commit(withRecord, "C", "A")).withLease().with(healing).withRetry(),
		floors:   verdicts{usedLease: 1, sawPut: 1, revokedHolder: 1},
	},
	{
		name: "holder_fails_in_own_commit", level: short, deviations: 2,
		scenario: newScenario(threeNodes, failing("A"), put("B"), commit(withoutRecord, "A", "A")).withLease().with(healing).withRetry(),
		floors:   verdicts{usedLease: 1, sawPut: 1, revokedHolder: 1},
	},
	{
		name: "promiser_restarts", level: short, deviations: 2,
		scenario: newScenario(threeNodes, failing("B"), put("B"), at("A")).withLease().with(restarting),
		floors:   verdicts{usedLease: 1, sawPut: 1, restarted: 1},
	},
	{
		name: "put_at_new_owner", level: short, deviations: 2,
		scenario: newScenario(leave[:2], noFault, put("C"), at("A")).withLease().after(newRing("C")),
		floors:   verdicts{releasedHolder: 1, sawPut: 1},
	},
	{
		name: "put_at_former_owner", level: medium, deviations: 4,
		scenario: newScenario(join[2:], noFault, put("C"), at("A"), at("A")).with(mishaps{leases: 1, recalls: 2}).
			after(newRing("A"), newRing("B"), newRing("D")),
		floors: verdicts{usedLease: 1, sawPut: 1},
	},
	{
		name: "unheard_epoch", level: medium, deviations: 2,
		scenario: newScenario(fourNodes, failing("D"), commit(withRecord, "D", "A"), at("B")).with(healing).
			after(newEpoch("D"), begun(1), committing(1)),
		floors: verdicts{bothDecided: 90, refusedRecord: 400},
	},
	{
		name: "lock_holder_fails", level: medium, deviations: 3,
		scenario: newScenario(threeNodes, failing("A"), commit(withoutRecord, "C", "A"), at("B")).with(healing).
			after(begun(1)),
		floors: verdicts{bothDecided: 50, tookOver: 40, foundMissed: 8},
	},
	{
		name: "restarted_leader_updates", level: medium, deviations: 3,
		scenario: newScenario(threeNodes, failing("A"), commit(withRecord, "C", "A"), at("A")).with(restarting).withRetry().
			after(begun(1)),
		floors: verdicts{bothDecided: 60, restarted: 200},
	},
	{
		name: "coordinator_fails", level: medium, deviations: 3,
		scenario: newScenario(threeNodes, failing("C"), commit(withoutRecord, "C", "A"), at("B")).with(healing).
			after(begun(1)),
		floors: verdicts{bothDecided: 20, tookOver: 20, foundMissed: 70},
	},
	{
		name: "coordinator_restarts", level: medium, deviations: 3,
		scenario: newScenario(threeNodes, failing("C"), commit(withRecord, "C", "A"), at("B")).with(restarting).
			after(newEpoch("C"), begun(1), committing(1)),
		floors: verdicts{bothDecided: 400, restarted: 1000, refusedRecord: 1000},
	},
	{
		name: "flapping_link", level: medium, deviations: 3,
		scenario: newScenario(threeNodes, cut("AB"), at("B"), at("A"), at("B")).with(mishaps{switches: 5}).withRetry(),
		floors:   verdicts{bothDecided: 5000, relayed: 1000},
	},
	{
		name: "flapping_leader", level: medium, deviations: 2,
		scenario: newScenario(threeNodes, failing("A"), at("B"), at("A"), at("C")).with(mishaps{switches: 3}).withRetry(),
		floors:   verdicts{bothDecided: 1000, tookOver: 100},
	},
	{
		name: "cut_from_owners_of_five", level: medium, deviations: 2,
		scenario: newScenario(fiveNodes, cut("AB", "AC"), commit(withRecord, "A", "C"), at("B")).with(healing).withRetry(),
		floors:   verdicts{bothDecided: 40, relayed: 200},
	},
	{
		name: "leader_fails_in_join", level: medium, deviations: 2,
		scenario: newScenario(join[1:3], failing("A"), at("A"), at("D")).with(healing).
			after(begun(1)),
		floors: verdicts{bothDecided: 20, tookOver: 10},
	},
	{
		name: "leaver_fails", level: medium, deviations: 2,
		scenario: newScenario(leave[1:3], failing("D"), at("D"), at("C")).with(healing),
		floors:   verdicts{bothDecided: 40, tookOver: 20},
	},
	{
		name: "new_owner", level: medium, deviations: 3,
		scenario: newScenario(join[1:3], noFault, at("D"), at("C")).withRetry().
			after(newRing("D")),
		floors: verdicts{bothDecided: 30},
	},
	{
		name: "leader_fails_before_join", level: medium, deviations: 2,
		scenario: newScenario(join[:2], failing("A"), commit(withRecord, "A", "A"), at("B")).with(healing).
			after(begun(1)),
		floors: verdicts{bothDecided: 7, tookOver: 10},
	},
	{
		name: "leader_fails_without_record", level: medium, deviations: 2,
		scenario: newScenario(threeNodes, failing("A"), commit(withoutRecord, "A", "A"), at("B")).with(healing).
			after(begun(1), committing(1)),
		floors: verdicts{bothDecided: 10, tookOver: 10, foundMissed: 50},
	},
	{
		name: "leader_fails_deeply", level: long, deviations: 5,
		scenario: newScenario(threeNodes, failing("A"), at("A"), at("B")).with(healing),
		floors:   verdicts{bothDecided: 400, tookOver: 40, confirmed: 400, foundMissed: 4000},
	},
}

// Each of these drops an assumption, and has to end in a conflict.
var assumptionCases = []modelCase{
	{
		name: "joining_coordinator", deviations: 1,
		scenario: newScenario(join[:2], failing("A"), commit(withRecord, "D", "A"), at("B")).with(healing).
			without(assumptions{commitsAmongKnownMembers: true}).after(newRing("D"), begun(1)),
	},
	{
		name: "leaving_coordinator", deviations: 1,
		scenario: newScenario(leave[2:], failing("A"), commit(withRecord, "D", "A"), at("B")).with(healing).
			without(assumptions{commitsAmongKnownMembers: true}).after(begun(1), newRing("B")),
	},
	{
		name: "record_at_joining_node", deviations: 2,
		scenario: newScenario(join[:2], failing("A"), commit(withRecord, "A", "A"), at("B")).with(healing).
			without(assumptions{commitsAmongKnownMembers: true}).after(begun(1)),
	},
	{
		name: "read_at_absent_node", deviations: 1,
		scenario: newScenario(threeNodes, failing("C"), commit(withoutRecord, "C", "A"), at("B")).with(healing).
			without(assumptions{readsNameRevocations: true}).after(begun(1), committing(1), unlocked(1)),
	},
	{
		name: "put_without_release", deviations: 2,
		scenario: newScenario(threeNodes, noFault, put("B"), at("A")).withLease().without(assumptions{putsEndLeases: true}),
	},
	{
		name: "put_without_mark", deviations: 2,
		scenario: newScenario(threeNodes, failing("A"), put("B"), at("A")).withLease().with(healing).without(assumptions{putsMarkSlots: true}),
	},
}

// These are the numbers of walks in each case.
const mediumWalks, longWalks = 200, 4000

var walkCases = []struct {
	name   string
	rings  []testRing
	fault  fault
	floors verdicts
}{
	{"three_nodes", threeNodes, failing("A"), verdicts{bothDecided: 900, tookOver: 30, foundMissed: 1, restarted: 30}},
	{"owner_of_four", fourNodes, failing("A"), verdicts{bothDecided: 1000, tookOver: 30, restarted: 30}},
	{"fallback_of_four", fourNodes, failing("D"), verdicts{bothDecided: 1000, tookOver: 10, lostLock: 10}},
	{"five_nodes", fiveNodes, failing("A"), verdicts{bothDecided: 1000, tookOver: 20}},
	{"cut_link", threeNodes, cut("AB"), verdicts{bothDecided: 1000, relayed: 300, lostLock: 8}},
	{"cut_from_owners", fiveNodes, cut("AB", "AC"), verdicts{bothDecided: 2000, relayed: 600}},
	{"partition", fourNodes, partition("AB", "CD"), verdicts{bothLed: 40, tookOver: 90}},
	{"join", join, failing("A"), verdicts{bothDecided: 1000, tookOver: 30, recalled: 50}},
	{"joiner_fails", join, failing("D"), verdicts{bothDecided: 1000, tookOver: 10, recalled: 60}},
	{"join_beside_cut", join, cut("AB"), verdicts{bothDecided: 2000, relayed: 600, recalled: 60}},
	{"leave", leave, failing("A"), verdicts{bothDecided: 700, tookOver: 30, recalled: 40}},
	{"leaver_fails", leave, failing("D"), verdicts{bothDecided: 1000, tookOver: 30, recalled: 40}},
}

// newScenario returns a scenario in which each update has one try.
func newScenario(rings []testRing, f fault, plans ...plan) scenario {
	return scenario{rings: rings, fault: f, plans: plans, leader: "A", tries: 1}
}

func (s scenario) with(m mishaps) scenario {
	s.mishaps = m
	return s
}

func (s scenario) ledBy(leader string) scenario {
	s.leader = leader
	return s
}

func (s scenario) withLease() scenario {
	s.leased = true
	return s
}

func (s scenario) withRetry() scenario {
	s.tries = 2
	return s
}

func (s scenario) coarsely() scenario {
	s.coarse = true
	return s
}

func (s scenario) without(a assumptions) scenario {
	s.dropped = a
	return s
}

// after returns a scenario that begins with some more moves, which then cost no deviation.
func (s scenario) after(moves ...move) scenario {
	s.prelude = slices.Concat(s.prelude, moves)
	return s
}

// The functions below are the moves with which scenarios begin.

func begun(id updateID) move      { return move{do: (*world).start, update: id} }
func committing(id updateID) move { return move{do: (*world).checkLock, update: id} }
func unlocked(id updateID) move   { return move{do: (*world).commitAtLeader, update: id} }
func newEpoch(node string) move   { return move{do: (*world).endEpoch, node: idOf(node)} }
func newRing(node string) move    { return move{do: (*world).learnRing, node: idOf(node)} }
