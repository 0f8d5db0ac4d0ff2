package sentinel

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/resp/dispatch"
)

const (
	errNoMaster = command.Fault("NOQUORUM this Sentinel knows no ready node: ask another one. `dynaring cluster status` says what is wrong")
	errReadOnly = command.Fault("ERR this Sentinel is read-only: every ready node is a master. To move a node's clients, stop the node")
)

var help = []proto.Simple{
	"SENTINEL <subcommand> [<argument> ...], where <subcommand> is one of:",
	"CKQUORUM name", "    Check that a ready node is known.",
	"GET-MASTER-ADDR-BY-NAME name", "    Get the address of the node that this client should use.",
	"MASTER name", "    Describe that node.",
	"MASTERS", "    Describe that node once for each name of --sentinel-name.",
	"MYID", "    Get this node's id.",
	"REPLICAS name", "    List the other ready nodes, for clients that read from replicas.",
	"SENTINELS name", "    List the Sentinel ports of the other nodes.",
}

// sentinel serves SENTINEL.
func (c *conn) sentinel(ctx context.Context, args [][]byte) any {
	c.s.opts.AwaitView(ctx)
	v := &c.s.current.Load().View
	sub := strings.ToLower(string(args[1]))
	switch sub {
	case "help", "myid", "masters", "primaries":
		if len(args) != 2 {
			return command.ErrArity("sentinel|" + sub)
		}
	case "ckquorum", "get-master-addr-by-name", "get-primary-addr-by-name", "master", "primary", "replicas", "slaves", "sentinels":
		if len(args) != 3 {
			return command.ErrArity("sentinel|" + sub)
		}
		c.s.noteName(ctx, v, string(args[2]))
	case "failover", "monitor", "remove", "reset", "set", "config", "flushconfig":
		return errReadOnly
	default:
		return dispatch.ErrSubcommand(args)
	}

	m, found := v.masterFor(c.from)
	switch sub {
	case "help":
		return help
	case "myid":
		return v.Self.ID
	case "sentinels":
		return c.describePeers(v)
	case "ckquorum":
		if !found {
			return errNoMaster
		}
		return proto.Simple(fmt.Sprintf("OK %d usable Sentinels. Each of their nodes takes writes", len(v.Ready)))
	}

	// Several libraries give up after an error or a null. All ask the next Sentinel if the
	// connection ends.
	if !found {
		return lastReplies{}
	}
	c.s.asked.Store(true)
	switch sub {
	case "masters", "primaries":
		var all []any
		for _, name := range c.s.opts.Names {
			all = append(all, c.describeMaster(v, name, m))
		}
		return all
	case "master", "primary":
		return c.describeMaster(v, string(args[2]), m)
	case "replicas", "slaves":
		return describeReplicas(v.replicasFor(c.from), m)
	}
	return []string{m.host, m.port}
}

// describe returns the first fields of a master, a replica or a Sentinel. Some clients read them by position.
func describe(name, host, port, id, flags string) proto.Map {
	return proto.Map{
		"name", name, "ip", host, "port", port, "runid", id, "flags", flags,
		"link-pending-commands", "0", "link-refcount", "1",
	}
}

func (c *conn) describeMaster(v *View, name string, m instance) proto.Map {
	return append(describe(name, m.host, m.port, m.ID, "master"),
		"role-reported", "master", "config-epoch", "0", "num-slaves", strconv.Itoa(len(v.replicasFor(c.from))),
		"num-other-sentinels", strconv.Itoa(len(v.peersFor(c.from))), "quorum", "1",
	)
}

func describeReplicas(replicas []instance, of instance) []any {
	all := []any{}
	for _, r := range replicas {
		all = append(all, append(describe(net.JoinHostPort(r.host, r.port), r.host, r.port, r.ID, "slave"),
			"role-reported", "slave", "master-link-down-time", "0", "master-link-status", "ok", "master-host", of.host, "master-port", of.port,
			"slave-priority", "100", "slave-repl-offset", "0", "replica-announced", "1",
		))
	}
	return all
}

// describePeers lists the other Sentinels. The ready ones come first, as clients try them in order.
func (c *conn) describePeers(v *View) []any {
	var ready, down []any
	for _, n := range v.peersFor(c.from) {
		host, port, err := net.SplitHostPort(n.Sentinel.forClient(c.from.byTLS))
		switch {
		case err != nil:
		case v.isReady(n):
			ready = append(ready, describe(n.ID, host, port, n.ID, "sentinel"))
		default:
			down = append(down, describe(n.ID, host, port, n.ID, "s_down,sentinel"))
		}
	}
	return slices.Concat(ready, down)
}

func (c *conn) role(context.Context, [][]byte) any { return []any{"sentinel", c.s.opts.Names} }

// info serves INFO, with the sections by which clients and monitors recognise a Sentinel.
func (c *conn) info(_ context.Context, args [][]byte) any {
	wanted := func(section string) bool {
		return len(args) == 1 || slices.ContainsFunc(args[1:], func(arg []byte) bool {
			return command.OneOf(arg, section, "DEFAULT", "ALL", "EVERYTHING") >= 0
		})
	}
	v := &c.s.current.Load().View
	var sections []string
	if wanted("SERVER") {
		sections = append(sections, fmt.Sprintf("# Server\r\nredis_version:%s\r\nredis_mode:sentinel\r\nrun_id:%s\r\n", c.s.opts.Version, v.Self.ID))
	}
	if wanted("CLIENTS") {
		sections = append(sections, fmt.Sprintf("# Clients\r\nconnected_clients:%d\r\n", c.s.Stats().Pending))
	}
	if wanted("SENTINEL") {
		sections = append(sections, c.infoSentinel(v))
	}
	return proto.Text(strings.Join(sections, "\r\n"))
}

func (c *conn) infoSentinel(v *View) string {
	status, addr := "odown", "?:0"
	if m, ok := v.masterFor(c.from); ok {
		status, addr = "ok", net.JoinHostPort(m.host, m.port)
	}
	var b strings.Builder
	fmt.Fprintf(&b, "# Sentinel\r\nsentinel_masters:%d\r\nsentinel_tilt:0\r\n", len(c.s.opts.Names))
	for i, name := range c.s.opts.Names {
		fmt.Fprintf(&b, "master%d:name=%s,status=%s,address=%s,slaves=%d,sentinels=%d\r\n",
			i, name, status, addr, len(v.replicasFor(c.from)), len(v.peersFor(c.from))+1)
	}
	return b.String()
}
