package resp

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/dynaring/dynaring/resp/broadcast"
	"github.com/dynaring/dynaring/resp/topology"
	"github.com/dynaring/dynaring/ring"
)

// TestSlotsShown replays testdata/slots: what CLUSTER answers about a slot table.
//
//	table    one line for each node: its name, host:port or unknown, up or down; then one
//	         line for each range: its slots and its nodes' names. The first node answers. "short"
//	         at the end: writes have no quorum; "lost NAME": reads have none either, NAME is down
//	send     commands, one after the other
func TestSlotsShown(t *testing.T) {
	n := newFake(t, 1, Options{}).nodes[0]
	datadriven.RunTest(t, "testdata/slots", func(t *testing.T, d *datadriven.TestData) string {
		switch d.Cmd {
		case "table":
			n.table, n.tableOf = parseTable(t, d.Input), fmt.Sprint(false)
			return ""
		case "send":
			ss := n.server.newSession("", "")
			ss.View = topology.ClusterView
			var out strings.Builder
			for line := range strings.Lines(d.Input) {
				fmt.Fprintf(&out, "%s\n", (&transcript{}).printable(n.do(ss, words(line))))
			}
			return out.String()
		}
		d.Fatalf(t, "%s is unknown", d.Cmd)
		return ""
	})
}

func parseTable(t *testing.T, text string) *topology.SlotTable {
	var nodes []topology.SlotNode
	var ranges []topology.SlotRange
	place := map[string]int{}
	for line := range strings.Lines(text) {
		w := strings.Fields(line)
		if i := len(nodes); !strings.Contains(w[0], "-") {
			n := topology.SlotNode{Name: w[0], Up: w[2] == "up", Epoch: i + 1}
			n.ID = fmt.Sprintf("%040x", i+1)
			if w[1] != "unknown" {
				host, port, _ := strings.Cut(w[1], ":")
				n.Host, n.PeerPort = host, 17000+i
				if _, err := fmt.Sscan(port, &n.Port); err != nil {
					t.Fatal(err)
				}
				n.PlainPort = n.Port
				n.ReplicaPorts = []topology.Endpoint{{ID: "f" + n.ID[1:], Host: host, Port: 20001, PlainPort: 20001}}
			}
			place[w[0]], nodes = i, append(nodes, n)
			continue
		}
		r := topology.SlotRange{Leader: place[w[1]]}
		if _, err := fmt.Sscanf(w[0], "%d-%d", &r.Lo, &r.Hi); err != nil {
			t.Fatal(err)
		}
		for i, name := range w[1:] {
			if r.Degraded = name == "short" || name == "lost"; r.Degraded {
				if name == "lost" {
					r.Lost = &nodes[place[w[i+2]]]
				}
				break
			}
			r.Outranked = i > 0 && place[name] == 0 || r.Outranked
		}
		ranges = append(ranges, r)
	}
	if last := ranges[len(ranges)-1].Hi; last != ring.Slots-1 {
		t.Fatalf("the table ends at slot %d", last)
	}
	table := topology.NewSlotTable(nodes, 0, ranges)
	for i := range nodes { // so that replicas are in other nodes' shards
		nodes[i].Zone = nodes[i].Name
	}
	table.AssignReplicas()
	return table
}

// An owner redirects only clients whose table is outdated, and only to a leader that will serve them.
func TestMovedForOutdatedTables(t *testing.T) {
	n := newFake(t, 1, Options{}).nodes[0]
	change := func(owners string) {
		next := parseTable(t, "n1 h1:1 up\nn2 h2:1 up\n0-0 n1\n1-1 n2\n2-16383 "+owners)
		next.Succeed(n.table, n.time().UnixMilli(), true)
		n.table = next
	}
	n.table, n.tableOf = parseTable(t, "n1 h1:1 up\nn2 h2:1 up\n0-16383 n2 n1"), fmt.Sprint(false)
	master, replica := n.client(), n.client()
	master.View, replica.View, replica.ReplicaPort = topology.ClusterView, topology.ClusterView, 1
	want := func(when string, ss *connState, line, reply string) {
		t.Helper()
		if got := string(n.do(ss, words(line))); !strings.HasPrefix(got, reply) {
			t.Errorf("%s: %s got %q, want %q", when, line, got, reply)
		}
	}
	const moved = "-MOVED 7629 h2:1"
	want("it has never led the slot", master, "SET k v", "+OK")
	change("n1")
	want("another shard", replica, "GET k", "-MOVED 7629 h1:1")
	change("n2 n1")
	want("its shard", replica, "GET k", "$1")
	want("a write in its shard", replica, "SET k v", moved)
	want("other nodes may not know yet", master, "SET k v", "+OK")
	n.sleep(time.Second)
	want("handed back", master, "GET k", moved)
	want("leaderless", master, "DGET k", "*")
	n.do(master, words("READONLY"))
	want("READONLY", master, "GET k", "$1")
	want("READONLY", master, "SET k v", moved)
	n.do(master, words("READWRITE"))
	want("READWRITE", master, "GET k", moved)

	n.server.ReceiveBroadcast(sender("n2"), broadcast.AppendNumber(broadcast.Message(broadcast.Stopping, []byte(n.table.Nodes[1].ID)), 0))
	want("the leader stops", master, "SET k v", "+OK")
	n.table.Nodes[1].Start++
	want("the leader has restarted", master, "SET k v", moved)
	change("n2")
	want("the leader does not outrank it", master, "SET k v", "+OK")
}

// A node that stops redirects to the others before their tables change. None of their ports may send the client back.
func TestReplicaPortHeedsAStop(t *testing.T) {
	n := newFake(t, 1, Options{}).nodes[0]
	n.table, n.tableOf = parseTable(t, "n1 h1:1 up\nn2 h2:1 up\nn3 h3:1 up\n0-0 n1\n1-1 n2\n2-16383 n3 n1"), fmt.Sprint(false)
	replica := n.client()
	replica.View, replica.ReplicaPort = topology.ClusterView, 1
	if n.table.InShard(replica.ReplicaPort, ring.Slot([]byte("k"))) {
		replica.ReplicaPort = 2
	}
	if got := string(n.do(replica, words("GET k"))); !strings.HasPrefix(got, "-MOVED 7629 h3:1") {
		t.Fatalf("before the stop: %q", got)
	}
	n.server.ReceiveBroadcast(sender("n3"), broadcast.AppendNumber(broadcast.Message(broadcast.Stopping, []byte(n.table.Nodes[2].ID)), 0))
	if got := string(n.do(replica, words("GET k"))); got != "$-1\r\n" {
		t.Errorf("during the stop: %q", got)
	}
}
