package leadership

import (
	"fmt"
	"slices"
	"strings"
)

// This file puts a run into words, for the transcripts and for the model's counterexamples. What a machine does in
// response to a line is indented below it. The messages of a node to itself are left out.

func (w *world) say(format string, args ...any) {
	if w.trace != nil {
		fmt.Fprintf(w.trace, format+"\n", args...)
	}
}

func (w *world) sayAction(n nodeID, action Action, before *snapshot) {
	if w.trace == nil {
		return
	}
	switch a := action.(type) {
	case Open:
		if len(a.Slots) > 0 {
			w.say("  %v leads %s", n, describeSlots(a.Slots))
		}
	case Drain:
		if w.nodes[n].open&setOf(a.Slots...) != 0 {
			w.say("  %v gives up %s", n, describeSlots(a.Slots))
		}
	case CloseAll:
		if w.nodes[n].open != 0 {
			w.say("  %v gives up all slots", n)
		}
	case Publish:
		w.sayEpochs(n, before.Epochs(), a.Epochs)
	case Verdict:
		if a.Via != "" {
			w.say("  %v reaches %s through %s", n, a.Node, a.Via)
		}
	case Finish:
		if a.ID == leaseID && a.Result != OK {
			w.say("  %v has failed: %v", n, a.Result)
		}
	case TakingOver:
		w.say("  %v takes over from %s", n, a.From)
	}
}

func (w *world) sayEpochs(n nodeID, before, after Epochs) {
	for _, name := range after.Absent {
		if !before.IsAbsent(name) {
			w.say("  %v takes %s for absent", n, name)
		}
	}
	for _, t := range after.allRevoked() {
		if !before.IsRevoked(t.Node, t.Epoch) {
			w.say("  %v revokes epoch %d of %s", n, t.Epoch, t.Node)
		}
	}
	if after.Own != before.Own {
		w.say("  %v begins epoch %d", n, after.Own)
	}
}

func (w *world) sayCall(c *call) {
	if w.trace == nil || c.from == c.to {
		return
	}
	relay := ""
	for via := range c.via.all {
		relay = " via " + via.String()
	}
	if c.stage == sent {
		w.say("%v -> %v%s: %s", c.from, c.to, relay, describeMessage(c.Message))
	} else {
		w.say("%v <- %v%s: %s", c.from, c.to, relay, describeAnswer(c, w.ringAt(c.from)))
	}
}

func describeMessage(m Message) string {
	switch m.Kind {
	case KindRequest, KindRecall:
		return fmt.Sprintf("%v %s, in epoch %d", m.Kind, describeSlots(m.Slots), m.Epoch)
	case KindProber:
		return fmt.Sprintf("%v, call %s", m.Kind, m.Subject)
	case KindConfirm:
		return fmt.Sprintf("%v %s of epoch %d", m.Kind, describeSlots(m.Slots), m.Of)
	}
	text := m.Kind.String()
	if len(m.Absent) > 0 {
		text += ", without " + strings.Join(m.Absent, " and ")
	}
	return text
}

// describeAnswer names only those contenders that the asker's ring does not.
func describeAnswer(c *call, r testRing) string {
	text := describeOutcome(c.Message, *c.answer)
	for _, contender := range c.answer.Contenders {
		if contender.Node != c.To && !slices.Contains(r.Owners(c.Slots[0]), contender.Node) {
			text += ", " + contender.Node + " is a contender"
		}
	}
	return text
}

func describeOutcome(to Message, a Answer) string {
	switch {
	case !a.OK:
		return "refused"
	case to.Kind == KindProber && a.Reaches:
		return to.Subject + " answers"
	case to.Kind == KindProber:
		return to.Subject + " is silent"
	case to.Kind == KindConfirm:
		return "has updated " + describeSlots(a.Slots)
	case len(a.Slots) > 0:
		return "not done with " + describeSlots(a.Slots)
	case to.Kind == KindLease:
		return "promised"
	case to.Kind == KindBarrier, to.Kind == KindRecover, to.Kind == KindRelease:
		return "done"
	case a.Handovers > 0:
		return fmt.Sprintf("granted, after handover %d", a.Handovers)
	}
	return "granted"
}

func (p plan) String() string {
	how := [...]string{"one phase", "without record", "with record", "put"}[p.protocol]
	return fmt.Sprintf("(slot %d at %v, by %v, %s)", p.slot, p.leader, p.coordinator, how)
}

func describeSlots(slots Slots) string { return describeList("slot", slots) }

func describeUpdates(s updateSet) string { return describeList("update", slices.Collect(s.all)) }

func describeList[T any](noun string, list []T) string {
	numbers := strings.Trim(fmt.Sprint(list), "[]")
	switch len(list) {
	case 0:
		return "no " + noun
	case 1:
		return noun + " " + numbers
	}
	return noun + "s " + strings.ReplaceAll(numbers, " ", ", ")
}

// verdict is something that a run has met. A search counts them, to prove that it could have failed.
type verdict string

const (
	states         verdict = "states"
	bothDecided    verdict = "two updates decided"
	bothLed        verdict = "two leaders"
	tookOver       verdict = "failovers"
	relayed        verdict = "relayed messages"
	confirmed      verdict = "confirmed updates"
	foundMissed    verdict = "missed updates"
	lostLock       verdict = "lost locks"
	refusedRecord  verdict = "refused records"
	recovered      verdict = "recovered records"
	restarted      verdict = "restarts"
	recalled       verdict = "recalls"
	usedLease      verdict = "updates under a lease"
	releasedHolder verdict = "released holders"
	revokedHolder  verdict = "revoked holders"
	sawPut         verdict = "updates after a put"
)

type verdicts map[verdict]int

func (w *world) count(v verdict) {
	if w.verdicts != nil {
		w.verdicts[v]++
	}
}
