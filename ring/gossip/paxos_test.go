package gossip

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/paxos"
)

// foundingEvent returns a founding event of a cluster.
func foundingEvent(t interface{ Fatal(...any) }, cluster uint64) *ring.History {
	h, err := ring.NewHistory(ring.Event{ID: ring.EventID(cluster), Time: 1, Kind: ring.Found,
		Config: &ring.Config{Cluster: cluster, N: 3, Placement: ring.PlacementEqual, Partitions: 256}})
	if err != nil {
		t.Fatal(err)
	}
	return h
}

// paxosModel is a list of acceptors. Messages between them get lost or come late, and a
// proposer may give up at any point.
type paxosModel struct {
	voters  []voter
	late    []vote // requests still in flight
	decided map[uint64]bool
}

// ask sends a request to some of the nodes. The rest get it later, or never.
func (e *paxosModel) ask(t *rapid.T, q vote) *poll {
	addrs := make([]string, len(e.voters))
	for i := range addrs {
		addrs[i] = fmt.Sprint(i)
	}
	p := newPoll(addrs)
	for i := range e.voters {
		q.to = addrs[i]
		switch rapid.SampledFrom([]string{"answered", "answered", "answered", "answer lost", "late", "silent"}).Draw(t, "fate") {
		case "answered":
			p.answers[q.to] = e.deliver(i, q)
		case "answer lost":
			e.deliver(i, q)
		case "late":
			e.late = append(e.late, q)
		}
	}
	return p
}

func (e *paxosModel) deliver(i int, q vote) vote {
	a, _ := e.voters[i].answer(&q)
	a.actor = uint64(100 + i)
	return a
}

// Whichever node proposes, however often, and whatever is lost: at most one event is ever
// chosen.
func TestOneFoundingEvent(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		e := paxosModel{voters: make([]voter, rapid.IntRange(1, 5).Draw(t, "nodes")), decided: map[uint64]bool{}}
		// Candidates with a majority of promises, which have not asked to accept yet.
		type candidate struct {
			ballot paxos.Ballot
			chosen proposal
		}
		var under []candidate
		for i := range rapid.IntRange(1, 25).Draw(t, "steps") {
			switch step := rapid.IntRange(0, 3).Draw(t, "step"); {
			case step == 0 && len(e.late) > 0:
				k := rapid.IntRange(0, len(e.late)-1).Draw(t, "which")
				var to int
				fmt.Sscan(e.late[k].to, &to)
				e.deliver(to, e.late[k])
				e.late = slices.Delete(e.late, k, k+1)
			case step <= 1 && len(under) > 0:
				k := rapid.IntRange(0, len(under)-1).Draw(t, "candidate")
				c := under[k]
				under = slices.Delete(under, k, k+1)
				if e.ask(t, vote{kind: voteAccept, ballot: c.ballot, voter: voter{proposal: c.chosen}}).hasMajority() {
					e.decided[c.chosen.event.Cluster()] = true
				}
			default:
				// Candidates know nothing of each other, so they may use the same rounds.
				b := paxos.Ballot{Round: uint64(rapid.IntRange(1, 6).Draw(t, "round")), Proposer: uint64(1000 + i)}
				if p := e.ask(t, vote{kind: votePromise, ballot: b}); p.hasMajority() {
					under = append(under, candidate{b, p.choose(proposal{foundingEvent(t, b.Proposer), b.Proposer})})
				}
			}
			if len(e.decided) > 1 {
				t.Fatalf("two events were decided on: %v", e.decided)
			}
		}
	})
}

// A node that is listed twice counts once. A node that does not answer counts as one that
// did not agree.
func TestPollCountsNodes(t *testing.T) {
	p := newPoll([]string{"a", "a.example", "b", "c"})
	for addr, actor := range map[string]uint64{"a": 1, "a.example": 1} {
		p.answers[addr] = vote{actor: actor, granted: true}
	}
	if agreed, enough := p.granted(); agreed != 1 || enough != 2 || p.hasMajority() || p.done() {
		t.Errorf("%d of %d, done %v", agreed, enough, p.done())
	}
	p.answers["b"] = vote{actor: 2, granted: true}
	p.silent["c"] = errors.New("gone")
	if !p.hasMajority() || !p.done() || p.member() != nil {
		t.Error("two of three are not a majority")
	}
	p.answers["c"] = vote{actor: 3, cluster: 9}
	if m := p.member(); m == nil || m.actor != 3 {
		t.Errorf("the member is %v", m)
	}
}

func FuzzVote(f *testing.F) {
	v := vote{kind: voteAccept, ballot: paxos.Ballot{Round: 1, Proposer: 2}, to: "10.0.0.1:7379", from: "10.0.0.2:7379"}
	v.proposal = proposal{foundingEvent(f, 9), 2}
	f.Add(v.encode())
	v.kind, v.granted, v.actor, v.name, v.promised, v.accepted = voteAccept+voteAnswer, true, 1, "n1", paxos.Ballot{Round: 3, Proposer: 4}, paxos.Ballot{Round: 1, Proposer: 2}
	f.Add(v.encode())
	v.firstNodes, v.weight, v.zone, v.wants = []string{"n1", "n2"}, 2, "a", "--n 3"
	f.Add(v.encode())
	f.Add((&vote{kind: votePromise}).encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		v, err := decodeVote(b)
		if err != nil {
			if !errors.Is(err, errBadVote) {
				t.Fatalf("untyped error %v", err)
			}
			return
		}
		again, err := decodeVote(v.encode())
		if err != nil || string(again.encode()) != string(v.encode()) {
			t.Fatalf("read %+v, wrote and read %+v, %v", v, again, err)
		}
	})
}
