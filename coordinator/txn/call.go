package txn

import (
	"bytes"
	"context"
	"time"

	"github.com/dynaring/dynaring/coordinator/forward"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/coordinator/txn/locktable"
	"github.com/dynaring/dynaring/ring/outlier"
	"github.com/dynaring/dynaring/ring/peer"
)

// maxLockWait bounds how long a transaction waits for its locks. The transactions ahead of it may
// be large.
const maxLockWait = 20 * time.Second

// Call sends a message to a participant ("" is this node) and waits for the response.
func (p *Participant) Call(node string, m *Message) (a Response, err error) {
	if node == "" {
		return p.handleMessage("", m), nil
	}
	if len(m.Exec.Commands) > 0 {
		return p.callWithCommands(node, m)
	}
	done := make(chan error, 1)
	p.callAsync(node, m, func(answer Response, err error) {
		a = answer
		done <- err
	})
	err = <-done
	return a, err
}

// sendMessage sends an encoded message to another node, and calls done once. A participant may take
// seconds to answer, but one that the failure detector suspects is not waited for. That is safe at any
// step: before the check of its locks a transaction restarts, and afterwards other owners store its writes.
// The same holds for a leader that has resigned. But that node still coordinates commits, and holds their records.
func (p *Participant) sendMessage(node string, m *Message, body []byte, deadline time.Time, done func(peer.Reply)) {
	toLeader := m.Kind != msgBarrier && m.Kind != msgRecover && m.Kind != msgFindRecord
	stop := route.AfterCondition(
		func() bool {
			s := p.router.Status(node)
			return s.IsSuspected() || toLeader && s.Service == outlier.Resigned
		},
		func() { done(peer.Reply{Err: peer.ErrTimeout}) },
	)
	p.peers.Call(node, peer.Foreground, peer.KindTxn, body, deadline, func(r peer.Reply) {
		if stop() {
			done(r)
		}
	})
}

// callAsync sends a message without commands to another node. done must not block.
func (p *Participant) callAsync(node string, m *Message, done func(Response, error)) {
	p.sendMessage(node, m, m.append(nil), time.Now().Add(lockWait+m.Timeout), func(r peer.Reply) {
		if r.Err != nil {
			done(Response{}, r.Err)
		} else {
			done(DecodeResponse(r.Body, &m.Exec))
		}
	})
}

// callWithCommands sends a prepare to another node and waits for the response. How long the
// commands take depends on their keys, which only the participant knows. So after the usual
// timeout it keeps waiting for as long as the participant reports that the prepare is still
// running.
func (p *Participant) callWithCommands(node string, m *Message) (Response, error) {
	all, size := make([]int32, len(m.Exec.Commands)), 0
	for i := range all {
		all[i] = int32(i)
		size += forward.EncodedSize(&m.Exec.Commands[i])
	}
	m.Exec.Unreachable = p.forwarder.UnreachableOwners(nil, &m.Exec, all, node)
	m.Exec.HasEpochs = !p.Leadership.IsNewcomer() // the stamp says what is revoked
	m.Timeout += route.TransferTime(size)
	replies := make(chan peer.Reply, 1)
	p.sendMessage(node, m, m.append(make([]byte, 0, 64+2*len(m.Slots)+size)), time.Now().Add(maxLockWait), func(r peer.Reply) {
		r.Body = bytes.Clone(r.Body) // decoded on the caller's goroutine, so the connection can go on reading
		replies <- r
	})
	usual := lockWait + m.Timeout + route.TransferTime(size)
	timer := time.NewTimer(usual)
	defer timer.Stop()
	for last := false; ; timer.Reset(usual) {
		select {
		case r := <-replies:
			if r.Err != nil {
				return Response{}, r.Err
			}
			return DecodeResponse(r.Body, &m.Exec)
		case <-timer.C:
		}
		if last || p.router.Status(node).Contact != route.Up {
			return Response{}, peer.ErrTimeout
		}
		a, err := p.Call(node, &Message{ID: m.ID, Kind: MsgContinue, Timeout: m.Timeout})
		if err != nil && len(replies) == 0 {
			return Response{}, err
		}
		last = a.State != locktable.Waiting // the response is on its way, or lost
	}
}

// redeliver sends a commit or an abort again until its leader answers, so that a cut link keeps no slot locked. One more
// try is not enough: a link that is cut in one direction can seem to be up when an old answer arrives. It gives up on a
// leader that is absent.
func (p *Participant) redeliver(node string, m *Message) locktable.State {
	for began := time.Now(); time.Since(began) < LockTTL && !p.Leadership.IsAbsent(node); time.Sleep(route.PollInterval) {
		if !p.peers.Up(node) {
			continue
		}
		m.stamp = p.stampFor(node)
		r, err := p.Call(node, m)
		if err == nil {
			return r.State
		}
		if !route.MayBeCutOff(err) {
			break
		}
	}
	return locktable.Lost
}

// broadcast sends a message to all reachable members, this node included, and
// passes their responses to take for as long as take returns true.
func (p *Participant) broadcast(m *Message, take func(Response) bool) {
	r := p.router.Ring()
	if r == nil {
		return
	}
	var nodes []string
	for _, member := range r.Members() {
		node := p.router.PeerName(member.Name)
		if p.router.Status(node).IsReachable() {
			nodes = append(nodes, node)
		}
	}
	p.callAll(nodes, func(node string) (Response, error) {
		own := *m
		return p.Call(node, &own)
	}, func(_ string, a Response, err error) bool { return err != nil || take(a) })
}

// callAll calls nodes concurrently, and passes each outcome to take for as long as take returns
// true. It does not wait for a node that goes down: that one's outcome is peer.ErrUnreachable.
func (p *Participant) callAll(nodes []string, call func(node string) (Response, error), take func(node string, a Response, err error) bool) {
	quorum.Gather(context.Background(), quorum.Round[Response]{
		Nodes: nodes, Up: p.peers.Up,
		Ask: func(i int, done func(Response, error)) {
			go func() { done(call(nodes[i])) }()
		},
		Answer: func(i int, a Response, err error) bool { return !take(nodes[i], a, err) },
	})
}
