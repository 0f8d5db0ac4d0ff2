package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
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

const (
	etcdName    = "etcd"
	etcdMembers = 3
)

// etcdServers take their load from the program etcdload, which uses etcd's own client.
type etcdServers struct {
	program   string
	endpoints []string
	clients   int
}

// startEtcd starts etcd's members. `make peers` puts both programs beside dynaring's.
func (s *system) startEtcd(o options) error {
	server := filepath.Join(filepath.Dir(o.binary), "etcd")
	servers := etcdServers{program: server + "load", clients: o.clients}
	if _, err := os.Stat(servers.program); err != nil {
		return fmt.Errorf("%s is %w", servers.program, errMissing)
	}
	var peers []string
	for i := range etcdMembers {
		servers.endpoints = append(servers.endpoints, fmt.Sprintf("http://127.0.0.1:%d", etcdPort+i))
		peers = append(peers, fmt.Sprintf("e%d=http://127.0.0.1:%d", i, etcdPort+10+i))
	}
	s.loader, s.ready = servers, servers.healthy
	for i, endpoint := range servers.endpoints {
		name, peer, _ := strings.Cut(peers[i], "=")
		data := filepath.Join(o.dir, "etcd-"+name)
		err := s.launch(data+".log", server, "--name", name, "--data-dir", data,
			"--listen-client-urls", endpoint, "--advertise-client-urls", endpoint,
			"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
			"--initial-cluster", strings.Join(peers, ","))
		if err != nil {
			return err
		}
	}
	return nil
}

// healthy reports whether every member knows of a leader.
func (e etcdServers) healthy(context.Context) bool {
	for _, endpoint := range e.endpoints {
		reply, err := http.Get(endpoint + "/health")
		if err != nil {
			return false
		}
		reply.Body.Close()
		if reply.StatusCode != http.StatusOK {
			return false
		}
	}
	return true
}

func (e etcdServers) fill(ctx context.Context) error {
	_, err := e.load(ctx)
	return err
}

func (e etcdServers) measure(ctx context.Context, l load, length time.Duration) (a loadResult, err error) {
	out, err := e.load(ctx, "-command", l.command, "-pipeline", strconv.Itoa(l.pipeline), "-length", length.String())
	if err != nil {
		return a, err
	}
	return a, json.Unmarshal(out, &a)
}

func (e etcdServers) load(ctx context.Context, args ...string) ([]byte, error) {
	args = append(args, "-endpoints", strings.Join(e.endpoints, ","), "-clients", strconv.Itoa(e.clients),
		"-keys", strconv.Itoa(loadKeys), "-value", strconv.Itoa(loadValue))
	out, err := exec.CommandContext(ctx, e.program, args...).Output()
	if exit := (*exec.ExitError)(nil); errors.As(err, &exit) {
		err = fmt.Errorf("%w: %s", err, exit.Stderr)
	}
	return out, err
}
