package slottable

import (
	"bytes"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/resp/admin"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/handlers"
	"github.com/dynaring/dynaring/resp/session"
	"github.com/dynaring/dynaring/resp/topology"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/gossip"
)

// TestRedisRules: whatever the ring is, and whichever nodes fail, every port shows a cluster that Redis
// could be.
//
//   - Every slot has one master, and CLUSTER SLOTS lists them in order.
//   - An address has one ID, is in one shard, and never changes its role.
//   - CLUSTER SLOTS, SHARDS and NODES agree, at all nodes that see the same failures. Only NODES lists the shard of a dead master without slots.
//   - Each port says the same of itself in ROLE, INFO and CLUSTER MYID.
//   - While all members lead slots, all shards have equally many replicas: on other nodes if there are zones, else on the master's.
//   - connected_slaves is what WAIT answers.
func TestRedisRules(t *testing.T) {
	a, err := admin.New(admin.Options{Node: silentNode{}, Now: time.Now})
	if err != nil {
		t.Fatal(err)
	}
	commands := append(handlers.Commands(handlers.Options{}), a.Commands()...)
	rapid.Check(t, func(t *rapid.T) {
		v, replicas := drawView(t), rapid.IntRange(0, 2).Draw(t, "replica ports")
		for name, meta := range v.Members {
			copy(meta.ClusterReplicas[:replicas], []uint16{20001, 20002})
			v.Members[name] = meta
		}
		s := drawHealth(t, v)
		var common shards
		for i, m := range v.Ring.Members() {
			if s.health[i] == route.Unreachable {
				continue
			}
			table := s.newTable(m.Name, nil)
			shown := port{t, commands, table, topology.MasterPort}.check()
			shown.checkSpread(t, replicas, table.Nodes)
			if s.health[i] == route.Healthy {
				if common != nil && !maps.Equal(shown, common) {
					t.Fatalf("%s shows %v, and another node %v", m.Name, shown, common)
				}
				common = shown
			}
			for p := range topology.Port(replicas) {
				there, addr := port{t, commands, table, p + 1}.check(), table.Own(p+1).Addr()
				if _, listed := shown[addr]; !listed {
					delete(there, addr)
				}
				if !maps.Equal(there, shown) {
					t.Fatalf("%s shows %v, and its node %v", addr, there, shown)
				}
			}
		}
	})
}

// However the owners of a slot disagree on each other's health, their redirections end before a client has
// been to an owner twice.
func TestOwnersNeverRedirectInACircle(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		v := drawView(t)
		var tables []*topology.SlotTable
		for _, m := range v.Ring.Members() {
			tables = append(tables, drawHealth(t, v).newTable(m.Name, nil))
		}
		for i, r := range v.Ring.Ranges() {
			for at := range tables {
				for hops := 1; tables[at].Ranges[i].Outranked; hops++ {
					at = tables[at].Ranges[i].Leader
					if owners := r.Preference.Owners; hops >= len(owners) || !slices.Contains(owners, tables[at].Nodes[at].Name) {
						t.Fatalf("redirection %d for the owners %v leads to node %d", hops, owners, at)
					}
				}
			}
		}
	})
}

func drawHealth(t *rapid.T, v *gossip.View) state {
	n := len(v.Ring.Members())
	health := rapid.SampledFrom([]route.Health{route.Healthy, route.Unreachable, route.Healthy, route.Degraded, route.Doubted})
	return state{v, rapid.SliceOfN(health, n, n).Draw(t, "health")}
}

// shards is what a client learns of each address.
type shards map[string]shownNode

type shownNode struct {
	id, master string // the master's address; its own at a master
	slots      string // of a master
}

func (s shards) add(t *rapid.T, addr string, n shownNode) {
	for other, o := range s {
		if other == addr || o.id == n.id {
			t.Fatalf("%s is %+v, and %s is %+v", addr, n, other, o)
		}
	}
	if strings.HasSuffix(addr, ":10001") != (n.master == addr) {
		t.Fatalf("%s has the master %s", addr, n.master)
	}
	s[addr] = n
}

func (s shards) replicasOf(master string) (addrs []string) {
	for _, addr := range slices.Sorted(maps.Keys(s)) {
		if s[addr].master == master && addr != master {
			addrs = append(addrs, addr)
		}
	}
	return addrs
}

func (s shards) checkSpread(t *rapid.T, ports int, nodes []topology.SlotNode) {
	members, hasZones := len(nodes), slices.ContainsFunc(nodes, func(n topology.SlotNode) bool { return n.Zone != nodes[0].Zone })
	masters := slices.DeleteFunc(slices.Sorted(maps.Keys(s)), func(addr string) bool { return s[addr].slots == "" })
	for _, master := range masters {
		hosts := map[string]bool{}
		for _, addr := range append(s.replicasOf(master), master) {
			host, _ := hostPort(addr)
			hosts[host] = true
		}
		addrs, most := 1+len(s.replicasOf(master)), min(1+ports, members)
		ok := len(hosts) == 1 && addrs == most
		if hasZones {
			ok = len(hosts) == addrs && addrs >= most-(members-len(masters)) && addrs <= most
		}
		if !ok {
			t.Fatalf("%s, one of %d masters, has the replicas %v", master, len(masters), s.replicasOf(master))
		}
	}
}

// port runs commands as a port of the cluster view does.
type port struct {
	*rapid.T
	commands []dispatch.Command
	table    *topology.SlotTable
	number   topology.Port
}

type silentNode struct{ admin.Node }

func (silentNode) Info() []admin.Section { return nil }

type fixedCluster struct {
	dispatch.Cluster
	table *topology.SlotTable
}

func (c fixedCluster) Slots() *topology.SlotTable { return c.table }
func (c fixedCluster) Members() int               { return len(c.table.Nodes) }
func (c fixedCluster) Quorum() (n, r, w int)      { return 3, 2, 2 }

func (p port) do(line string) any {
	args := bytes.Fields([]byte(line))
	i := slices.IndexFunc(p.commands, func(c dispatch.Command) bool { return c.Name == string(args[0]) })
	settings := new(atomic.Pointer[dispatch.Settings])
	settings.Store(&dispatch.Settings{})
	return p.commands[i].Run(&dispatch.Caller{
		Server:  &dispatch.Server{Cluster: fixedCluster{table: p.table}, Now: time.Now, CurrentSettings: settings},
		Session: &session.Session{Client: &session.Client{View: topology.ClusterView, ReplicaPort: p.number}},
	}, args)
}

// check returns what the port shows, if all its commands agree on that.
func (p port) check() shards {
	shown, myself := p.byNodes()
	if myself != p.table.Own(p.number).Addr() || shown[myself].id != p.do("cluster|myid") {
		p.Fatalf("%s takes itself for %q", p.table.Own(p.number).Addr(), myself)
	}
	live := maps.Clone(shown)
	for _, n := range p.table.Nodes {
		if !n.Up && shown[n.Addr()].slots == "" {
			maps.DeleteFunc(live, func(_ string, s shownNode) bool { return s.master == n.Addr() })
		}
	}
	if got := p.byShards(); !maps.Equal(got, live) {
		p.Fatalf("SHARDS has %v, and NODES %v", got, live)
	}
	serving := maps.Clone(shown)
	maps.DeleteFunc(serving, func(_ string, n shownNode) bool { return shown[n.master].slots == "" })
	if got := p.bySlots(); !maps.Equal(got, serving) {
		p.Fatalf("SLOTS has %v, and NODES %v", got, serving)
	}
	info := string(p.do("info replication").(proto.Text))
	role, others, field := "slave", []string{shown[myself].master}, "master_repl_offset:1"
	if shown[myself].master == myself {
		role, others, field = "master", shown.replicasOf(myself), fmt.Sprint("connected_slaves:", p.do("wait 1 0"))
	}
	for _, text := range []string{info, fmt.Sprint("role:", strings.TrimPrefix(fmt.Sprint(p.do("role")), "["))} {
		var named []string
		for _, m := range hostAndPort.FindAllStringSubmatch(text, -1) {
			named = append(named, m[1]+":"+m[2])
		}
		if slices.Sort(named); !slices.Equal(named, others) || !strings.Contains(text, "role:"+role) || !strings.Contains(info, field) {
			p.Fatalf("%s is a %s with %v and %s, but says %s", myself, role, others, field, text)
		}
	}
	return shown
}

var hostAndPort = regexp.MustCompile(`(10\.0\.0\.\d+)\D+(\d+)`)

func (p port) byNodes() (s shards, myself string) {
	s, addrOf := shards{}, map[string]string{}
	for line := range strings.Lines(string(p.do("cluster|nodes").(proto.Text))) {
		w := strings.Fields(line)
		addr, _, _ := strings.Cut(w[1], "@")
		n := shownNode{w[0], addr, strings.Join(w[8:], " ")}
		if addrOf[n.id] = addr; strings.Contains(w[2], "slave") {
			n.master = addrOf[w[3]]
		}
		if s.add(p.T, addr, n); strings.Contains(w[2], "myself") {
			myself += addr
		}
	}
	return s, myself
}

func addSlots(slots string, bounds []any) string {
	return strings.TrimSpace(slots + " " + ring.Range{Lo: uint16(bounds[0].(int)), Hi: uint16(bounds[1].(int))}.String())
}

func (p port) byShards() shards {
	field := func(of any, name any) any { return of.(proto.Map)[slices.Index(of.(proto.Map), name)+1] }
	s := shards{}
	for _, shard := range p.do("cluster|shards").([]any) {
		var n shownNode
		for bounds := range slices.Chunk(field(shard, "slots").([]any), 2) {
			n.slots = addSlots(n.slots, bounds)
		}
		for _, node := range field(shard, "nodes").([]any) {
			addr := fmt.Sprint(field(node, "ip"), ":", field(node, "port"))
			if n.id = field(node, "id").(string); field(node, "role") == "master" {
				n.master = addr
			}
			s.add(p.T, addr, n)
			n.slots = ""
		}
	}
	return s
}

func (p port) bySlots() shards {
	addrOf := func(node any) string { return fmt.Sprint(node.([]any)[0], ":", node.([]any)[1]) }
	s, nodesOf, next := shards{}, map[string]string{}, 0
	for _, entry := range p.do("cluster|slots").([]any) {
		r := entry.([]any)
		master := addrOf(r[2])
		if nodesOf[master] == "" {
			nodesOf[master] = fmt.Sprint(r[2:])
			for _, node := range r[2:] {
				s.add(p.T, addrOf(node), shownNode{id: node.([]any)[2].(string), master: master})
			}
		}
		if r[0] != next || nodesOf[master] != fmt.Sprint(r[2:]) {
			p.Fatalf("%v follows slot %d, in the shard %s", r, next-1, nodesOf[master])
		}
		s[master], next = shownNode{s[master].id, master, addSlots(s[master].slots, r)}, r[1].(int)+1
	}
	if next != ring.Slots {
		p.Fatalf("the slots end before %d", next)
	}
	return s
}
