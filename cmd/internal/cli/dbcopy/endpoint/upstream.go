package endpoint

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/cmd/internal/cli/connect"
)

const (
	// maxReplicaLag is how long a replica may take to get a write, and its master to answer.
	maxReplicaLag = 10 * time.Second
	// maxChain is how many servers may be above a replica, which also ends a circle of replicas.
	maxChain = 8
	// offsetInterval is the time between two looks at a replica that is behind.
	offsetInterval = 10 * time.Millisecond
)

// StaleError means that a replica may lack writes of its master. It is transient.
type StaleError struct{ reason string }

func (e StaleError) Error() string { return e.reason }

// IsStale reports whether err is a [StaleError].
func IsStale(err error) bool {
	_, ok := errors.AsType[StaleError](err)
	return ok
}

func stalef(format string, args ...any) error { return StaleError{fmt.Sprintf(format, args...)} }

// Server is a server with its answer to INFO.
type Server struct {
	connect.Target
	Info Info
}

// IsReplica reports whether the server has a master.
func (s Server) IsReplica() bool { return s.Info["role"] == "slave" }

// master returns a master of a replica; only an active one has several. A loopback address means the replica's machine.
func (s Server) master(i int) connect.Target {
	host := s.Info[masterField(i, "host")]
	if own, _, err := net.SplitHostPort(s.Addr()); err == nil && isLoopback(host) && !isLoopback(own) {
		host = own
	}
	return s.At(net.JoinHostPort(host, s.Info[masterField(i, "port")]))
}

func isLoopback(host string) bool { return host == "localhost" || net.ParseIP(host).IsLoopback() }

// Chain is a server, followed by its master, that one's master, and so on. An active replica is
// followed by each of its masters instead.
type Chain []Server

// Offset returns how many bytes the last master has written to its replication stream. All
// servers of a chain count alike.
func (c Chain) Offset() int64 { return c[len(c)-1].Info.Int("master_repl_offset") }

// Upstream asks the masters above a replica. A replica alone cannot tell whether it is up to date:
// it calls a silent link "up" for a minute. The zero value is ready for use, and only Close may be
// called concurrently.
type Upstream struct {
	mu      sync.Mutex
	clients [maxChain]*redis.Client // by their place in the chain
	closed  bool
}

// Close closes the connections.
func (u *Upstream) Close() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.closed = true
	for _, client := range u.clients {
		if client != nil {
			client.Close()
		}
	}
}

// Trace returns the chain that begins at a server, or a [StaleError] if one of its links is broken.
func (u *Upstream) Trace(ctx context.Context, s Server) (Chain, error) {
	if s.isActive() {
		return u.traceActive(ctx, s)
	}
	chain := Chain{s}
	for s.IsReplica() {
		master, err := u.askMaster(ctx, chain, s, 0)
		if err != nil {
			return nil, err
		}
		if master.Info["master_replid"] != s.Info["master_replid"] {
			return nil, stalef("the replica %s has another history than the server at its master's address, %s", s.Target, master.Target)
		}
		s, chain = master, append(chain, master)
	}
	return chain, nil
}

// askMaster returns the i-th master of a replica, which is to be the next server of a chain.
func (u *Upstream) askMaster(ctx context.Context, chain Chain, replica Server, i int) (Server, error) {
	master := replica.master(i)
	switch {
	case replica.Info[masterField(i, "link_status")] != "up":
		return Server{}, stalef("the replica %s has no link to its master %s", replica.Target, master)
	case len(chain) > maxChain:
		return Server{}, stalef("there are more than %d servers above the replica %s", maxChain, chain[0].Target)
	}
	text, err := u.ask(ctx, len(chain)-1, master)
	if err != nil {
		return Server{}, stalef("the master of the replica %s cannot be asked what it has (%v)", replica.Target, master.Explain(err))
	}
	return Server{master, ParseInfo(text)}, nil
}

func (u *Upstream) ask(ctx context.Context, place int, master connect.Target) (string, error) {
	u.mu.Lock()
	client := u.clients[place]
	if client == nil || client.Options().Addr != master.Addr() {
		if client != nil {
			client.Close()
		}
		if client = master.Client(maxReplicaLag); u.closed {
			client.Close()
		}
		u.clients[place] = client
	}
	u.mu.Unlock()
	return client.Info(ctx).Result()
}

// AwaitMaster returns when a server has all that its master had at the call, or a [StaleError].
func (u *Upstream) AwaitMaster(ctx context.Context, server connect.Target, client *redis.Client) error {
	var first Chain
	for deadline := time.Now().Add(maxReplicaLag); ; time.Sleep(offsetInterval) {
		text, err := client.Info(ctx, "replication").Result()
		if err != nil {
			return err
		}
		s := Server{server, ParseInfo(text)}
		if !s.IsReplica() && !s.isActive() {
			return nil
		}
		if first == nil || !s.hasLinksOf(first[0]) {
			if first, err = u.Trace(ctx, s); err != nil {
				return err
			}
			continue // a full resync may have begun since the server has answered
		}
		if s.hasReached(first) {
			return nil
		}
		if time.Now().After(deadline) {
			return stalef("the replica %s is more than %v behind its master", server, maxReplicaLag)
		}
	}
}

// hasLinksOf reports whether a replica's links are up, and are those that it had earlier.
func (s Server) hasLinksOf(earlier Server) bool {
	for i := range s.Info.countMasters() {
		if s.Info[masterField(i, "link_status")] != "up" {
			return false
		}
	}
	return s.Info.countMasters() == earlier.Info.countMasters() && s.Info["master_replid"] == earlier.Info["master_replid"]
}

// hasReached reports whether a replica has all that the masters of its chain had.
func (s Server) hasReached(chain Chain) bool {
	if !s.isActive() {
		return s.Info.Int(offsetField(0)) >= chain.Offset()
	}
	for i, master := range chain[1:] { // each counts its own stream
		if s.Info.Int(offsetField(i)) < master.Info.Int("master_repl_offset") {
			return false
		}
	}
	return true
}

// AwaitMaster is [Upstream.AwaitMaster] for one use. The shards of a cluster are masters.
func (e Endpoint) AwaitMaster(ctx context.Context) error {
	if !e.Replica && !e.Active || e.Cluster {
		return nil
	}
	var u Upstream
	defer u.Close()
	client := e.Client(ReplyTimeout)
	defer client.Close()
	return u.AwaitMaster(ctx, e.Target, client)
}
