package txn

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/forward"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/peer"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
)

// This file keeps the records of transactions that were decided, at W nodes, until all parts are stored. If the node
// that has run a transaction does not get that done, each node that keeps its record does.

const (
	// recordAge is how old a record is when its node brings it to its end.
	recordAge = 3 * time.Second
	// settleWithin bounds how long that node waits.
	settleWithin = 3 * time.Second
	// ForgetEvery is how often a node has the records of its transactions forgotten: their messages travel together.
	ForgetEvery = 20 * time.Millisecond
	// recordTick is how often a node looks for such records.
	recordTick = time.Second
)

// Keeping is a record, and who keeps it.
type Keeping struct {
	p      *Participant
	record *wire.CommitRecord
	need   int
	news   chan struct{} // of one: somebody has answered

	mu    sync.Mutex
	nodes []string // that keep it; "" is this one
	open  int      // that have not answered
	over  bool     // it is to be forgotten
}

// Keepers returns the other nodes that can keep a record, the best first: first those that have just answered. If they
// are too few, it waits for more, but not for long: their messages may only be late.
func (p *Participant) Keepers(answered []string, need int) []string {
	for began := time.Now(); ; time.Sleep(route.PollInterval) {
		v, nodes := p.router.View(), slices.Clone(answered)
		for _, least := range []route.Health{route.Healthy, route.Suspected, route.Degraded} {
			for _, m := range v.Ring.Members() {
				if m.Name != p.router.Self() && p.router.HealthIn(&v, m.Name, nodes) == least {
					nodes = append(nodes, m.Name)
				}
			}
		}
		if len(nodes) >= need-1 || time.Since(began) >= route.ReconnectGrace {
			return nodes
		}
	}
}

// Keep has a record kept by this node and others, and waits until enough have it, or the time is over.
func (p *Participant) Keep(r *wire.CommitRecord, others []string, need int, until time.Time) *Keeping {
	k := &Keeping{p: p, record: r, need: need, news: make(chan struct{}, 1)}
	k.open++
	p.replica.WriteCommitRecord(&replica.CommitRecordBatch{CommitRecord: *r, Own: true, Done: func(err error) { k.answered("", err) }})
	body, more := wire.AppendCommitRecord(nil, r), 0
	for !k.Enough() && time.Now().Before(until) {
		for len(others) > 0 && k.asks(need+more) {
			node := others[0]
			others = others[1:]
			p.peers.Call(node, peer.Foreground, wire.KindCommitRecord, body, until, func(r peer.Reply) { k.answered(node, r.Err) })
		}
		if k.isHopeless(len(others)) {
			break
		}
		if !k.wait(min(route.MaxHedgeDelay, time.Until(until))) { // one more each time that it takes long
			more++
		}
	}
	return k
}

// keepAgain is keep for a record that was left behind: too few nodes may have it.
func (p *Participant) keepAgain(r *wire.CommitRecord) *Keeping {
	need := p.router.WriteQuorum(0, len(p.router.Ring().Members()))
	return p.Keep(r, p.Keepers(nil, need), need, time.Now().Add(p.router.Timeout()+bulkTime(r.Cells)))
}

// bulkTime returns how much longer cells may take to reach another node's disk, if some are very large collections.
func bulkTime(cells []wire.KeyedCell) time.Duration {
	if !replica.AnyStaged(cells) {
		return 0
	}
	return wire.StoreTime(cells)
}

// asks reports whether another node has to be asked, so that n may keep the record.
func (k *Keeping) asks(n int) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(k.nodes)+k.open >= n {
		return false
	}
	k.open++
	return true
}

// isHopeless reports whether too few will keep the record, even if so many more are asked.
func (k *Keeping) isHopeless(more int) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return len(k.nodes)+k.open+more < k.need
}

// wait reports whether an answer comes within some time.
func (k *Keeping) wait(most time.Duration) bool {
	timer := time.NewTimer(most)
	defer timer.Stop()
	select {
	case <-k.news:
		return true
	case <-timer.C:
		return false
	}
}

func (k *Keeping) answered(node string, err error) {
	k.mu.Lock()
	k.open--
	if err == nil {
		k.nodes = append(k.nodes, node)
	}
	late := k.over && err == nil && node != ""
	k.mu.Unlock()
	if late { // only now, so that this does not overtake the record
		k.forgetAt(node)
	}
	select {
	case k.news <- struct{}{}:
	default:
	}
}

func (k *Keeping) Enough() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return len(k.nodes) >= k.need
}

// Forget has all nodes forget the record: its parts are stored. Nobody waits for that.
func (k *Keeping) Forget() {
	k.mu.Lock()
	k.over = true
	nodes := slices.Clone(k.nodes)
	k.mu.Unlock()
	k.p.replica.WriteCommitRecord(&replica.CommitRecordBatch{CommitRecord: wire.CommitRecord{ID: k.record.ID}, Done: func(error) {}})
	for _, node := range nodes {
		if node != "" {
			k.forgetAt(node)
		}
	}
}

func (k *Keeping) forgetAt(node string) {
	nothing := wire.CommitRecord{ID: k.record.ID}
	k.p.peers.Call(node, peer.Foreground, wire.KindCommitRecord, wire.AppendCommitRecord(nil, &nothing), time.Now().Add(k.p.router.Timeout()), func(peer.Reply) {})
}

// Store stores cells that a transaction has written, each at W of its owners, and reports whether they are.
func (p *Participant) Store(ctx context.Context, cells []wire.KeyedCell, w int) bool {
	parts := make([]command.Request, len(cells))
	for i := range cells {
		parts[i] = command.StoreCellRequest(&cells[i])
	}
	return p.Send(ctx, parts, forward.Command{Class: command.Blind, Together: true}, w)
}

// Send has commands carried out that are all like one, but for their words, and reports whether all have answered OK.
func (p *Participant) Send(ctx context.Context, commands []command.Request, like forward.Command, w int) bool {
	groups := map[string][]forward.Command{}
	for _, words := range commands {
		like.Key = wire.Key{Slot: ring.Slot(words.Args[1]), DB: words.DB, Key: words.Args[1]}
		like.Slot, like.DB, like.Args = like.Key.Slot, words.DB, words.Args
		node, err := p.router.Route(like.Slot, like.Class)
		if err != nil {
			return false
		}
		groups[node] = append(groups[node], like)
	}
	for node, some := range groups {
		x := forward.Exec{Proto: command.RESP2, W: w, Commands: some}
		if node == "" {
			p.forwarder.RunLocal(ctx, quorum.Request{Limits: forward.LocalLimits(time.Now(), p.router.Timeout())}, &x)
		} else {
			p.forwarder.Forward(ctx, node, &x)
		}
		if !allOK(&x) {
			return false
		}
	}
	return true
}

// finishOld brings old records to their end, until ctx ends.
func (p *Participant) finishOld(ctx context.Context) {
	tick := time.NewTicker(recordTick)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			p.finish(ctx, recordAge)
		case done := <-p.lending.settles:
			p.finish(ctx, time.Millisecond)
			close(done)
		case <-ctx.Done():
			return
		}
	}
}

// finish brings records to their end that nobody has looked after for so long.
func (p *Participant) finish(ctx context.Context, age time.Duration) {
	for began := time.Now(); p.router.Ring() != nil && ctx.Err() == nil; {
		r, ok, err := p.replica.ClaimStaleCommitRecord(age + time.Since(began)) // not those that it has tried already
		if !ok {
			return
		}
		if err != nil {
			p.log.Error("a transaction's record is given up: other nodes keep it too", "err", err)
			(&Keeping{p: p, record: &r}).Forget()
			continue
		}
		if k := p.keepAgain(&r); k.Enough() && p.Store(ctx, r.Cells, 0) {
			k.Forget()
		}
	}
}

// settle has this node bring the records to their end that were left behind, and waits for that.
func (p *Participant) settle() {
	done, over := make(chan struct{}), time.NewTimer(settleWithin)
	defer over.Stop()
	select {
	case p.lending.settles <- done:
	case <-over.C:
		return
	}
	select {
	case <-done:
	case <-over.C:
	}
}

// Settle has all nodes that can be reached bring the transactions to their end that were left behind, and waits for
// that, but not for long. A node does so before it takes commands, else its clients could see half of one, and when another
// node falls silent, before it leads the slots of that one.
func (p *Participant) Settle() {
	p.askMembers(&Step{Kind: stepSettle}, settleWithin, func(StepAnswer) bool { return false })
}

// recordOf returns what a transaction has written, if this node has its record.
func (p *Participant) recordOf(id wire.TxnID) []wire.KeyedCell {
	r, err := p.replica.CommitRecord(id)
	if err != nil {
		p.log.Error("a transaction's record cannot be read", "err", err)
	}
	return r.Cells
}

// seek returns what a transaction has written, if any node has its record.
func (p *Participant) seek(id wire.TxnID) (cells []wire.KeyedCell) {
	p.askMembers(&Step{ID: id, Kind: stepSeek}, p.router.Timeout(), func(a StepAnswer) bool {
		cells = a.Made
		return len(cells) > 0
	})
	return cells
}

// askMembers has all nodes that can be reached carry out a step, this one included, until take accepts an answer.
func (p *Participant) askMembers(s *Step, within time.Duration, take func(StepAnswer) bool) {
	r := p.router.Ring()
	if r == nil {
		return
	}
	over := time.NewTimer(within)
	defer over.Stop()
	members := r.Members()
	answers, asked := make(chan StepAnswer, len(members)), 0
	for _, m := range members {
		node := p.router.PeerName(m.Name)
		if node != "" && !p.peers.Up(node) {
			continue
		}
		asked++
		own := *s
		go func() {
			a, _ := p.RunStep(node, &own)
			answers <- a
		}()
	}
	for ; asked > 0; asked-- {
		select {
		case a := <-answers:
			if take(a) {
				return
			}
		case <-over.C:
			return
		}
	}
}
