package antientropy

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/gossip"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/version"
)

// merger is a Merger for tests.
type merger struct {
	*testCluster
	mayLeave *error // the result of CommitToLeave
}

func (m merger) Merge(history []byte) (bool, error) {
	h, err := ring.DecodeHistory(history)
	if err != nil {
		return false, err
	}
	return true, m.Add(h.Events()[h.Len()-1])
}

func (m merger) CommitToLeave(*ring.History) error { return *m.mayLeave }

// setAlive makes all nodes consider exactly these members alive.
func (o *testCluster) setAlive(alive ...string) {
	v := gossip.View{Ring: o.View().Ring, History: o.View().History, Alive: map[string]bool{}}
	for _, name := range alive {
		v.Alive[name] = true
	}
	o.view.Store(&v)
}

// snapshots is a Snapshots for tests.
type snapshots struct{ held, suspended bool }

func (s *snapshots) SuspendIfIdle() bool { s.suspended = !s.held; return s.suspended }
func (s *snapshots) Resume()             { s.suspended = false }

// commits is a Commits for tests.
type commits struct {
	underWay  error
	suspended bool
}

func (c *commits) SuspendCommits(context.Context) error { c.suspended = true; return c.underWay }
func (c *commits) ResumeCommits()                       { c.suspended = false }

// A drained node leaves only when another member can learn of it: otherwise it would stay a
// dead member for ever. It gives its clients time to disconnect, waits for backups, and makes
// sure that no member has an event that cancels its leave.
func TestDecommissionNeedsALiveMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := startCluster(t, 4)
		defer o.close()
		if err := o.Add(ring.Event{Kind: ring.Leave, Name: "n4", By: 1}); err != nil {
			t.Fatal(err)
		}
		o.handOver(t)
		n4 := o.node("n4")
		strays := NewStrays(StraysOptions{Self: "n4"}, n4.Replica, n4.peers, o)
		backups, own, mayLeave := new(snapshots), new(commits), error(nil)
		d := NewDecommission(DecommissionOptions{
			Self: "n4", Clock: n4.clock, Logger: slog.New(slog.DiscardHandler), ExpectsClients: func() bool { return true },
			Snapshots: backups, Commits: own,
		}, n4.Replica, strays, n4.peers, merger{o, &mayLeave})
		member := func(after time.Duration) bool {
			ctx, cancel := context.WithTimeout(t.Context(), after)
			defer cancel()
			if err := d.Run(ctx); err != nil {
				t.Error(err)
			}
			_, ok := o.View().Ring.Member("n4")
			return ok
		}
		o.setAlive("n4")
		if !member(time.Minute) {
			t.Error("n4 has left, and told nobody")
		}
		o.setAlive("n1", "n2", "n3", "n4")
		if !member(clientDrainTime / 2) {
			t.Error("n4 has left, and its client was still there")
		}
		o.node("n2").historySalt.Store(1) // n2 may know that n4 is to stay
		if !member(time.Minute) {
			t.Error("n4 has left, and did not wait for what n2 knows")
		}
		if backups.suspended {
			t.Error("n4 stays, but refuses backups")
		}
		o.node("n2").historySalt.Store(0)
		backups.held = true
		if !member(time.Minute) {
			t.Error("n4 has left, and a backup was still reading from it")
		}
		backups.held, mayLeave = false, errors.New("the leave has just been cancelled")
		if !member(time.Minute) {
			t.Error("n4 has left, and had not ruled out that it stays")
		}
		mayLeave = nil
		writeRecord := func(id byte, cells ...wire.KeyedCell) {
			done := make(chan error, 1)
			n4.CommitRecords().Write(&replica.CommitRecordBatch{CommitRecord: wire.CommitRecord{ID: wire.TxnID{id}, Cells: cells}, Done: func(err error) { done <- err }})
			if err := <-done; err != nil {
				t.Fatal(err)
			}
		}
		write := wire.KeyedCell{Key: testKey(0), Cell: newMinter(101).write(t, nil, version.Write{Value: []byte("v")})}
		if writeRecord(1, write); !member(time.Minute) {
			t.Error("n4 has left, and did not wait for a commit")
		}
		writeRecord(2, write)
		writeRecord(1)
		if n4.CommitRecords().RevealAll(); !member(time.Minute) {
			t.Error("n4 has left with an in-doubt transaction")
		}
		if own.suspended {
			t.Error("n4 stays, but begins no commit")
		}
		writeRecord(2)
		own.underWay = errors.New("a commit is under way")
		if !member(time.Minute) {
			t.Error("n4 has left, and was still coordinating a commit")
		}
		own.underWay = nil
		if member(time.Minute) {
			t.Error("n4 does not leave")
		}
		if !backups.suspended || !own.suspended {
			t.Error("n4 has left, but takes part in new backups, or begins commits")
		}
	})
}

// historyRecorder records which nodes are sent a history.
type historyRecorder struct {
	Peers
	mu    sync.Mutex
	names []string
}

func (p *historyRecorder) Call(to string, class peer.Class, kind uint8, body []byte, deadline time.Time, done func(peer.Reply)) {
	if kind == peer.KindHistory {
		p.mu.Lock()
		p.names = append(p.names, to)
		p.mu.Unlock()
	}
	p.Peers.Call(to, class, kind, body, deadline, done)
}

// A member may be connected although gossip takes it for dead. It may still coordinate writes
// under an older history, so it gets the new one too.
func TestConnectedMemberGetsTheHistory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := startCluster(t, 4)
		defer o.close()
		time.Sleep(time.Second) // they connect
		o.node("n4").halt()
		o.setAlive("n1", "n2")
		peers := &historyRecorder{Peers: o.node("n1").peers}
		if _, err := broadcastHistory(t.Context(), peers, o.View(), "n1", o.View().Ring.Members(), o.View().History); err != nil {
			t.Fatal(err)
		}
		if slices.Sort(peers.names); !slices.Equal(peers.names, []string{"n2", "n3"}) {
			t.Errorf("%v were told, want n2 and n3", peers.names)
		}
	})
}
