package system

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/bench/load"
	"github.com/dynaring/dynaring/cmd/internal/bench/measure"
)

// Etcd has three members. It takes only SET, GET and INCR.
func Etcd() Spec { return Spec{"etcd", launchEtcd} }

// etcdServers take their load from the program etcdload, which uses etcd's own client.
type etcdServers struct {
	program   string
	endpoints []string
	clients   int
}

func launchEtcd(s *System, o measure.Options) error {
	server, err := findProgram(o, "etcd")
	if err != nil {
		return err
	}
	servers := etcdServers{clients: o.Clients}
	if servers.program, err = findProgram(o, "etcdload"); err != nil {
		return err
	}
	var peers []string
	for i := range Replicas {
		servers.endpoints = append(servers.endpoints, "http://"+localAddr(o.Port+i))
		peers = append(peers, fmt.Sprintf("e%d=http://%s", i, localAddr(o.Port+10+i)))
	}
	s.Loader, s.ready, s.Version = servers, servers.healthy, "etcd "+versionOf(server, "--version")
	for i, endpoint := range servers.endpoints {
		name, peer, _ := strings.Cut(peers[i], "=")
		err := s.launchNode(o, i, server, "--name", name, "--data-dir", dataDir(o, i),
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

// Write writes all values and all counters, whichever of them is asked for.
func (e etcdServers) Write(ctx context.Context, _ load.Request, _ int) error {
	_, err := e.runClient(ctx)
	return err
}

func (e etcdServers) Measure(ctx context.Context, l load.Load, length time.Duration) (a load.Result, err error) {
	out, err := e.runClient(ctx, "-command", l.Name, "-pipeline", strconv.Itoa(l.Pipeline), "-length", length.String())
	if err != nil {
		return a, err
	}
	err = json.Unmarshal(out, &a)
	slices.Sort(a.Times)
	return a, err
}

func (e etcdServers) runClient(ctx context.Context, args ...string) ([]byte, error) {
	args = append(args, "-endpoints", strings.Join(e.endpoints, ","), "-clients", strconv.Itoa(e.clients),
		"-keys", strconv.Itoa(load.Keys), "-value", strconv.Itoa(load.ValueSize))
	out, err := exec.CommandContext(ctx, e.program, args...).Output()
	if exit := (*exec.ExitError)(nil); errors.As(err, &exit) {
		err = fmt.Errorf("%w: %s", err, exit.Stderr)
	}
	return out, err
}
