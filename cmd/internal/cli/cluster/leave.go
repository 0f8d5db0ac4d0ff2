package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/cmd/internal/cli/connect"
	"github.com/dynaring/dynaring/cmd/internal/node/health"
	"github.com/dynaring/dynaring/cmd/internal/node/status/report"
	"github.com/dynaring/dynaring/storage/wakeup"
)

// This file makes `cluster leave` wait until the node has left, and its ports are free.

const (
	// stopTime is how long a node that has left may take to stop.
	stopTime = 10 * time.Second
	// stopEvery is how often awaitStop checks whether the node has stopped.
	stopEvery = 20 * time.Millisecond
)

// awaitDeparture waits until a node has left and stopped. An error ends only the wait, not the
// departure.
func (a commands) awaitDeparture(ctx context.Context, t connect.Target, name string, until time.Time) error {
	fmt.Fprintf(a.Stdout, "%s is leaving: the other nodes take over its slots\n", name)
	var last report.Status
	var leaver report.Member
	saidDown, saidStalls := false, map[string]bool{}
	for time.Now().Before(until) {
		s, err := refetchStatus(ctx, t, last, name)
		if err != nil {
			return fmt.Errorf("%s goes on leaving, but %s does not answer: ask another node with dynaring cluster status: %w", name, t, err)
		}
		s.Connection = t.Args()
		m, isMember := s.Member(name)
		if !isMember {
			if awaitStop(ctx, leaver) {
				fmt.Fprintf(a.Stdout, "%s has left, and waits to be stopped: it has --first-nodes, and would join again after a restart\n", name)
			} else {
				fmt.Fprintf(a.Stdout, "%s has left and has stopped\n", name)
			}
			return nil
		}
		if !m.Leaving {
			return errStays(name)
		}
		if report.IsDown(m) && !saidDown {
			saidDown = true
			fmt.Fprintf(a.Stdout, "%s is down: the other nodes take over its slots, but it is a member until it is started again and leaves by itself. If it is gone for good: %s\n",
				name, report.ChangeCommand(t.Args(), "remove "+name))
		}
		for _, f := range slices.Concat(s.LackOfRoom(), s.StallFindings()) {
			if !saidStalls[f.Problem] {
				saidStalls[f.Problem] = true
				fmt.Fprintln(a.Stdout, f.String())
			}
		}
		last, leaver = s, m
		if wakeup.Sleep(ctx, settledEvery) != nil {
			return ctx.Err()
		}
	}
	return fmt.Errorf("%s is still leaving: see dynaring cluster status", name)
}

// errStays is the error if a member no longer leaves. A concurrent change may overrule a leave after a
// network partition has healed.
func errStays(name string) error {
	return fmt.Errorf("%s stays: its leave was cancelled, or was overruled because another member has left or was removed meanwhile. "+
		"dynaring cluster history says which", name)
}

// refetchStatus fetches the status again. It opens a new connection each time, because a leaving node
// waits for its clients to disconnect. If the node t no longer answers, as it may be
// the leaving one, it asks the other members in s.
func refetchStatus(ctx context.Context, t connect.Target, s report.Status, leaving string) (report.Status, error) {
	client, now, err := reachMember(ctx, t, s, func(name string) bool { return name == leaving })
	if err == nil {
		client.Close()
	}
	return now, err
}

// reachMember returns a client of the first node that answers, and its status. It asks t, and then
// the members in s that do not leave. If none answers, the error is that of t.
func reachMember(ctx context.Context, t connect.Target, s report.Status, leaves func(name string) bool) (*redis.Client, report.Status, error) {
	addrs := []string{t.Addr()}
	for _, m := range s.Members {
		if addr := m.ClientAddr(t.UsesTLS()); !leaves(m.Name) && m.Up() && addr != "" {
			addrs = append(addrs, addr)
		}
	}
	var failed error
	for _, addr := range addrs {
		client := t.At(addr).Client(adminTimeout)
		now, err := fetchStatus(ctx, client)
		if err == nil {
			return client, now, nil
		}
		client.Close()
		if failed == nil {
			failed = err
		}
	}
	return nil, report.Status{}, failed
}

// portsOf returns the addresses on which a member listens. Those that it closes last are at
// the end.
func portsOf(m report.Member) []string {
	return slices.DeleteFunc([]string{
		m.Addr, m.TLSAddr, m.SentinelAddr, m.TLSSentinelAddr, m.HTTPAddr, m.ClusterAddr, m.TLSClusterAddr, m.GossipAddr, m.PeerAddr,
		m.ReplicaAddr, m.TLSReplicaAddr,
	}, func(addr string) bool { return addr == "" })
}

// awaitStop waits until a stopping node's ports refuse connections, as seen from this machine, so
// that the next program can use them. It returns true if the process stays, to answer probes.
func awaitStop(ctx context.Context, m report.Member) (stays bool) {
	ctx, cancel := context.WithTimeout(ctx, stopTime)
	defer cancel()
	for _, addr := range portsOf(m) {
		for isOpen(ctx, addr) {
			if addr == m.HTTPAddr && reportsLeft(ctx, addr) {
				return true
			}
			if wakeup.Sleep(ctx, stopEvery) != nil {
				return false
			}
		}
	}
	return false
}

func isOpen(ctx context.Context, addr string) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	conn, err := connect.DialContext(ctx, "tcp", addr)
	if err == nil {
		conn.Close()
	}
	return err == nil
}

// reportsLeft reports whether the node at an HTTP port has left, and waits to be stopped.
func reportsLeft(ctx context.Context, addr string) bool {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+addr+"/health", nil)
	if err != nil {
		return false
	}
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	var c health.Condition
	return json.NewDecoder(response.Body).Decode(&c) == nil && c.Status == health.Left
}
