package resp

import (
	"sync"
	"time"

	"github.com/dynaring/dynaring/coordinator"
	"github.com/dynaring/dynaring/coordinator/waitq"
	"github.com/dynaring/dynaring/ring"
)

// fakeLines are the wait queues of a fake cluster: one leader side and one client side for all
// of its nodes.
type fakeLines struct {
	c      *fakeCluster
	keeper waitq.LeaderSide
	probes coordinator.Probes
	mu     sync.Mutex
	desk   waitq.ClientSide
}

func newFakeLines(c *fakeCluster) *fakeLines {
	l := &fakeLines{c: c}
	l.desk = waitq.ClientSide{Clock: c.clock.Now, Route: func(uint16) string { return "all" }}
	return l
}

func (l *fakeLines) Arrive() waitq.Ticket { return waitq.Ticket{Since: l.c.clock.Now()} }

func (l *fakeLines) Stay(c *waitq.Client, places []int, _ bool) {
	l.do(func() {
		for _, i := range places {
			l.desk.Join(c, i)
		}
	})
}

func (l *fakeLines) Probes() *coordinator.Probes { return &l.probes }

// leaveTakes is how long the leader side does not know that a client has left.
const leaveTakes = time.Millisecond

// Leave tells the leader side a moment later, as over a network.
func (l *fakeLines) Leave(c *waitq.Client, _ bool) <-chan struct{} {
	told := make(chan struct{})
	time.AfterFunc(leaveTakes, func() {
		l.do(func() { l.desk.Leave(c) })
		close(told)
	})
	return told
}

func (l *fakeLines) Pops() *coordinator.Pops { return coordinator.NewPops() }

func (l *fakeLines) Side(uint16) int { return 0 }

func (l *fakeLines) Take(k waitq.Key, t waitq.Ticket, want waitq.Want, n int) (skip, most int) {
	return l.keeper.Take(k, t, want, n)
}

func (l *fakeLines) changed(slot uint16) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.look(l.keeper.SlotChanged(slot))
}

func (l *fakeLines) do(change func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	change()
	for _, letter := range l.desk.TakeUpdates(false) {
		look, _ := l.keeper.ApplyMessage(letter.To, &letter.Message)
		l.look(look)
	}
}

func (l *fakeLines) look(keys []waitq.Key) {
	for _, k := range keys {
		key := keyOf(k.Name)
		key.Slot, key.DB = ring.Slot(key.Key), k.DB
		cell, _ := l.c.nodes[0].Local(key)
		for _, call := range l.keeper.Wakeups(k, waitq.StateOf(cell, l.c.time().UnixMilli())) {
			l.desk.WakeClient(call)
		}
	}
}
