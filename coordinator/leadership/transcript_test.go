package leadership

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
)

// TestTranscripts replays the files in testdata/transcripts. Their commands are:
//
//	cluster members=ABC owners=ABC [leader=A]     starts the nodes; the leader has both slots, 0 and 1
//	cluster … leader=A lease                      also gives the leader a lease on slot 0
//	update at=A [slot=1] [coordinator=B [record]] begins the next update, in two phases if it has a coordinator
//	put at=B copies=CD                            begins a write to slot 0 without its leader, which some owners store at once
//	claim node=A [slot=1]                         has a node claim a slot without an update, as the youngest claim
//	lease node=A, compare node=A                  has a node ask for promises, and take its lease on slot 0 if it has them all
//	release node=B holder=A [silent]              has a node end its promise, by a revocation if the holder is silent
//	run [hold=1] [steps=2]                        lets all happen that can, except the steps of one update, or only so much
//	run late=(A->B,A<-C:Lease)                    holds up A's messages to B, and C's answers to A's messages of one kind
//	pause node=A, isolate node=A                  has a node fail
//	cut links=(AB,AC), partition sides=(AB,CD)    has links fail
//	heal [lose]                                   ends the fault, and may lose the messages that it has held up
//	restart node=A                                replaces a node's process
//	end-epoch node=A                               has a node end its epoch
//	drop node=A epoch=1                            has a node drop a write of some epoch
//	revoke node=B peer=A epoch=1                   has a node revoke a peer's epoch, as when it settles a request
//	depose node=B peer=A                          has a node revoke the epochs of a peer at all members
//	suspect node=A peer=B                         has a node ask its probers
//	connect node=A peer=B                         gives a node a new connection
//	ring members=ABC owners=ABC nodes=AB          has some nodes learn a ring
//	recall node=A                                 fires a node's timer for outsiders
//	record of=1 at=A                              delivers a commit record that is late
//	status                                        shows each node's epoch and slots
//
// A command with the argument "quiet" prints nothing. No transcript may end in a conflict, except beside a partition.
func TestTranscripts(t *testing.T) {
	t.Parallel()
	datadriven.Walk(t, "testdata/transcripts", func(t *testing.T, path string) {
		var s transcript
		datadriven.RunTest(t, path, s.execute)
		s.checkSnapshots(t)
	})
}

// transcript is the state of one file.
type transcript struct {
	*world
	paused nodeSet
}

// arguments are those of one command.
type arguments struct {
	t *testing.T
	*datadriven.TestData
}

func (a arguments) text(key string) (value string) {
	a.MaybeScanArgs(a.t, key, &value)
	return value
}

func (a arguments) number(key string) (value int) {
	a.MaybeScanArgs(a.t, key, &value)
	return value
}

func (a arguments) list(key string) (values []string) {
	a.MaybeScanArgs(a.t, key, &values)
	return values
}

func (a arguments) node(key string) nodeID { return idOf(a.text(key)) }
func (a arguments) ring() testRing         { return ringOf(a.text("members"), a.list("owners")...) }

func (s *transcript) execute(t *testing.T, d *datadriven.TestData) string {
	args := arguments{t, d}
	if d.Cmd == "cluster" {
		s.world = newWorld(&scenario{rings: []testRing{args.ring()}, leader: args.text("leader"), leased: d.HasArg("lease")}, newSnapshots())
		return ""
	}
	s.trace = new(strings.Builder)
	s.dispatch(args)
	if err := cmp.Or(s.checkExclusion(), s.checkPutsAreSeen()); err != nil && !s.fault.splits {
		d.Fatalf(t, "%v\n%s", err, s.trace)
	}
	if d.HasArg("quiet") {
		return ""
	}
	return s.trace.String()
}

func (s *transcript) dispatch(args arguments) {
	switch args.Cmd {
	case "update":
		s.beginUpdate(args)
	case "put":
		s.beginPut(args)
	case "claim":
		s.step(args.node("node"), Acquire{ID: leaseID, Slots: Slots{uint16(args.number("slot"))}, Since: leaseID})
		s.runLocalWork()
	case "lease":
		s.play(move{do: (*world).requestLease, node: args.node("node")})
	case "compare":
		s.compare(args.node("node"))
	case "release":
		s.endPromise(args)
	case "run":
		s.run(updateID(args.number("hold")), args.list("late"), cmp.Or(args.number("steps"), maxSteps))
	case "pause":
		s.fault, s.down, s.paused = failing(args.text("node")), true, nodesOf(args.text("node"))
	case "isolate":
		s.fault, s.down = failing(args.text("node")), true
	case "cut":
		s.fault, s.down = cut(args.list("links")...), true
	case "partition":
		s.fault, s.down = partition(args.list("sides")[0], args.list("sides")[1]), true
	case "heal":
		s.heal(args.HasArg("lose"))
	case "restart":
		s.left.restarts++
		s.play(move{do: (*world).restart, node: args.node("node")})
	case "end-epoch":
		s.play(move{do: (*world).endEpoch, node: args.node("node")})
	case "drop":
		s.step(args.node("node"), Drop{Epoch(args.number("epoch"))})
	case "revoke":
		s.step(args.node("node"), Revoke{NodeEpoch{args.text("peer"), Epoch(args.number("epoch"))}})
	case "depose":
		s.step(args.node("node"), Depose{ID: leaseID, Node: args.text("peer")})
		s.runLocalWork()
	case "suspect":
		s.play(move{do: (*world).suspect, node: args.node("node"), peer: args.node("peer")})
	case "connect":
		s.play(move{do: (*world).reconnect, node: args.node("node"), peer: args.node("peer")})
	case "ring":
		s.changeRing(args.ring(), nodesOf(args.text("nodes")))
	case "recall":
		s.left.recalls++
		s.play(move{do: (*world).recall, node: args.node("node")})
	case "record":
		s.play(move{do: (*world).storeRecord, peer: args.node("at"), update: updateID(args.number("of"))})
	case "status":
		s.sayStatus()
	default:
		args.Fatalf(args.t, "unknown command %q", args.Cmd)
	}
}

func (s *transcript) beginUpdate(args arguments) {
	p := at(args.text("at"))
	switch {
	case args.HasArg("record"):
		p = commit(withRecord, args.text("coordinator"), args.text("at"))
	case args.HasArg("coordinator"):
		p = commit(withoutRecord, args.text("coordinator"), args.text("at"))
	}
	s.begin(p.inSlot(uint16(args.number("slot"))))
}

func (s *transcript) beginPut(args arguments) {
	s.begin(put(args.text("at")))
	for owner := range nodesOf(args.text("copies")).all {
		s.play(move{do: (*world).storeCopy, peer: owner, update: updateID(len(s.plans))})
	}
}

func (s *transcript) begin(p plan) {
	s.plans = append(s.plans, p)
	s.updates[len(s.plans)-1].triesLeft = fairTries
	s.play(move{do: (*world).start, update: updateID(len(s.plans))})
}

func (s *transcript) compare(n nodeID) {
	if !s.epochs(n).HasPromises(s.ringAt(n).Owners(0)) {
		s.say("%v gets no lease without the promise of %s", n, strings.Join(s.missingPromises(n), " and "))
		return
	}
	s.play(move{do: (*world).compareLeaves, node: n})
}

func (s *transcript) endPromise(args arguments) {
	release := Release{ID: leaseID, Holder: args.text("holder")}
	if args.HasArg("silent") {
		s.step(args.node("node"), RevokeHolder(release))
	} else {
		s.step(args.node("node"), release)
	}
	s.runLocalWork()
}

// run plays the fair moves. Only the command "ring" lets a node learn a ring.
func (s *transcript) run(held updateID, late []string, steps int) {
	mayHappen := func(m move) bool { return !s.paused.has(m.node) && (held == 0 || m.update != held) }
	for range steps {
		var o offers
		s.offerReturns(&o)
		s.offerUpdates(&o)
		s.offerCallsExcept(&o, late)
		s.offerStarts(&o)
		s.offerLateSteps(&o)
		next := slices.IndexFunc(o.fair, mayHappen)
		if next < 0 {
			return
		}
		s.play(o.fair[next])
	}
}

func (s *transcript) offerCallsExcept(o *offers, late []string) {
	var all offers
	s.offerCalls(&all)
	for _, m := range all.fair {
		c := s.calls[m.call]
		link := fmt.Sprint(c.from, map[callStage]string{sent: "->", answered: "<-"}[c.stage], c.to)
		if !slices.Contains(late, link) && !slices.Contains(late, link+":"+c.Kind.String()) {
			o.add(true, m)
		}
	}
}

func (s *transcript) heal(losesMessages bool) {
	s.down, s.paused = false, 0
	if losesMessages {
		s.calls = slices.DeleteFunc(s.calls, func(c call) bool { return c.stage != serving && !s.isAwaited(&c) })
	}
}

func (s *transcript) changeRing(r testRing, nodes nodeSet) {
	if r != s.rings[s.newestRing] {
		s.rings = append(s.rings, r)
		s.play(move{do: (*world).publishRing})
	}
	for n := range (r.members &^ s.all).all {
		s.all |= setOf(n)
		s.boot(n)
	}
	for n := range nodes.all {
		s.play(move{do: (*world).learnRing, node: n})
	}
}

func (s *transcript) sayStatus() {
	for n := range s.all.all {
		s.say("%v is in epoch %d, and leads %s", n, s.epochs(n).Own, describeSlots(slices.Collect(s.nodes[n].open.all)))
	}
}

// checkSnapshots fails if a step has changed a machine other than its own, through something that clone shares.
func (s *transcript) checkSnapshots(t *testing.T) {
	for print, frozen := range s.snapshots.byPrint {
		if fingerprint(frozen.Machine) != print {
			t.Fatalf("a snapshot of %s has changed", frozen.self)
		}
	}
}
