package loader

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/cmd/internal/cli/connect"
	"github.com/dynaring/dynaring/cmd/internal/node/status/report"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/ring"
)

const (
	writersPerServer = 2               // while one waits for its replies, the server works for the other
	maxPieceBytes    = 64 << 10        // a busy node stores this well within its --timeout
	probeTimeout     = 2 * time.Second // for a member to say who it is
)

// servers is what the loader knows about its target. It does not change: writers find their way
// after a failure by trying the next address, and by MOVED.
type servers struct {
	onRetry func(cause error) // for the links; see Options.OnRetry

	target      connect.Target
	dynaring    bool
	siblings    bool     // it has DDUMP, and restores its payloads
	sharded     bool     // a Redis Cluster
	addrs       []string // the reachable members; at least one
	leaders     [ring.Slots]uint16
	maxValue    int           // bytes of a string
	clockOffset time.Duration // the target's clock minus ours
}

// discoverServers asks the target what it is. The user may lack the permission for any of the
// questions; the loader then writes through the one address that it was given.
func discoverServers(ctx context.Context, target connect.Target) (*servers, error) {
	client := target.Client(replyTimeout)
	defer client.Close()
	defer context.AfterFunc(ctx, func() { client.Close() })()
	if err := client.Ping(ctx).Err(); err != nil && !redis.HasErrorPrefix(err, "NOPERM") && !redis.IsLoadingError(err) {
		return nil, target.Explain(err)
	}
	s := &servers{target: target, maxValue: proto.MaxBulk}
	if now, err := client.Time(ctx).Result(); err == nil {
		s.clockOffset = time.Until(now)
	}
	const maxValue = "proto-max-bulk-len"
	if n, err := strconv.Atoi(client.ConfigGet(ctx, maxValue).Val()[maxValue]); err == nil {
		s.maxValue = n
	}
	// DCLUSTER alone fails either way, but unlike INFO it needs no permission to tell, and unlike DGET
	// it is not disabled with a command of Redis.
	err := client.Do(ctx, "DCLUSTER").Err()
	s.dynaring = err != nil && !strings.Contains(err.Error(), "unknown command")
	s.siblings = s.dynaring && HasDDump(ctx, client)
	nodes := parseClusterNodes(client.ClusterNodes(ctx).Val())
	if s.dynaring {
		identify := clusterNodeID
		if len(nodes) == 0 { // --addr-mode standalone
			nodes, identify = ringNodes(ctx, client), memberID
		}
		s.assignSlots(nodes, probeMembers(ctx, target, MemberAddrs(ctx, client, target.UsesTLS()), identify))
	} else if s.sharded = len(nodes) > 0; s.sharded {
		s.assignSlots(nodes, probeMembers(ctx, target, masterAddrs(nodes), clusterNodeID))
	}
	if len(s.addrs) == 0 {
		s.addrs = []string{target.Addr()}
	}
	return s, ctx.Err()
}

// clusterNode is a line of CLUSTER NODES.
type clusterNode struct {
	id, addr string
	slots    []string // such as "5" and "10-20"
}

func parseClusterNodes(text string) (nodes []clusterNode) {
	const firstSlotField = 8
	for line := range strings.Lines(text) {
		if f := strings.Fields(line); len(f) >= firstSlotField {
			addr, _, _ := strings.Cut(f[1], "@")
			nodes = append(nodes, clusterNode{id: f[0], addr: addr, slots: f[firstSlotField:]})
		}
	}
	return nodes
}

func clusterNodeID(ctx context.Context, client *redis.Client) string {
	return client.ClusterMyID(ctx).Val()
}

// ringNodes stands in for CLUSTER NODES where dynaring refuses that. Its IDs are those of memberID.
// If the user may not read the ring, the nodes have no slots.
func ringNodes(ctx context.Context, client *redis.Client) (nodes []clusterNode) {
	led := map[any][]string{}
	ranges, _ := client.Do(ctx, "DCLUSTER", "RING").Slice()
	for _, r := range ranges {
		fields := fieldsOf(r)
		if owners, _ := fields["owners"].([]any); len(owners) > 0 {
			led[owners[0]] = append(led[owners[0]], fmt.Sprint(fields["first"], "-", fields["last"]))
		}
	}
	status := askStatus(ctx, client)
	for _, m := range status.Members {
		nodes = append(nodes, clusterNode{id: status.Cluster + "/" + m.Name, slots: led[m.Name]})
	}
	return nodes
}

func memberID(ctx context.Context, client *redis.Client) string {
	status := askStatus(ctx, client)
	return status.Cluster + "/" + status.Self
}

// askStatus returns the status of a dynaring cluster; it is empty if the server does not tell.
func askStatus(ctx context.Context, client *redis.Client) report.Status {
	status, _ := report.Parse(client.Do(ctx, "DCLUSTER", "STATUS").Val())
	return status
}

func masterAddrs(nodes []clusterNode) (addrs []string) {
	for _, n := range nodes {
		if len(n.slots) > 0 {
			addrs = append(addrs, bracketHost(n.addr))
		}
	}
	return addrs
}

// bracketHost converts an address of Redis Cluster, which leaves IPv6 hosts bare.
func bracketHost(addr string) string {
	i := strings.LastIndexByte(addr, ':')
	return net.JoinHostPort(strings.Trim(addr[:max(i, 0)], "[]"), addr[i+1:])
}

// MemberAddrs returns the addresses at which the members of a dynaring cluster serve all keys.
func MemberAddrs(ctx context.Context, client *redis.Client, tls bool) (addrs []string) {
	for _, m := range askStatus(ctx, client).Members {
		if addr := m.ClientAddr(tls); addr != "" {
			addrs = append(addrs, addr)
		}
	}
	return addrs
}

// fieldsOf reads a map reply, which in RESP2 is alternating names and values.
func fieldsOf(reply any) map[string]any {
	items, _ := reply.([]any)
	fields := map[string]any{}
	for i := 0; i+1 < len(items); i += 2 {
		name, _ := items[i].(string)
		fields[name] = items[i+1]
	}
	return fields
}

// probeMembers returns the addresses that answer, by the node ID that they answer with. Behind
// address translation, a member's address may lead nowhere, or to an unrelated server.
func probeMembers(
	ctx context.Context, target connect.Target, addrs []string, identify func(context.Context, *redis.Client) string,
) map[string]string {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	ids := make([]string, len(addrs))
	var probes sync.WaitGroup
	for i, addr := range addrs {
		probes.Go(func() {
			client := target.At(addr).Client(probeTimeout)
			defer client.Close()
			ids[i] = identify(ctx, client)
		})
	}
	probes.Wait()
	byID := map[string]string{}
	for i, id := range ids {
		byID[id] = addrs[i]
	}
	return byID
}

// assignSlots gives each slot to its leader. The slots of a leader that cannot be reached are
// spread over the other members, which forward them.
func (s *servers) assignSlots(nodes []clusterNode, addrByID map[string]string) {
	nodes = slices.DeleteFunc(nodes, func(n clusterNode) bool { return addrByID[n.id] == "" })
	if len(nodes) == 0 {
		return
	}
	for slot := range s.leaders {
		s.leaders[slot] = uint16(slot / writersPerServer % len(nodes))
	}
	for i, n := range nodes {
		s.addrs = append(s.addrs, addrByID[n.id])
		for _, r := range n.slots {
			first, last := parseSlotRange(r)
			for slot := first; slot <= min(last, ring.Slots-1); slot++ {
				s.leaders[slot] = uint16(i)
			}
		}
	}
}

// parseSlotRange returns an empty range for anything else, such as a slot that is migrating.
func parseSlotRange(text string) (first, last int) {
	from, to, isRange := strings.Cut(text, "-")
	if !isRange {
		to = from
	}
	first, err := strconv.Atoi(from)
	if err != nil {
		return 0, -1
	}
	last, _ = strconv.Atoi(to)
	return first, last
}

func (s *servers) pieceBytes() int { return min(maxPieceBytes, s.maxValue/2) }

func (s *servers) writerCount() int { return len(s.addrs) * writersPerServer }

func (s *servers) writerOf(slot uint16) int {
	return int(s.leaders[slot])*writersPerServer + int(slot)%writersPerServer
}

// linkFor returns a link that begins at a writer's own server. The address that the user gave is
// among its fallbacks, because it may be a load balancer that knows newer members.
func (s *servers) linkFor(writer int) *link {
	home := writer / writersPerServer
	addrs := slices.Concat(s.addrs[home:], s.addrs[:home])
	if !slices.Contains(addrs, s.target.Addr()) {
		addrs = append(addrs, s.target.Addr())
	}
	return &link{target: s.target.At(addrs[0]), addrs: addrs, onRetry: s.onRetry}
}
