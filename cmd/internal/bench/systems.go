package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// system is one of the servers or clusters that are compared.
type system struct {
	name      string
	processes []*exec.Cmd
	ready     func(ctx context.Context) bool
	loader
}

// loader sends a load to a system.
type loader interface {
	// fill writes all keys that loads use.
	fill(ctx context.Context) error
	measure(ctx context.Context, l load, length time.Duration) (loadResult, error)
}

// referenceName is the system that ratios refer to. It always runs.
const referenceName = "Redis, WAIT 1"

// Where systems listen: away from the ports that a cluster derives from its own.
const (
	redisPort   = 6900
	etcdPort    = 6950
	comparePort = 7100
)

// starter starts a system's processes, and says how to load them.
type starter struct {
	name  string
	start func(s *system) error
}

// starters are in the order of the tables.
func starters(o options) []starter {
	synced := []string{"--appendonly", "yes", "--appendfsync", "always"}
	return []starter{
		{"dynaring, interval", func(s *system) error { return s.startDynaring(o, "interval", comparePort) }},
		{"dynaring, one", func(s *system) error { return s.startDynaring(o, "one", comparePort+10) }},
		{"dynaring, always", func(s *system) error { return s.startDynaring(o, "always", comparePort+20) }},
		{referenceName, func(s *system) error { return s.startRedis(o, redisPort, 2) }},
		{referenceName + ", synced", func(s *system) error { return s.startRedis(o, redisPort+10, 2, synced...) }},
		{"Redis, one server", func(s *system) error { return s.startRedis(o, redisPort+20, 0) }},
		{etcdName, func(s *system) error { return s.startEtcd(o) }},
	}
}

// errMissing says that a program is not installed.
var errMissing = errors.New("not installed")

// startAll starts and fills every system, except those that are not installed. stop ends
// whatever was started, also after an error.
func startAll(ctx context.Context, o options) (systems []system, stop func(), err error) {
	stop = func() {
		var all sync.WaitGroup
		for _, s := range systems {
			for _, p := range s.processes {
				all.Go(func() { stopProcess(p) })
			}
		}
		all.Wait()
	}
	for _, starter := range starters(o) {
		if starter.name != referenceName && !strings.Contains(starter.name, o.only) {
			continue
		}
		s, began := system{name: starter.name}, time.Now()
		err := starter.start(&s)
		if errors.Is(err, errMissing) && s.name != referenceName {
			fmt.Fprintf(os.Stderr, "%s is left out: %v; `make peers` installs it if it can be had\n", s.name, err)
			continue
		}
		systems = append(systems, s)
		if err == nil {
			err = waitFor(ctx, startLimit, func() bool { return s.ready(ctx) })
		}
		if err == nil {
			err = s.fill(ctx)
		}
		if err != nil {
			return systems, stop, fmt.Errorf("%s: %w", s.name, err)
		}
		fmt.Fprintf(os.Stderr, "%s: started and filled within %v\n", s.name, time.Since(began).Round(time.Millisecond))
	}
	return systems, stop, nil
}

// launch starts one of the system's processes.
func (s *system) launch(log, program string, args ...string) error {
	p, err := launch(log, program, args...)
	if err == nil {
		s.processes = append(s.processes, p)
	} else if errors.Is(err, exec.ErrNotFound) || errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("%s is %w", program, errMissing)
	}
	return err
}

func (s *system) startDynaring(o options, durability string, port int) error {
	c := localCluster{options: o, nodes: initialNodes, port: port, durability: durability}
	s.ready = func(ctx context.Context) bool { return settledAt(ctx, c.addr(0), c.nodes) }
	s.loader = respServers{addrs: []string{c.addr(0), c.addr(1), c.addr(2)}, clients: o.clients}
	p, err := c.launch()
	if err == nil {
		s.processes = append(s.processes, p)
	}
	return err
}

// startRedis starts a master and its replicas. With replicas, writes wait for one of them.
func (s *system) startRedis(o options, port, replicas int, args ...string) error {
	master := "127.0.0.1:" + strconv.Itoa(port)
	s.loader = respServers{addrs: []string{master}, clients: o.clients, wait: replicas > 0}
	s.ready = func(ctx context.Context) bool {
		c := patientClient(master)
		defer c.Close()
		if c.Set(ctx, "ready", "", 0).Err() != nil {
			return false
		}
		reached, err := c.Wait(ctx, replicas, time.Second).Result()
		return err == nil && int(reached) == replicas
	}
	for i := range replicas + 1 {
		data := filepath.Join(o.dir, fmt.Sprintf("redis-%d", port+i))
		if err := os.Mkdir(data, 0o700); err != nil {
			return err
		}
		own := append([]string{"--port", strconv.Itoa(port + i), "--dir", data, "--save", "", "--repl-diskless-sync-delay", "0"}, args...)
		if i > 0 {
			own = append(own, "--replicaof", "127.0.0.1 "+strconv.Itoa(port))
		}
		if err := s.launch(data+".log", "redis-server", own...); err != nil {
			return err
		}
	}
	return nil
}

// release finds the version in what programs print about themselves.
var release = regexp.MustCompile(`(?:^dynaring |v=|Version: )(\S+)`)

// versions names the releases of the programs that are compared.
func versions(o options, systems []system) string {
	list := []string{"dynaring " + version(o.binary, "version"), "redis-server " + version("redis-server", "--version")}
	if slices.ContainsFunc(systems, func(s system) bool { return s.name == etcdName }) {
		list = append(list, "etcd "+version(filepath.Join(filepath.Dir(o.binary), "etcd"), "--version"))
	}
	return strings.Join(list, ", ")
}

func version(program, arg string) string {
	out, _ := exec.Command(program, arg).Output()
	if found := release.FindSubmatch(out); found != nil {
		return string(found[1])
	}
	return "of unknown version"
}
