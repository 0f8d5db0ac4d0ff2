package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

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
