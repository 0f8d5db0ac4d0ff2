package system

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/tools/bench/load"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/measure"
)

// Kvrocks is a master with two replicas. Writes wait until the master and one replica have synced them, or
// with Options.Unsynced for neither. A sync blocks its worker, so it takes many workers to share one.
func Kvrocks(args ...string) Spec {
	return Spec{"Kvrocks", func(s *System, o measure.Options) error {
		master := load.Servers{Addrs: []string{s.Addr()}, Clients: o.Clients}
		args := append([]string{"--log-dir", "stdout"}, args...)
		if !o.Unsynced {
			master.Wait = "WAIT 1 1000" // without a timeout, the last WAIT of a turn sometimes never returns
			args = append(args, "--workers", "16", "--rocksdb.write_options.sync", "yes", "--replication-group-sync", "yes")
		}
		s.Loader, s.ready = master, func(ctx context.Context) bool { return kvrocksCaughtUp(ctx, s.Addr()) }
		return s.launchMaster(o, "kvrocks", Replicas, args)
	}}
}

// kvrocksCaughtUp reports whether both replicas are connected, and lack no write.
func kvrocksCaughtUp(ctx context.Context, master string) bool {
	c := load.NodeClient(master)
	defer c.Close()
	return strings.Count(c.Info(ctx, "replication").Val(), ",lag=0") == Replicas-1
}

// withoutWaitAOF matches the versions of Redis before 7.2.
var withoutWaitAOF = regexp.MustCompile(`^([0-6]|7\.0)\.`)

// ReplicatedRedis is a master with two replicas. Writes wait until the master and one replica have synced
// them, or with Options.Unsynced until one replica has them in memory.
func ReplicatedRedis() Spec {
	return Spec{"Redis", func(s *System, o measure.Options) error {
		if o.Unsynced {
			return launchRedis(Replicas, "WAIT 1 0")(s, o)
		}
		if program, err := findProgram(o, "redis-server"); err == nil && withoutWaitAOF.MatchString(VersionOf(program, "--version")) {
			return fmt.Errorf("%s has no WAITAOF, and Redis 7.2 or later is %w", program, ErrMissing)
		}
		return launchRedis(Replicas, "WAITAOF 1 1 0", "--appendonly", "yes", "--appendfsync", "always")(s, o)
	}}
}

// SingleRedis is one server that keeps its data in memory alone.
func SingleRedis() Spec { return Spec{"Redis, one server", launchRedis(1, "")} }

// launchRedis starts a master and nodes-1 replicas. wait is as in [load.Servers].
func launchRedis(nodes int, wait string, args ...string) func(*System, measure.Options) error {
	return func(s *System, o measure.Options) error {
		master := s.Addr()
		s.Loader = load.Servers{Addrs: []string{master}, Clients: o.Clients, Wait: wait}
		s.ready = func(ctx context.Context) bool { return redisCaughtUp(ctx, master, nodes-1) }
		s.save = func(ctx context.Context) error {
			c := load.PatientClient(master)
			defer c.Close()
			return c.Save(ctx).Err()
		}
		args := append([]string{"--save", "", "--repl-diskless-sync-delay", "0", "--protected-mode", "no"}, args...)
		return s.launchMaster(o, "redis-server", nodes, args)
	}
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
	s.Version = name + " " + VersionOf(program, "--version")
	secure := o.TLS != nil && speaksTLS(program)
	s.reach = func(_ context.Context, plain load.Servers, via Interface) (load.Servers, error) {
		return reachMaster(o, plain, via, secure)
	}
	for i := range nodes {
		own := []string{"--bind", ipOf(o, i), "--port", strconv.Itoa(o.Port + i), "--dir", dataDir(o, i)}
		if i > 0 {
			own = append(own, "--slaveof", ipOf(o, 0)+" "+strconv.Itoa(o.Port))
		} else if secure {
			own = append(append(own, "--tls-port", strconv.Itoa(o.Port+tlsPort)), certificateFlags(o)...)
		}
		if err := s.launchNode(o, i, program, slices.Concat(own, args)...); err != nil {
			return err
		}
	}
	return nil
}
