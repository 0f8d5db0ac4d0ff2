package resp

import (
	"sync"

	"github.com/dynaring/dynaring/coordinator/plan"
)

// This file keeps the messages of a join in their place among its writes (invariant: pipeline order). A message that other
// commands follow is published at the commit point. No client can see a later write before then, and a subscriber that reads
// an earlier write waits for the commit. The other messages are published after the commit.

// messages are the steps of an attempt that publish.
type messages struct {
	all       []starter
	overtaken int // how many of all have a later command
}

// add returns a stepAfterCalls that may also be started before it is answered.
func (m *messages) add(st step) step {
	start := st.value.(starter)
	once := starter(sync.OnceValue(func() func() any { return sync.OnceValue(start()) }))
	st.value, m.all = once, append(m.all, once)
	return st
}

func (m *messages) noteLaterCommand() { m.overtaken = len(m.all) }

// startOvertaken is [txn.Options.OnDecided].
func (m *messages) startOvertaken() (wait func()) {
	for _, start := range m.all[:m.overtaken] {
		start()
	}
	return func() {
		for _, start := range m.all[:m.overtaken] {
			start()()
		}
	}
}

// mustPublishNow reports whether an attempt has to end with a script's message, which cannot wait for later commands.
func (j *join) mustPublishNow() bool {
	return len(j.messages.all) > 0 && j.plan.Order == plan.Strict && !j.publishesEarly
}
