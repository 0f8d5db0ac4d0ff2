package paxos

import (
	"bytes"
	"reflect"
	"slices"
	"testing"
)

func TestQuorum(t *testing.T) {
	t.Parallel()
	type actors = []uint64
	for _, c := range []struct {
		name                               string
		voters, members, answers, amnesiac actors
		want                               bool
	}{
		{"a majority", actors{1, 2, 3}, actors{1, 2, 3}, actors{1, 3}, nil, true},
		{"half", actors{1, 2}, actors{1, 2}, actors{1}, nil, false},
		{"a majority with an amnesiac", actors{1, 2, 3}, actors{1, 2, 3}, actors{1}, actors{3}, false},
		{"all, with amnesiacs", actors{1, 2, 3}, actors{1, 2, 3}, actors{1}, actors{2, 3}, true},
		{"the first version, by a majority", nil, actors{1, 2, 3}, actors{1, 2}, nil, false},
		{"the first version, by all", nil, actors{1, 2, 3}, actors{1, 2, 3}, nil, true},
		{"a majority of the members only", actors{1, 2, 3}, actors{1, 2, 4}, actors{1, 4}, nil, false},
		{"a majority of the voters only", actors{1}, actors{1, 2, 3}, actors{1}, nil, false},
		{"all, after two lost disks", actors{1, 2, 3}, actors{1, 4, 5}, actors{1, 4, 5}, nil, true},
		{"all that a stale view has", actors{1, 8, 9}, actors{1}, actors{1}, nil, false},
	} {
		answered := map[uint64]bool{}
		for _, actor := range slices.Concat(c.answers, c.amnesiac) {
			answered[actor] = slices.Contains(c.answers, actor)
		}
		m := Membership{Members: c.members, Joined: func(actor uint64) bool { return actor <= 5 }}
		if got := m.IsQuorum(c.voters, answered); got != c.want {
			t.Errorf("%s: got %v", c.name, got)
		}
	}
}

func TestSurvey(t *testing.T) {
	t.Parallel()
	m := Membership{Members: []uint64{1, 3, 4}, Joined: func(uint64) bool { return true }}
	s, voters := Survey{}, []uint64{1, 2, 3} // 4 has replaced 2
	for _, r := range []Reply{{Actor: 4}, {Actor: 3}, {Actor: 1, Amnesiac: true}, {Actor: 1, Accepted: Ballot{Round: 1}}} {
		if s.Add(r); s.IsComplete(m, voters) || s.IsComplete(m, nil) {
			t.Fatalf("complete after %+v, but 1 and 2 may have chosen a later value", r)
		}
	}
	if s.Add(Reply{Actor: 1}); !s.IsComplete(m, voters) || !s.IsComplete(m, nil) {
		t.Error("incomplete, although all members have answered")
	}
}

// A proposer finds its change among the latest MaxRecent versions, and never takes an older one
// for not applied.
func TestOutcomeOfAnOldProposal(t *testing.T) {
	t.Parallel()
	v := Value{}.successor(1, nil, []byte("own"))
	p := Proposer{proposed: []Stamp{v.Stamp()}}
	for ; v.Version <= MaxRecent; v = v.successor(v.Version+1, nil, nil) {
		if got := p.Outcome(v); got != Applied {
			t.Fatalf("at version %d: %v", v.Version, got)
		}
	}
	if got := p.Outcome(v); got != Unknown {
		t.Errorf("at version %d: %v", v.Version, got)
	}
}

func sampleAcceptor() Acceptor {
	chosen := Value{}.successor(7, []uint64{1, 2}, []byte("chosen"))
	return Acceptor{Chosen: chosen, Promised: Ballot{4, 5}, Accepted: Ballot{3, 9}, Proposal: chosen.successor(9, []uint64{1}, []byte("next"))}
}

func TestDamagedRowsFailClosed(t *testing.T) {
	t.Parallel()
	a := sampleAcceptor()
	rows := a.ChangedRows(&Acceptor{})
	if got, err := DecodeAcceptor(rows); err != nil || !reflect.DeepEqual(got, a) {
		t.Fatalf("got %+v, %v", got, err)
	}
	for i, row := range rows {
		damages := [][]byte{nil}
		for at := range row {
			flipped := bytes.Clone(row)
			flipped[at] ^= 1
			damages = append(damages, flipped, row[:at])
		}
		for _, damage := range damages {
			damaged := rows
			damaged[i] = damage
			if got, err := DecodeAcceptor(damaged); err == nil || !got.Uninformed || !got.Amnesiac {
				t.Fatalf("row %d as %x: %+v, %v", i, damage, got, err)
			}
		}
	}
}

func FuzzMessages(f *testing.F) {
	a := sampleAcceptor()
	q := Request{Kind: Accept, Stamp: a.Chosen.Stamp(), Chosen: a.Chosen, Ballot: a.Promised, Proposal: a.Proposal}
	f.Add(q.Encode())
	q.Kind = Prepare
	f.Add(a.Answer(1, q).Encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		if q, err := DecodeRequest(b); err == nil {
			if again, err := DecodeRequest(q.Encode()); err != nil || !reflect.DeepEqual(again, q) {
				t.Errorf("%+v reads as %+v, %v", q, again, err)
			}
		}
		if r, err := DecodeReply(b); err == nil {
			if again, err := DecodeReply(r.Encode()); err != nil || !reflect.DeepEqual(again, r) {
				t.Errorf("%+v reads as %+v, %v", r, again, err)
			}
		}
	})
}
