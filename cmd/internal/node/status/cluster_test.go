package status

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/dynaring/dynaring/antientropy"
	"github.com/dynaring/dynaring/cmd/internal/node/status/report"
	"github.com/dynaring/dynaring/replica/hint"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/gossip"
	"github.com/dynaring/dynaring/ring/mesh"
)

// oneOfThree is the view of n1 on a cluster whose three members own everything.
func oneOfThree(t *testing.T) (*Reporter, *gossip.View) {
	v := &gossip.View{Members: map[string]gossip.Meta{"n1": {Addr: "h:1", Version: "0.1.0", Oldest: 1, Newest: 2}}}
	events := []ring.Event{{ID: 1, Time: 1, Kind: ring.Found, Config: &ring.Config{Cluster: 7, N: 3, Placement: ring.PlacementEqual, Partitions: 4}}}
	for i := range 3 {
		events = append(events, ring.Event{
			ID: ring.EventID(i + 2), Time: events[i].Time + 1, Kind: ring.Join, Name: fmt.Sprintf("n%d", i+1), Actor: uint64(i + 1), Weight: 1,
		})
	}
	v.History, v.Ring = replay(t, events)
	return &Reporter{Mesh: &mesh.Mesh{Self: "n1"}, W: 2}, v
}

// lines prints a member as the reply has it, a line for each field.
func lines(m report.Member) string {
	reply, _ := report.ParseRecord(report.Status{Members: []report.Member{m}}.Reply())
	var out strings.Builder
	for _, f := range reply.Records("members")[0] {
		fmt.Fprintf(&out, "%v: %v\n", f.Key, f.Value)
	}
	return out.String()
}

func expect(t *testing.T, what, got, want string) {
	t.Helper()
	if got != strings.TrimPrefix(want, "\n") {
		t.Errorf("%s:\n%swant%s", what, got, want)
	}
}

// The values of a member that does not answer are -1, or null.
func TestDescribe(t *testing.T) {
	c, v := oneOfThree(t)
	full := time.UnixMilli(1_700_000_000_000)
	s := Record{
		Node: "n1", Now: 5000, Peers: map[string]bool{"n3": true}, DownReasons: map[string]string{"n2": mesh.PeerConnecting},
		Hints:     []hint.Stats{{Owner: "n2", Cells: 3, Bytes: 99, Oldest: 3500}, {Owner: "n3", Stored: 7}},
		Condition: "noquorum", Reason: "n2 cannot be reached", Reads: []uint64{9994, 5, 0, 1},
		Stored: 40, DiskFree: 60, DiskSize: 100,
		Status: antientropy.Status{
			Strays: 1, Unsynced: 2, Lag: 700 * time.Millisecond, Pending: 4, Pulled: 3,
			LastFull: map[string]time.Time{"n2": full, "n3": full.Add(time.Second)},
			Resyncs:  map[string]antientropy.Resync{"n2": {Slots: 8, Done: 4}},
		},
	}
	s.Handoff.Owners = map[string]antientropy.DeliveredHints{"n2": {Rate: 0.25}}
	found := map[string]Record{"n1": s, "n3": {Reads: []uint64{10000}, UsersVersion: 2}}
	members := v.Ring.Members()
	has := share{owned: 10, pending: 5, with: map[string]bool{"n2": true, "n3": true}}
	expect(t, "n1, which answers", lines(c.describe(v, &members[0], has, found)), `
name: n1
state: up
actor: 0000000000000001
zone: 
weight: 1
slots: 10
coming: 5
leaving: 
heir: 
addr: h:1
cluster-addr: 
peer-addr: 
gossip-addr: 
http-addr: 
tls-addr: 
tls-cluster-addr: 
sentinel-addr: 
tls-sentinel-addr: 
version: 0.1.0
protocol: 1-2
hints: 3
hint-bytes: 99
oldest-hint: 1500
strays: 1
stray-rate: 0
unstepped: 2
lag: 700
last-full: 1700000000000
collected: 0
lost: 0
pulled: 4
pull-rate: 0
pull-left: 0
held-up: 
certificate: 
clock: 
condition: noquorum
reason: n2 cannot be reached
disk: 
peer-tls: 
peer-tls-transition: 
plain-peers: 
disk-bytes: 40
disk-free: 60
data-bytes: 0
max-data: 0
bound: 
seen-by: [[n3 down]]
hints-for: [[owner n2 cells 3 bytes 99 age 1500 rate 0.2]]
reunions: [[with n2 slots 8 done 4]]
silent: 
failure: 
users-lag: 2
users-stale: 
behind: 0
users-file: 
users-file-due: 
tasks: []
addr-mode: 
databases: 0
replica-addr: 
tls-replica-addr: 
sole-slots: 0
ignored-weight: 0
ignored-zone: 
one-way: 
data-format: 0
`)
	silent := lines(c.describe(v, &members[1], has, found))
	expect(t, "n2, which does not", silent[strings.Index(silent, "hints:"):], `
hints: -1
hint-bytes: -1
oldest-hint: -1
strays: -1
stray-rate: -1
unstepped: -1
lag: -1
last-full: -1
collected: -1
lost: -1
pulled: -1
pull-rate: -1
pull-left: -1
held-up: <nil>
certificate: <nil>
clock: <nil>
condition: <nil>
reason: <nil>
disk: <nil>
peer-tls: <nil>
peer-tls-transition: <nil>
plain-peers: <nil>
disk-bytes: -1
disk-free: -1
data-bytes: -1
max-data: -1
bound: <nil>
seen-by: [[n1 connecting] [n3 down]]
hints-for: {}
reunions: {}
silent: 
failure: 
users-lag: -1
users-stale: 
behind: 1500
users-file: 
users-file-due: 
tasks: []
addr-mode: 
databases: 0
replica-addr: 
tls-replica-addr: 
sole-slots: 0
ignored-weight: 0
ignored-zone: 
one-way: 
data-format: 0
`)
	expect(t, "versions", divergence(found)+"\n", "1: 99.97%, 2: 0.025%, 4: 0.005%\n")
}

func TestShares(t *testing.T) {
	_, v := oneOfThree(t)
	all := sharesOf(v.Ring)
	for _, name := range v.Ring.Names() {
		if of := all[name]; of.owned+of.pending != ring.Slots || of.with[name] {
			t.Errorf("%s has %+v", name, of)
		}
	}
}

func replay(t testing.TB, events []ring.Event) (*ring.History, *ring.Ring) {
	h, err := ring.NewHistory(events...)
	if err != nil {
		t.Fatal(err)
	}
	r, err := ring.Replay(h)
	if err != nil {
		t.Fatal(err)
	}
	return h, r
}
