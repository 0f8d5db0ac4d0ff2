package register

import (
	"time"

	"github.com/dynaring/dynaring/ring/mesh"
	"github.com/dynaring/dynaring/ring/paxos"
	"github.com/dynaring/dynaring/ring/peer"
)

const (
	// pullEvery is how often a node compares its value with another member's. It bounds the lag
	// of a node that the proposer cannot reach.
	pullEvery = 250 * time.Millisecond
	// requestTimeout bounds a request, which includes a sync of the receiver's disk.
	requestTimeout = 2 * time.Second
)

// Serve answers another node's request. It may block on the disk.
func (r *Register) Serve(req *peer.Request, body []byte) {
	q, err := paxos.DecodeRequest(body)
	if err != nil {
		req.Fail(peer.CodeMalformed, err.Error())
		return
	}
	if reply, err := r.answer(q); err != nil {
		req.Fail(peer.CodeFailed, err.Error())
	} else {
		req.Reply(reply.Encode())
	}
}

// answer applies a request to this node's acceptor. It returns a vote only when that is on disk.
func (r *Register) answer(q paxos.Request) (reply paxos.Reply, err error) {
	learnt := r.update(func(a *paxos.Acceptor) {
		reply = a.Answer(r.actor, q)
		r.hear(q.Stamp, q.Informed)
	})
	if reply.Granted {
		return reply, r.save()
	}
	if learnt {
		r.saveLearnt()
	}
	return reply, nil
}

// learn adopts what a reply says about the chosen value.
func (r *Register) learn(reply paxos.Reply) {
	learnt := r.update(func(a *paxos.Acceptor) {
		if a.LearnFrom(reply); r.survey != nil {
			if r.survey.Add(reply); reply.Informed {
				r.informed.Add(reply)
			}
		}
		r.hear(reply.Stamp, reply.Informed)
	})
	if learnt {
		r.saveLearnt()
	}
}

// exchange sends a request to a peer, and learns from the reply. If the peer is behind, it
// repeats the request with chosen, which is the value of the request's stamp.
func (r *Register) exchange(ask mesh.AskFunc, q paxos.Request, chosen paxos.Value) (paxos.Reply, error) {
	body, err := ask(r.opt.Kind, q.Encode())
	if err != nil {
		return paxos.Reply{}, err
	}
	reply, err := paxos.DecodeReply(body)
	if err != nil {
		return paxos.Reply{}, err
	}
	if reply.Stamp.Before(q.Stamp) && q.Chosen.Version == 0 {
		q.Chosen = chosen
		return r.exchange(ask, q, chosen)
	}
	r.learn(reply)
	return reply, nil
}

// Pull compares values with a peer that this node has just connected to. It fails only if the
// connection does.
func (r *Register) Pull(ask mesh.AskFunc) error {
	a := r.snapshot()
	_, err := r.exchange(ask, a.NewRequest(paxos.Learn), a.Chosen)
	if peer.CodeOf(err) != 0 { // the peer has refused
		return nil
	}
	return err
}

// pullFrom compares values with a connected member.
func (r *Register) pullFrom(name string) {
	if !r.opt.Mesh.Peers.Up(name) {
		return
	}
	if err := r.Pull(r.opt.Mesh.Asker(name, peer.Foreground, requestTimeout)); err != nil {
		r.opt.Logger.Debug("cannot compare a replicated register", "register", r.opt.Name, "with", name, "err", err)
	}
}

// answer is a member's reply to a broadcast.
type answer struct {
	name  string
	reply paxos.Reply
	err   error
}

// broadcast sends a request to some members, which may include this node. The result gets one
// answer for each of them, and need not be read.
func (r *Register) broadcast(names []string, q paxos.Request, chosen paxos.Value) <-chan answer {
	answers := make(chan answer, len(names))
	for _, name := range names {
		go func() {
			a := answer{name: name}
			if name == r.opt.Mesh.Self {
				a.reply, a.err = r.answer(q)
				r.saveLearnt() // a value that this node has committed itself
			} else {
				a.reply, a.err = r.exchange(r.opt.Mesh.Asker(name, peer.Foreground, requestTimeout), q, chosen)
			}
			answers <- a
		}()
	}
	return answers
}
