package resp

import (
	"sync"
	"time"

	"github.com/dynaring/dynaring/coordinator"
	"github.com/dynaring/dynaring/coordinator/waitq"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
)

// fakeWaitQueues are the wait queues of a fake cluster: one leader side and one client side for all
// of its nodes.
type fakeWaitQueues struct {
	c          *fakeCluster
	leaderSide waitq.LeaderSide
	probes     coordinator.Probes
	mu         sync.Mutex
	clientSide waitq.ClientSide
}

func newFakeWaitQueues(c *fakeCluster) *fakeWaitQueues {
	l := &fakeWaitQueues{c: c}
	l.clientSide = waitq.ClientSide{Clock: c.clock.Now, Route: func(uint16) string { return "all" }}
	return l
}

func (l *fakeWaitQueues) NewTicket() waitq.Ticket { return waitq.Ticket{Since: l.c.clock.Now()} }

func (l *fakeWaitQueues) Join(c *waitq.Client, places []int, _ bool) {
	l.do(func() {
		for _, i := range places {
			l.clientSide.Join(c, i)
		}
	})
}

func (l *fakeWaitQueues) Hold(c *waitq.Client, place int) {
	l.do(func() { l.clientSide.Hold(c, place) })
}

func (l *fakeWaitQueues) Probes() *coordinator.Probes { return &l.probes }

// leaveDelay is how long the leader side does not know that a client has left.
const leaveDelay = time.Millisecond

// Leave tells the leader side a moment later, as over a network.
func (l *fakeWaitQueues) Leave(c *waitq.Client, _ bool) <-chan struct{} {
	told := make(chan struct{})
	time.AfterFunc(leaveDelay, func() {
		l.do(func() { l.clientSide.Leave(c) })
		close(told)
	})
	return told
}

func (l *fakeWaitQueues) Side(uint16) int { return 0 }

func (l *fakeWaitQueues) Take(k waitq.Key, t waitq.Turn, want waitq.Want, n int) waitq.Share {
	return l.leaderSide.Take(k, t, want, n)
}

func (l *fakeWaitQueues) changed(k wire.Key) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.look(l.leaderSide.KeysChanged(waitq.Key{Slot: k.Slot, DB: k.DB, Name: string(k.Key)}))
}

func (l *fakeWaitQueues) do(change func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	change()
	for _, letter := range l.clientSide.TakeUpdates(false) {
		look, _ := l.leaderSide.ApplyMessage(letter.To, &letter.Message)
		l.look(look)
	}
}

func (l *fakeWaitQueues) look(keys []waitq.Key) {
	for _, k := range keys {
		key := keyOf(k.Name)
		key.Slot, key.DB = ring.Slot(key.Key), k.DB
		cell, _ := l.c.nodes[0].Local(key)
		for _, call := range l.leaderSide.Wakeups(k, waitq.StateOf(cell, l.c.time().UnixMilli())) {
			l.clientSide.WakeClient(call)
		}
	}
}
