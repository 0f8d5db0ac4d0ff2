package txn

import (
	"bytes"
	"time"

	"github.com/dynaring/dynaring/coordinator/forward"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/coordinator/txn/locktable"
	"github.com/dynaring/dynaring/replica/peer"
	"github.com/dynaring/dynaring/replica/wire"
)

// MaxWait is how long a transaction waits for its turns. Others before it may be large.
const MaxWait = 20 * time.Second

// Call has a node carry out a step, "" is this one, and waits for the answer.
func (p *Participant) Call(node string, s *Message) (a Response, err error) {
	if node == "" {
		return p.handleMessage("", s), nil
	}
	if len(s.Exec.Commands) > 0 {
		return p.callWithCommands(node, s)
	}
	done := make(chan error, 1)
	p.CallAsync(node, s, func(answer Response, err error) {
		a = answer
		done <- err
	})
	err = <-done
	return a, err
}

// CallAsync has another node carry out a step without commands. done must not block.
func (p *Participant) CallAsync(node string, s *Message, done func(Response, error)) {
	p.peers.Call(node, peer.Foreground, wire.KindTxn, s.Append(nil), time.Now().Add(lockWait+s.Timeout), func(r peer.Reply) {
		if r.Err != nil {
			done(Response{}, r.Err)
		} else {
			done(decodeResponse(r.Body, &s.Exec))
		}
	})
}

// callWithCommands has another node carry out a step, and waits for the answer. How long commands take depends on
// their keys, which only the leader knows. So when the usual time is over, it waits for as long as the leader says
// that the step is running.
func (p *Participant) callWithCommands(node string, s *Message) (Response, error) {
	all, size := make([]int32, len(s.Exec.Commands)), 0
	for i := range all {
		all[i] = int32(i)
		size += forward.EncodedSize(&s.Exec.Commands[i])
	}
	s.Exec.Unreachable = nil
	p.forwarder.Annotate(node, &s.Exec, all)
	s.Timeout += route.TransferTime(size)
	replies := make(chan peer.Reply, 1)
	p.peers.Call(node, peer.Foreground, wire.KindTxn, s.Append(make([]byte, 0, 64+2*len(s.Slots)+size)), time.Now().Add(MaxWait), func(r peer.Reply) {
		r.Body = bytes.Clone(r.Body) // it is decoded elsewhere: the connection must go on reading
		replies <- r
	})
	usual := lockWait + s.Timeout + route.TransferTime(size)
	timer := time.NewTimer(usual)
	defer timer.Stop()
	for last := false; ; timer.Reset(usual) {
		select {
		case r := <-replies:
			if r.Err != nil {
				return Response{}, r.Err
			}
			return decodeResponse(r.Body, &s.Exec)
		case <-timer.C:
		}
		if last || !p.peers.Up(node) {
			return Response{}, peer.ErrTimeout
		}
		a, err := p.Call(node, &Message{ID: s.ID, Kind: MsgContinue, Timeout: s.Timeout})
		if err != nil && len(replies) == 0 {
			return Response{}, err
		}
		last = a.State != locktable.Waiting // then the answer is on its way, or lost
	}
}

// broadcast has all nodes that can be reached carry out a step, this one included, until take accepts an answer.
func (p *Participant) broadcast(s *Message, within time.Duration, take func(Response) bool) {
	r := p.router.Ring()
	if r == nil {
		return
	}
	over := time.NewTimer(within)
	defer over.Stop()
	members := r.Members()
	answers, asked := make(chan Response, len(members)), 0
	for _, m := range members {
		node := p.router.PeerName(m.Name)
		if node != "" && !p.peers.Up(node) {
			continue
		}
		asked++
		own := *s
		go func() {
			a, _ := p.Call(node, &own)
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
