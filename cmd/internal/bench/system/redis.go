package system

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/bench/load"
	"github.com/dynaring/dynaring/cmd/internal/bench/measure"
)

// Kvrocks is a master with two replicas, for which writes do not wait.
func Kvrocks(args ...string) Spec {
	return Spec{"Kvrocks", func(s *System, o measure.Options) error {
		master := localAddr(o.Port)
		s.Loader = load.Servers{Addrs: []string{master}, Clients: o.Clients}
		s.ready = func(ctx context.Context) bool { return kvrocksCaughtUp(ctx, master) }
		return s.launchMaster(o, "kvrocks", Replicas, append([]string{"--log-dir", "stdout"}, args...))
	}}
}

// kvrocksCaughtUp reports whether both replicas are connected, and lack no write.
func kvrocksCaughtUp(ctx context.Context, master string) bool {
	c := load.NodeClient(master)
	defer c.Close()
	return strings.Count(c.Info(ctx, "replication").Val(), ",lag=0") == Replicas-1
}

// RedisWait is a master with two replicas. Writes wait for one of them, as they do at W = 2.
func RedisWait() Spec { return Redis("Redis, WAIT 1", Replicas) }

// Redis is a master and nodes-1 replicas. With replicas, writes wait for one of them.
func Redis(name string, nodes int, args ...string) Spec {
	return Spec{name, func(s *System, o measure.Options) error {
		master := localAddr(o.Port)
		s.Loader = load.Servers{Addrs: []string{master}, Clients: o.Clients, Wait: nodes > 1}
		s.ready = func(ctx context.Context) bool { return redisCaughtUp(ctx, master, nodes-1) }
		s.save = func(ctx context.Context) error {
			c := load.PatientClient(master)
			defer c.Close()
			return c.Save(ctx).Err()
		}
		args := append([]string{"--save", "", "--repl-diskless-sync-delay", "0"}, args...)
		return s.launchMaster(o, "redis-server", nodes, args)
	}}
}

// redisCaughtUp reports whether a write reaches so many replicas.
func redisCaughtUp(ctx context.Context, master string, replicas int) bool {
	c := load.PatientClient(master)
	defer c.Close()
	if c.Set(ctx, "ready", "", 0).Err() != nil {
		return false
	}
	reached, err := c.Wait(ctx, replicas, time.Second).Result()
	return err == nil && int(reached) == replicas
}

// launchMaster starts a master and its replicas, of a server that takes Redis's settings as flags.
func (s *System) launchMaster(o measure.Options, name string, nodes int, args []string) error {
	program, err := findProgram(o, name)
	if err != nil {
		return err
	}
	s.Version = name + " " + versionOf(program, "--version")
	for i := range nodes {
		own := []string{"--bind", "127.0.0.1", "--port", strconv.Itoa(o.Port + i), "--dir", dataDir(o, i)}
		if i > 0 {
			own = append(own, "--slaveof", "127.0.0.1 "+strconv.Itoa(o.Port))
		}
		if err := s.launchNode(o, i, program, slices.Concat(own, args)...); err != nil {
			return err
		}
	}
	return nil
}
